//! Finds import cycles. Files that import each other can only be understood together.

use std::collections::{BTreeMap, BTreeSet};

use crate::tidy::Finding;
use crate::tidy::files::Source;

/// Crates whose files are checked.
const CRATES: [&str; 3] = ["broker/src", "crates/hosting/src", "crates/net/src"];

/// The imports of each module. Keys are module paths within the crate, such as `api::fetch`.
type Imports = BTreeMap<String, BTreeSet<String>>;

pub(crate) fn check(sources: &[Source]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for directory in CRATES {
        let files: BTreeMap<String, &Source> = sources
            .iter()
            .filter_map(|source| Some((module(source, directory)?, source)))
            .collect();
        let imports = imports(&files);
        for (module, source) in &files {
            // Report each cycle once, at its first file.
            if let Some(cycle) = cycle(module, &imports).filter(|c| c.iter().min() == c.first()) {
                findings.push(Finding {
                    place: source.path.display().to_string(),
                    what: format!("is in an import cycle: {}", cycle.join(" → ")),
                });
            }
        }
    }
    findings
}

/// Returns a file's module path, or `None` if it is outside this crate. Also returns `None` for
/// tests, which may import anything.
fn module(source: &Source, directory: &str) -> Option<String> {
    let path = source.path.to_str()?.strip_prefix(directory)?;
    let module = path.strip_prefix('/')?.strip_suffix(".rs")?;
    (!source.is_test()).then(|| module.replace('/', "::"))
}

fn imports(files: &BTreeMap<String, &Source>) -> Imports {
    let of = |(module, source): (&String, &&Source)| {
        let found = paths(source.code());
        let found = found.iter().filter_map(|path| resolve(module, path, files));
        let others = found.filter(|other| other != module);
        (module.clone(), others.collect())
    };
    files.iter().map(of).collect()
}

/// Resolves a path to a module of the same crate, if it refers to one.
fn resolve(from: &str, path: &str, files: &BTreeMap<String, &Source>) -> Option<String> {
    let mut base: Vec<&str> = from.split("::").collect();
    let mut parts: Vec<&str> = path.split("::").collect();
    match parts.first() {
        Some(&"crate") => {
            parts.remove(0);
            base.clear();
        }
        Some(&"super") => {
            while parts.first() == Some(&"super") {
                parts.remove(0);
                base.pop();
            }
        }
        // Any other path starts with a child module, or does not refer to a module of this crate.
        Some(child) if files.contains_key(&format!("{from}::{child}")) => {}
        _ => return None,
    }
    base.extend(parts);
    while !base.is_empty() {
        let module = base.join("::");
        if files.contains_key(&module) {
            return Some(module);
        }
        base.pop();
    }
    None
}

/// Returns all paths in the code, with `use` trees expanded.
fn paths(code: &str) -> Vec<String> {
    let code: String = code
        .lines()
        .map(|line| line.split("//").next().unwrap_or("").to_owned() + "\n")
        .collect();
    let mut found = Vec::new();
    for statement in code.split("use ").skip(1) {
        let tree = statement.split(';').next().unwrap_or("");
        expand("", tree, &mut found);
    }
    let is_in_path = |c: char| c.is_alphanumeric() || c == '_' || c == ':';
    let words = code.split(|c| !is_in_path(c));
    found.extend(words.filter(|w| w.contains("::")).map(str::to_owned));
    found
}

/// Expands `a::{b, c::{d, e}}` to `a::b`, `a::c::d` and `a::c::e`.
fn expand(prefix: &str, tree: &str, found: &mut Vec<String>) {
    let tree = tree.trim();
    let Some((head, inner)) = tree.split_once('{') else {
        let name = tree.split(" as ").next().unwrap_or("").trim();
        found.push(format!("{prefix}{name}"));
        return;
    };
    let prefix = format!("{prefix}{}", head.trim());
    let inner = inner.rsplit_once('}').map_or(inner, |(inner, _)| inner);
    let (mut depth, mut from) = (0, 0);
    for (at, c) in inner.char_indices() {
        match c {
            '{' => depth += 1,
            '}' => depth -= 1,
            ',' if depth == 0 => {
                expand(&prefix, &inner[from..at], found);
                from = at + 1;
            }
            _ => {}
        }
    }
    if !inner[from..].trim().is_empty() {
        expand(&prefix, &inner[from..], found);
    }
}

/// Returns the shortest import chain from a module back to itself.
fn cycle(start: &str, imports: &Imports) -> Option<Vec<String>> {
    let mut chains = vec![vec![start.to_owned()]];
    let mut seen = BTreeSet::new();
    while !chains.is_empty() {
        let mut longer = Vec::new();
        for chain in chains {
            for next in imports.get(chain.last()?).into_iter().flatten() {
                if next == start {
                    return Some(chain);
                }
                if seen.insert(next.clone()) {
                    longer.push([chain.as_slice(), std::slice::from_ref(next)].concat());
                }
            }
        }
        chains = longer;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    fn findings(files: &[(&str, &str)]) -> Vec<String> {
        let source = |(name, text): &(&str, &str)| Source {
            path: format!("crates/net/src/{name}.rs").into(),
            text: (*text).to_owned(),
        };
        let sources: Vec<_> = files.iter().map(source).collect();
        check(&sources).into_iter().map(|f| f.what).collect()
    }

    #[test]
    fn finds_cycles_through_any_path_syntax() {
        let a = ("a", "use crate::{b::B, x::{C, D as E}};");
        let b = ("b", "mod c;\nfn f() { c::g() }");
        let c = ("b/c", "fn g() { super::super::a::h() }");
        let found = findings(&[a, b, c]);
        assert_eq!(found, ["is in an import cycle: a → b → b::c"]);
        assert!(findings(&[a, b]).is_empty());
    }

    #[test]
    fn ignores_imports_in_tests_and_comments() {
        let a = ("a", "use crate::b;");
        let b = (
            "b",
            "// crate::a\n#[cfg(test)]\nmod tests { use crate::a; }",
        );
        assert!(findings(&[a, b]).is_empty());
    }
}

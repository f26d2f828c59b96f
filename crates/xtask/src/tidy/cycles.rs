//! Finds import cycles. Files that import each other can only be understood together.
//!
//! An import counts for the file that defines the item, and for each file with code of its own that
//! re-exports it on the way. A file with only modules and re-exports is skipped.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use crate::tidy::files::Source;
use crate::tidy::finding::Finding;

/// The words that begin an item other than a module or an import.
const ITEM_KEYWORDS: [&str; 8] = [
    "const", "enum", "fn", "impl", "static", "struct", "trait", "type",
];

/// In these crates, the top-level modules must not import each other either.
const LAYERED: [&str; 1] = ["crates/hosting/src"];

/// The imports of each module. Keys are module paths within the crate, such as `api::fetch`.
type Imports = BTreeMap<String, BTreeSet<String>>;

pub(crate) fn check(sources: &[Source]) -> Vec<Finding> {
    let is_root = |path: &&Path| path.ends_with("lib.rs") || path.ends_with("main.rs");
    let roots = sources
        .iter()
        .map(|source| source.path.as_path())
        .filter(is_root);
    let directories: BTreeSet<&str> = roots.filter_map(|root| root.parent()?.to_str()).collect();
    let mut findings = Vec::new();
    for directory in directories {
        let files: BTreeMap<String, &Source> = sources
            .iter()
            .filter_map(|source| Some((module(source, directory)?, source)))
            .collect();
        let imports = Modules::of(&files).imports();
        for (module, source) in &files {
            // Report each cycle once, at its first file.
            if let Some(cycle) = cycle(module, &imports).filter(|c| c.iter().min() == c.first()) {
                findings.push(Finding {
                    place: source.path.display().to_string(),
                    what: format!("is in an import cycle: {}", cycle.join(" → ")),
                });
            }
        }
        if LAYERED.contains(&directory) {
            findings.extend(check_folders(directory, &imports));
        }
    }
    findings
}

/// Finds the cycles between a crate's top-level modules, each with all its files.
fn check_folders(directory: &str, imports: &Imports) -> Vec<Finding> {
    let top = |module: &str| module.split("::").next().unwrap_or(module).to_owned();
    let mut folders = Imports::new();
    for (module, used) in imports {
        let others = used.iter().map(|other| top(other));
        let known = folders.entry(top(module)).or_default();
        known.extend(others.filter(|other| *other != top(module)));
    }
    let cycles = folders.keys().filter_map(|folder| cycle(folder, &folders));
    cycles
        .filter(|cycle| cycle.iter().min() == cycle.first())
        .map(|cycle| Finding {
            place: directory.to_owned(),
            what: format!("has folders that import each other: {}", cycle.join(" → ")),
        })
        .collect()
}

/// Returns a file's module path, or `None` if it is outside this crate. Also returns `None` for
/// tests, which may import anything. The path of `lib.rs` is `crate`.
fn module(source: &Source, directory: &str) -> Option<String> {
    let path = source.path.to_str()?.strip_prefix(directory)?;
    let module = path.strip_prefix('/')?.strip_suffix(".rs")?;
    let module = if module == "lib" { "crate" } else { module };
    (!source.is_test()).then(|| module.replace('/', "::"))
}

/// The paths in the files of one crate, by module.
struct Modules(BTreeMap<String, Paths>);

impl Modules {
    fn of(files: &BTreeMap<String, &Source>) -> Self {
        let read =
            |(module, source): (&String, &&Source)| (module.clone(), Paths::of(source.code()));
        Self(files.iter().map(read).collect())
    }

    fn imports(&self) -> Imports {
        let of = |(module, paths): (&String, &Paths)| {
            let found = paths
                .used
                .iter()
                .flat_map(|path| self.dependencies(module, path));
            (
                module.clone(),
                found.filter(|other| other != module).collect(),
            )
        };
        self.0.iter().map(of).collect()
    }

    /// Returns the modules of this crate on which an import of `path` depends.
    fn dependencies(&self, from: &str, path: &str) -> Vec<String> {
        let Some((module, item)) = self.resolve(from, path) else {
            return Vec::new();
        };
        let Some(paths) = self.0.get(&module) else {
            return Vec::new();
        };
        let Some(original) = item.and_then(|item| paths.exported.get(item)) else {
            return vec![module];
        };
        let mut found = self.dependencies(&module, original);
        if paths.has_code {
            found.push(module);
        }
        found
    }

    /// Returns the last module of this crate in `path`, if there is one, and the item after it.
    fn resolve<'p>(&self, from: &str, path: &'p str) -> Option<(String, Option<&'p str>)> {
        let mut base: Vec<&str> = from.split("::").filter(|part| *part != "crate").collect();
        let mut parts = path.split("::").peekable();
        match *parts.peek()? {
            "crate" => {
                parts.next();
                base.clear();
            }
            "super" => {
                while parts.next_if_eq(&"super").is_some() {
                    base.pop();
                }
            }
            // Any other path starts with a child module, or is outside this crate.
            child if self.has_child(&base, child) => {}
            _ => return None,
        }
        while let Some(child) = parts.next_if(|child| self.has_child(&base, child)) {
            base.push(child);
        }
        let module = if base.is_empty() {
            "crate".to_owned()
        } else {
            base.join("::")
        };
        Some((module, parts.next()))
    }

    fn has_child(&self, parent: &[&str], child: &str) -> bool {
        self.0.contains_key(&[parent, &[child]].concat().join("::"))
    }
}

/// The paths in one file, with `use` trees expanded.
#[derive(Default)]
struct Paths {
    used: Vec<String>,
    /// The re-exported paths, by their last part.
    exported: BTreeMap<String, String>,
    /// Whether the file defines an item other than a module.
    has_code: bool,
}

impl Paths {
    fn of(code: &str) -> Self {
        let mut paths = Self::default();
        let mut exported = Vec::new();
        let mut body = String::new();
        let mut lines = code
            .lines()
            .map(|line| line.split("//").next().unwrap_or("").trim());
        while let Some(line) = lines.next() {
            let statement = line.split_once("use ");
            let is_use = |(start, _): &(&str, &str)| {
                matches!(*start, "" | "pub " | "pub(crate) " | "pub(super) ")
            };
            let Some((visibility, tree)) = statement.filter(is_use) else {
                body.extend([line, "\n"]);
                continue;
            };
            let mut tree = tree.to_owned();
            while !tree.ends_with(';') {
                tree.push_str(lines.next().unwrap_or(";"));
            }
            let list = if visibility.is_empty() {
                &mut paths.used
            } else {
                &mut exported
            };
            expand("", tree.trim_end_matches(';'), list);
        }
        let is_in_path = |c: char| c.is_alphanumeric() || c == '_' || c == ':';
        let words: BTreeSet<&str> = body.split(|c| !is_in_path(c)).collect();
        paths.has_code = ITEM_KEYWORDS.iter().any(|keyword| words.contains(keyword));
        for path in exported {
            let name = path.rsplit("::").next().unwrap_or("");
            if words
                .iter()
                .any(|word| word.split(':').next() == Some(name))
            {
                paths.used.push(path.clone());
            }
            paths.exported.insert(name.to_owned(), path.clone());
        }
        let inline = words.into_iter().filter(|word| word.contains("::"));
        paths.used.extend(inline.map(str::to_owned));
        paths
    }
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
    let mut depth = 0;
    let mut from = 0;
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
            path: format!("crates/any/src/{name}.rs").into(),
            text: (*text).to_owned(),
        };
        let sources: Vec<_> = [("lib", "pub use b::B;")]
            .iter()
            .chain(files)
            .map(source)
            .collect();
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
    fn finds_folders_that_import_each_other_through_different_files() {
        let imports = |last: &str| {
            let pairs = [("a::x", "b::y"), ("a::x", "a::z"), ("b::w", last)];
            let mut all = Imports::new();
            for (from, to) in pairs {
                all.entry(from.to_owned())
                    .or_default()
                    .insert(to.to_owned());
            }
            all
        };
        assert!(check_folders("src", &imports("b::y")).is_empty());
        let found = check_folders("src", &imports("a::z"));
        assert_eq!(found[0].what, "has folders that import each other: a → b");
    }

    #[test]
    fn follows_re_exports_to_the_defining_file() {
        let a = ("a", "use crate::B;");
        let b = ("b", "use crate::a::A;");
        assert_eq!(findings(&[a, b]), ["is in an import cycle: a → b"]);
        let child = ("a/c", "use super::A;");
        assert!(findings(&[("a", "pub use c::{\n    C,\n};"), child]).is_empty());
        let uses_it = ("a", "pub use c::C;\nstruct A(C);");
        assert_eq!(findings(&[uses_it, child]).len(), 1);
    }

    #[test]
    fn a_re_export_depends_on_its_file_if_that_has_code() {
        let user = ("a", "use crate::b::C;\npub struct A(C);");
        let child = ("b/c", "pub struct C;");
        let with_code = ("b", "use crate::a::A;\npub use c::C;\nimpl A {}");
        let found = findings(&[user, with_code, child]);
        assert_eq!(found, ["is in an import cycle: a → b"]);
        let direct = ("a", "use crate::b::c::C;\npub struct A(C);");
        assert!(findings(&[direct, with_code, child]).is_empty());
        let without_code = ("b", "use crate::a::A;\npub use c::C;");
        assert!(findings(&[user, without_code, child]).is_empty());
    }

    #[test]
    fn reads_the_code_after_the_declaration_of_a_test_module() {
        let a = ("a", "#[cfg(test)]\nmod tests;\nuse crate::b;");
        assert_eq!(findings(&[a, ("b", "use crate::a;")]).len(), 1);
    }

    #[test]
    fn ignores_imports_in_tests_and_comments() {
        let a = ("a", "use crate::b;");
        let b = (
            "b",
            "// crate::a\n#[cfg(test)]\nmod tests {\nuse crate::a;\n}",
        );
        assert!(findings(&[a, b]).is_empty());
    }
}

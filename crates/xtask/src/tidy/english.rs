//! Reports the words to avoid, which `docs/GLOSSARY.md` lists. Checks names as well as prose.

use crate::tidy::files::Source;
use crate::tidy::finding::Finding;

const GLOSSARY: &str = "docs/GLOSSARY.md";
/// The heading of the glossary's last section.
const HEADING: &str = "## Words to avoid";
/// Extensions of the files to check.
const EXTENSIONS: [&str; 12] = [
    "rs", "md", "py", "java", "go", "js", "ts", "tsx", "c", "sh", "toml", "service",
];
/// This file is not checked, because its tests use the words.
const EXEMPT_PATH: &str = "crates/xtask/src/tidy/english.rs";
/// Lines with these texts are not checked. They quote a Kafka setting and a published test vector.
const EXEMPT_TEXTS: [&str; 2] = ["allow.everyone.if", "Nobody inspects the spammish"];
/// "behind" is allowed after these words, as in "falls behind".
const BEFORE_BEHIND: [&str; 12] = [
    "fall", "falls", "falling", "fell", "fallen", "lag", "lags", "lagging", "leave", "leaves",
    "left", "far",
];

/// A phrase to avoid and its replacement.
struct Rule<'a> {
    /// The phrase with a space on each side, so that only whole words match.
    padded: String,
    instead: &'a str,
}

pub(crate) fn check(files: &[Source]) -> Vec<Finding> {
    let glossary = files.iter().find(|file| file.path.ends_with(GLOSSARY));
    let rules = glossary.map_or_else(Vec::new, |file| rules(&file.text));
    if rules.is_empty() {
        return vec![Finding {
            place: GLOSSARY.to_owned(),
            what: format!("has no table under `{HEADING}`"),
        }];
    }
    let mut findings = Vec::new();
    for file in files.iter().filter(|file| is_checked(file)) {
        let lines = file.text.lines().take_while(|line| *line != HEADING);
        for (number, line) in lines.enumerate() {
            findings.extend(broken_rule(line, &rules).map(|rule| Finding {
                place: format!("{}:{}", file.path.display(), number + 1),
                what: format!("avoid `{}` (instead: {})", rule.padded.trim(), rule.instead),
            }));
        }
    }
    findings
}

fn is_checked(file: &Source) -> bool {
    let extension = file.path.extension().unwrap_or_default();
    EXTENSIONS.iter().any(|known| extension == *known) && !file.path.starts_with(EXEMPT_PATH)
}

fn rules(glossary: &str) -> Vec<Rule<'_>> {
    let section = glossary.lines().skip_while(|line| *line != HEADING);
    let rows = section.filter_map(|line| line.strip_prefix('|')?.split_once('|'));
    rows.flat_map(|(phrases, instead)| {
        phrases.split('`').skip(1).step_by(2).map(|phrase| Rule {
            padded: format!(" {phrase} "),
            instead: instead.trim_matches([' ', '|']),
        })
    })
    .collect()
}

fn broken_rule<'a>(line: &str, rules: &'a [Rule<'a>]) -> Option<&'a Rule<'a>> {
    if EXEMPT_TEXTS.iter().any(|text| line.contains(text)) {
        return None;
    }
    let mut words = words(line);
    words.dedup_by(|word, previous| word == "behind" && BEFORE_BEHIND.contains(&previous.as_str()));
    let text = format!(" {} ", words.join(" "));
    rules.iter().find(|rule| text.contains(&rule.padded))
}

/// Splits text into lowercase words, including the parts of `snake_case` and `CamelCase` names.
fn words(text: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut previous = ' ';
    for letter in text.chars() {
        if previous.is_ascii_lowercase() && letter.is_ascii_uppercase() {
            spaced.push(' ');
        }
        spaced.push(letter.to_ascii_lowercase());
        previous = letter;
    }
    let parts = spaced.split(|letter: char| !letter.is_ascii_alphabetic());
    parts
        .filter(|part| !part.is_empty())
        .map(str::to_owned)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_listed_words_in_prose_and_names() {
        let file = |path: &str, text: &str| Source {
            path: path.into(),
            text: text.to_owned(),
        };
        let files = [
            file(
                GLOSSARY,
                "## Words to avoid\n| `who`, `go on` | x |\n| `behind` | after |",
            ),
            file(
                "a.rs",
                "// Who?\nfn go_on()\nBytesBehind\nthe whole\nfalls behind\ngo once",
            ),
        ];
        let places: Vec<_> = check(&files).into_iter().map(|found| found.place).collect();
        assert_eq!(places, ["a.rs:1", "a.rs:2", "a.rs:3"]);
        assert_eq!(check(&[]).len(), 1, "a missing table must be reported");
    }
}

//! `ssl.principal.mapping.rules`: turns the subject of a client certificate into a user name.

use regex::{Captures, Regex};

use crate::tls::error::TlsError;

/// The parsed rules. The first rule that matches the whole subject applies.
#[derive(Debug)]
pub(super) struct PrincipalRules(Vec<Rule>);

#[derive(Debug)]
enum Rule {
    /// Keeps the subject.
    Default,
    Replace {
        pattern: Regex,
        replacement: String,
        change_case: fn(&str) -> String,
    },
}

impl PrincipalRules {
    pub(super) fn parse(text: &str) -> Result<Self, TlsError> {
        let mut rules = Vec::new();
        let mut rest = text;
        loop {
            rest = rest.trim_start_matches(|c: char| c == ',' || c.is_whitespace());
            if rest.is_empty() {
                break;
            }
            let (rule, after) = Rule::parse(rest)?;
            rules.push(rule);
            rest = after;
        }
        if rules.is_empty() {
            rules.push(Rule::Default);
        }
        Ok(Self(rules))
    }

    /// Returns the user name, or `None` if no rule matches.
    pub(super) fn apply(&self, subject: &str) -> Option<String> {
        self.0.iter().find_map(|rule| match rule {
            Rule::Default => Some(subject.to_owned()),
            Rule::Replace {
                pattern,
                replacement,
                change_case,
            } => Some(change_case(&expand(
                replacement,
                &pattern.captures(subject)?,
            ))),
        })
    }
}

impl Rule {
    /// Parses the first rule, and returns the text after it.
    fn parse(text: &str) -> Result<(Self, &str), TlsError> {
        let malformed = || {
            let allowed = "DEFAULT or RULE:pattern/replacement/, optionally followed by L or U";
            TlsError::Rules(format!("expected {allowed}, but found '{text}'"))
        };
        let (first, rest) = split_at_comma(text);
        if first == "DEFAULT" {
            return Ok((Self::Default, rest));
        }
        let rest = text.strip_prefix("RULE:");
        let (pattern, rest) = rest.and_then(split_at_slash).ok_or_else(malformed)?;
        let (replacement, rest) = split_at_slash(rest).ok_or_else(malformed)?;
        let (case, rest) = split_at_comma(rest);
        // Kafka ignores other text after the last slash.
        let change_case = match case.chars().next() {
            Some('L') => str::to_lowercase,
            Some('U') => str::to_uppercase,
            _ => str::to_owned,
        };
        // Check the pattern alone first, because `a)|(b` would be valid inside the group.
        let whole = Regex::new(pattern).and_then(|_| Regex::new(&format!("^(?:{pattern})$")));
        let rule = Self::Replace {
            pattern: whole.map_err(|error| TlsError::Rules(error.to_string()))?,
            replacement: replacement.to_owned(),
            change_case,
        };
        Ok((rule, rest))
    }
}

fn split_at_comma(text: &str) -> (&str, &str) {
    let (first, rest) = text.split_once(',').unwrap_or((text, ""));
    (first.trim_end(), rest)
}

/// Splits at the first slash that is not escaped.
fn split_at_slash(text: &str) -> Option<(&str, &str)> {
    let mut chars = text.char_indices();
    loop {
        match chars.next()? {
            (at, '/') => return Some((&text[..at], &text[at + 1..])),
            (_, '\\') => _ = chars.next(),
            _ => {}
        }
    }
}

/// Expands a replacement in Java's syntax: `$1` is a group, and a backslash escapes a character. As
/// in Kafka, a reference to a group that does not exist is literal text.
fn expand(replacement: &str, groups: &Captures<'_>) -> String {
    let mut out = String::new();
    let mut chars = replacement.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '\\' => out.extend(chars.next()),
            '$' => {
                let mut group = None;
                while let Some(digit) = chars.peek().and_then(|next| next.to_digit(10))
                    && let longer = group.unwrap_or(0) * 10 + digit as usize
                    && longer < groups.len()
                {
                    group = Some(longer);
                    chars.next();
                }
                out.push_str(group.map_or("$", |n| groups.get(n).map_or("", |m| m.as_str())));
            }
            _ => out.push(c),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(rules: &str, subject: &str) -> Option<String> {
        PrincipalRules::parse(rules).unwrap().apply(subject)
    }

    #[test]
    fn the_first_rule_that_matches_the_whole_subject_applies() {
        let rules = "RULE:^CN=(.*?),OU=apps$/$1/L, RULE:CN=(\\w{1,9}),OU=(\\w+)/$1@$2/U,DEFAULT";
        assert_eq!(map(rules, "CN=Billing,OU=apps").unwrap(), "billing");
        assert_eq!(map(rules, "CN=ada,OU=ops").unwrap(), "ADA@OPS");
        assert_eq!(
            map(rules, "CN=ada,OU=ops,C=DE").unwrap(),
            "CN=ada,OU=ops,C=DE"
        );
        assert_eq!(map("RULE:CN=a|CN=b/x/", "CN=admin"), None);
        assert_eq!(map("", "CN=a").unwrap(), "CN=a");
    }

    #[test]
    fn replacements_follow_the_syntax_of_java() {
        assert_eq!(
            map(r"RULE:CN=(a)\/(b)/$1_x\/$20$7\$1/", "CN=a/b").unwrap(),
            "a_x/b0$7$1"
        );
        assert_eq!(map("RULE:CN=(x)?(a)/$1$2/", "CN=a").unwrap(), "a");
    }

    #[test]
    fn invalid_rules_are_rejected() {
        for bad in [
            "default",
            "RULE:a",
            "RULE:a/b",
            "RULE:(/b/",
            "RULE:a)|(b/c/",
            "DEFAULT x",
        ] {
            assert!(PrincipalRules::parse(bad).is_err(), "{bad}");
        }
    }
}

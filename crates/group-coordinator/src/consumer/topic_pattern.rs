//! Regular expressions over topic names, in the syntax of RE2.
//!
//! The `regex` crate has nearly the same syntax, so this file translates the differences. Topic
//! names are ASCII, which keeps the compiled expressions small. Matching never backtracks.
//!
//! Rules: N-3.

use std::fmt::Write as _;

use regex::bytes::{Regex, RegexBuilder};

/// Limits the memory of an expression, and with it the work per character of a name.
const MAX_COMPILED_BYTES: usize = 256 * 1024;
/// RE2's limit for `x{n,m}`.
const MAX_REPETITIONS: u32 = 1_000;
/// Replaces each character that is not ASCII. No topic name contains it.
const NEVER: &str = r"\x7F";

/// A compiled expression.
#[derive(Debug)]
pub struct TopicPattern(Regex);

/// Why an expression was rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the regular expression is not valid: {0}")]
pub struct InvalidPattern(String);

impl TopicPattern {
    /// Compiles an expression.
    ///
    /// # Errors
    /// Fails if the syntax is wrong, or if the expression needs too much memory.
    pub fn new(expression: &str) -> Result<Self, InvalidPattern> {
        let translated = translate(expression).map_err(|why| InvalidPattern(why.to_owned()))?;
        let mut builder = RegexBuilder::new(&format!("^(?:{translated})$"));
        builder.unicode(false).octal(true);
        let compiled = builder.size_limit(MAX_COMPILED_BYTES).build();
        compiled.map(Self).map_err(|error| {
            // The earlier lines show the translated expression, which the user has not written.
            let text = error.to_string();
            let reason = text.lines().last().unwrap_or_default();
            InvalidPattern(reason.trim_start_matches("error: ").to_owned())
        })
    }

    /// Returns true if the expression matches the whole name.
    pub fn matches(&self, topic: &str) -> bool {
        self.0.is_match(topic.as_bytes())
    }
}

fn translate(expression: &str) -> Result<String, &'static str> {
    let mut rest = expression;
    let mut out = String::new();
    let mut depth = 0_usize;
    let mut follows_repetition = false;
    while let Some(next) = take(&mut rest) {
        let counts = (next == '{').then(|| counts(rest)).transpose()?.flatten();
        let is_repetition = counts.is_some() || matches!(next, '*' | '+' | '?');
        if is_repetition && std::mem::take(&mut follows_repetition) {
            return Err("a repetition follows a repetition");
        }
        follows_repetition = is_repetition;
        match next {
            _ if is_repetition => {
                let counts = counts.unwrap_or_default();
                rest = &rest[counts.len()..];
                out.push(next);
                out.push_str(counts);
                // A question mark makes the repetition lazy, which cannot change a whole match.
                rest = rest.strip_prefix('?').unwrap_or(rest);
            }
            '\\' => escape(&mut rest, &mut out)?,
            '[' => class(&mut rest, &mut out)?,
            '(' => {
                depth += 1;
                open_group(&mut rest, &mut out)?;
            }
            ')' => {
                depth = depth.checked_sub(1).ok_or("a ')' has no '('")?;
                out.push(next);
            }
            '.' | '|' | '^' | '$' => out.push(next),
            _ => literal(next, &mut out),
        }
    }
    Ok(out)
}

fn take(rest: &mut &str) -> Option<char> {
    let next = rest.chars().next()?;
    *rest = &rest[next.len_utf8()..];
    Some(next)
}

fn literal(next: char, out: &mut String) {
    if next.is_ascii_alphanumeric() {
        out.push(next);
    } else if next.is_ascii() {
        // Writing to a string cannot fail.
        let _ = write!(out, r"\x{:02X}", u32::from(next));
    } else {
        out.push_str(NEVER);
    }
}

/// Returns the `n}`, `n,}` or `n,m}` at the start of `rest`. After anything else, `{` is a literal.
fn counts(rest: &str) -> Result<Option<&str>, &'static str> {
    let length = rest.find(|next: char| !next.is_ascii_digit() && next != ',');
    let (inside, after) = rest.split_at(length.unwrap_or(rest.len()));
    let (min, max) = inside.split_once(',').unwrap_or((inside, ""));
    if !after.starts_with('}') || min.is_empty() || max.contains(',') {
        return Ok(None);
    }
    let is_small = |count: &str| {
        count
            .parse()
            .is_ok_and(|number: u32| number <= MAX_REPETITIONS)
    };
    if !is_small(min) || !(max.is_empty() || is_small(max)) {
        return Err("a repetition count is above 1000");
    }
    Ok(Some(&rest[..=inside.len()]))
}

/// Copies the flags or the name of a group.
fn open_group(rest: &mut &str, out: &mut String) -> Result<(), &'static str> {
    out.push('(');
    let Some(head) = rest.strip_prefix('?') else {
        return Ok(());
    };
    let is_word = |next: char| next.is_ascii_alphanumeric() || next == '_';
    if let Some(named) = head.strip_prefix("P<").or_else(|| head.strip_prefix('<')) {
        let after = named.trim_start_matches(is_word);
        let after = after
            .strip_prefix('>')
            .filter(|_| after.len() < named.len());
        *rest = after.ok_or("a group has an invalid name, or is a look-around")?;
        return Ok(());
    }
    let after = head.trim_start_matches(['i', 'm', 's', 'U', '-']);
    if !after.starts_with([':', ')']) {
        return Err("a group has an unknown flag, or is a look-around");
    }
    out.push('?');
    out.push_str(&head[..head.len() - after.len()]);
    *rest = after.strip_prefix(':').unwrap_or(after);
    if after.starts_with(':') {
        out.push(':');
    }
    Ok(())
}

/// Translates what follows a `[`. Unlike the `regex` crate, RE2 has no nested classes and no set
/// operations.
fn class(rest: &mut &str, out: &mut String) -> Result<(), &'static str> {
    const UNCLOSED: &str = "a '[' has no ']'";
    out.push('[');
    if let Some(after) = rest.strip_prefix('^') {
        out.push('^');
        *rest = after;
    }
    let mut is_first = true;
    let mut may_start_range = false;
    let mut is_in_range = false;
    loop {
        let next = take(rest).ok_or(UNCLOSED)?;
        let mut is_character = true;
        match next {
            ']' if !is_first => break,
            '-' if may_start_range && !rest.starts_with(']') => {
                out.push('-');
                may_start_range = false;
                is_in_range = true;
                continue;
            }
            '[' if rest.starts_with(':') && rest.contains(":]") => {
                let (name, after) = rest.split_once(":]").ok_or(UNCLOSED)?;
                let known = "alnum alpha ascii blank cntrl digit graph lower print punct space upper word xdigit";
                let bare = name[1.min(name.len())..].trim_start_matches('^');
                if !known.split(' ').any(|class| class == bare) {
                    return Err("a character class is unknown");
                }
                out.extend(["[", name, ":]"]);
                *rest = after;
                is_character = false;
            }
            '\\' => {
                is_character = !rest.starts_with(['d', 'D', 's', 'S', 'w', 'W', 'p', 'P']);
                escape(rest, out)?;
            }
            _ => literal(next, out),
        }
        may_start_range = is_character && !std::mem::take(&mut is_in_range);
        is_first = false;
    }
    out.push(']');
    Ok(())
}

/// Translates what follows a backslash.
fn escape(rest: &mut &str, out: &mut String) -> Result<(), &'static str> {
    match take(rest).ok_or("the expression ends with a backslash")? {
        'Q' => {
            let (quoted, after) = rest.split_once(r"\E").unwrap_or((rest, ""));
            quoted.chars().for_each(|next| literal(next, out));
            *rest = after;
        }
        kind @ ('p' | 'P') => {
            let name = argument(rest, 1)?;
            let is_negated = (kind == 'P') != name.starts_with('^');
            let members = unicode_class(name.trim_start_matches('^'))?;
            out.extend([if is_negated { "[^" } else { "[" }, members, "]"]);
        }
        'x' => {
            let code = u32::from_str_radix(argument(rest, 2)?, 16).ok();
            let next = code.and_then(char::from_u32);
            literal(next.ok_or("a character code is invalid")?, out);
        }
        '1'..='7' if !rest.starts_with(|next: char| next.is_digit(8)) => {
            return Err("back references are not supported");
        }
        next if "01234567AbBdDsSwWzafnrtv".contains(next) => out.extend(['\\', next]),
        next if next.is_alphanumeric() => return Err("an escape sequence is unknown"),
        next => literal(next, out),
    }
    Ok(())
}

/// Takes a text in braces, or else `length` bytes.
fn argument<'a>(rest: &mut &'a str, length: usize) -> Result<&'a str, &'static str> {
    let parts = match rest.strip_prefix('{') {
        Some(inside) => inside.split_once('}'),
        None => rest.split_at_checked(length),
    };
    let (argument, after) = parts.ok_or("an escape sequence is incomplete")?;
    *rest = after;
    Ok(argument)
}

/// Returns the characters of topic names that are in a Unicode class.
fn unicode_class(name: &str) -> Result<&'static str, &'static str> {
    Ok(match name {
        "Any" => r"\x00-\x7F",
        "L" | "Latin" => "a-zA-Z",
        "Ll" => "a-z",
        "Lu" => "A-Z",
        "N" | "Nd" => "0-9",
        "Common" => r"0-9._\-",
        "P" => r"._\-",
        "Pc" => "_",
        "Pd" => r"\-",
        "Po" => ".",
        _ => return Err("a Unicode class is unknown, or has no character of a topic name"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    // N-3
    #[test]
    fn expressions_match_whole_names_as_in_re2() {
        for (expression, matching, other) in [
            ("a.*", "abc", "ba"),
            ("a|b", "b", "ab"),
            (r"\Qa.b\E-\d+", "a.b-12", "axb-12"),
            (r"\Qa.", "a.", "ab"),
            ("(?i)orders", "Orders", "order"),
            ("(?i:a)b", "Ab", "AB"),
            ("(?P<x>a)(?<y>b)+?", "abb", "a"),
            (r"[\w-.]{2,3}", "a-.", "a"),
            ("[a-c-e]", "-", "d"),
            ("[a&&b]", "a", "c"),
            ("[[a]b", "ab", "b"),
            ("[]a]", "a", "b"),
            ("[^[:digit:]]+", "ab", "a1"),
            (r"\pL\p{Nd}\PL", "a1_", "a1b"),
            (r"\x61\x{62}\143", "abc", "abd"),
            ("é|a{|b", "b", "a"),
            (r"[a-z]{1,249}\.\w{1,249}", "a.b", "a"),
        ] {
            let pattern = TopicPattern::new(expression).unwrap();
            assert!(pattern.matches(matching), "{expression}");
            assert!(!pattern.matches(other), "{expression}");
        }
    }

    // N-3
    #[test]
    fn invalid_and_huge_expressions_are_rejected() {
        let deep = format!("{}{}", "(".repeat(10_000), ")".repeat(10_000));
        let invalid = r"[ ( a)|(b *a a** a*+ a{2}{3} a{1001} a{3,2} (?=a) (?<!a)b (a)\1 \y a\ (?x)a
            [[:nope:]] [z-a] \p{Nope} \xZZ ((a{1000}){1000}){1000}";
        for expression in invalid.split_whitespace().chain([&*deep]) {
            assert!(TopicPattern::new(expression).is_err(), "{expression}");
        }
    }

    // A backtracking matcher needs 2^248 steps for this.
    #[test]
    fn nested_repetitions_take_linear_time() {
        let pattern = TopicPattern::new("(a+)+b").unwrap();
        assert!(!pattern.matches(&"a".repeat(249)));
    }
}

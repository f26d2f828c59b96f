//! Checks the file of `--environment`. Errors never repeat a line.

use crate::service::unit::{Assignment, assignments, parse_environment};

/// Returns the names and values. systemd would silently skip the lines of a shell script, and
/// misread a credentials file of AWS.
pub(crate) fn parse(text: &str) -> Result<Vec<(String, String)>, String> {
    let is_foreign = |line: &str| line.starts_with("export ") || line.starts_with('[');
    if let Some(index) = text.lines().map(str::trim_start).position(is_foreign) {
        return Err(format!(
            "line {} must be NAME=VALUE, without 'export' or a section",
            index + 1
        ));
    }
    let mut pairs = text.lines().zip(text.lines().skip(1));
    if let Some(index) = pairs.position(|(line, next)| is_continued(line) && is_assignment(next)) {
        return Err(format!(
            "line {} ends with a backslash, which makes the next variable a part of its value: remove it",
            index + 1
        ));
    }
    let variables = parse_environment(text);
    let has_assignment = |value: &str| value.lines().skip(1).any(is_assignment);
    if let Some((name, _)) = variables.iter().find(|(_, value)| has_assignment(value)) {
        return Err(format!(
            "the value of {name} includes the next variable: close its quote"
        ));
    }
    if let Some(Assignment { name, .. }) = assignments(text).into_iter().find(has_comment) {
        return Err(format!(
            "the line of {name} has ' #' outside quotes, which systemd makes a part of the value: move the comment to its own line, or quote the value"
        ));
    }
    if variables.is_empty() {
        return Err("the file has no line of the form NAME=VALUE".to_owned());
    }
    Ok(variables)
}

fn has_comment(assignment: &Assignment<'_>) -> bool {
    assignment.unquoted.contains(" #") || assignment.unquoted.contains("\t#")
}

fn is_continued(line: &str) -> bool {
    line.bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1
}

/// The line may be a comment. The last line of a Base64 text is no assignment.
fn is_assignment(line: &str) -> bool {
    let Some((name, value)) = line.split_once('=') else {
        return false;
    };
    let name = name.trim_matches(['#', ';', ' ', '\t']);
    let is_of_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let is_padding = value.trim_matches(['=', '"', '\'', ' ']).is_empty();
    !name.is_empty() && name.chars().all(is_of_name) && !is_padding
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_assignments_are_accepted() {
        let expected = vec![("A".to_owned(), "b=c".to_owned())];
        assert_eq!(parse("# keys\n\nA=\"b=c\"\n"), Ok(expected));
        for bad in ["", "export A=hunter2", "[default]\na=hunter2", "hunter2"] {
            assert!(!parse(bad).unwrap_err().contains("hunter2"));
        }
    }

    #[test]
    fn a_comment_after_a_value_is_refused() {
        for bad in [
            "A=hunter2 # old",
            "B=b\nA=hunter2\t#old\n",
            "A= # hunter2",
            "A=\"hunter2\" # old",
            "A=hunter2\\\nmore # old",
        ] {
            let error = parse(bad).unwrap_err();
            assert!(error.contains("A has ' #'"), "{bad}: {error}");
            assert!(!error.contains("hunter2"));
        }
        for good in [
            "A=b#c",
            "A=#b",
            "A='b #c'\n # d",
            "A=\"b\n #c\"",
            "A=b\n # c",
        ] {
            assert!(parse(good).is_ok(), "{good}");
        }
    }

    #[test]
    fn a_variable_inside_another_value_is_refused() {
        for bad in [
            "A=b\\\nC=hunter2",
            "A=b\\\n # C=hunter2",
            "A=\"b\nC=hunter2\n",
        ] {
            assert!(!parse(bad).unwrap_err().contains("hunter2"));
        }
        for good in ["A=b\\\nc", "A=b\\\\\nC=d", "A=\"YWJj\nYQ==\"\nC=d"] {
            assert!(parse(good).is_ok(), "{good}");
        }
    }
}

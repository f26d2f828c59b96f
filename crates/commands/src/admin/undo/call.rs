//! Spells a command that the user can paste into a shell.

use std::fmt;

use strandline_text::printable;

use crate::admin::options::ConnectOptions;
use crate::admin::user_text::note;

/// A call of `strandline` for the cluster of the running command.
pub(crate) struct Call {
    command: &'static str,
    operands: Vec<String>,
    options: Vec<String>,
    connection: Vec<String>,
}

impl Call {
    pub(crate) fn new(command: &'static str, connect: &ConnectOptions) -> Self {
        let servers = Vec::from_iter(connect.bootstrap_server.iter().map(ToString::to_string));
        let servers = (!servers.is_empty()).then(|| option("-b", &servers.join(",")));
        let file = connect.command_config.as_ref();
        let file = file.map(|path| option("-F", &path.to_string_lossy()));
        let profile = connect
            .profile
            .as_ref()
            .map(|name| option("--profile", name));
        Self {
            command,
            operands: Vec::new(),
            options: Vec::new(),
            connection: [servers, file, profile].into_iter().flatten().collect(),
        }
    }

    pub(crate) fn operand(mut self, text: &str) -> Self {
        self.operands.push(quoted(text));
        self
    }

    pub(crate) fn option(mut self, name: &str, value: &str) -> Self {
        self.options.push(option(name, value));
        self
    }

    pub(crate) fn flag_if(mut self, is_set: bool, name: &str) -> Self {
        self.options.extend(is_set.then(|| name.to_owned()));
        self
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let like_option =
            |word: &String| word != "-" && word.trim_start_matches(['$', '\'']).starts_with('-');
        let options = [&*self.options, &self.connection].concat();
        let words = match self.operands.iter().any(like_option) {
            true => [&*options, &["--".to_owned()], &self.operands].concat(),
            false => [&*self.operands, &options].concat(),
        };
        write!(f, "strandline {} {}", self.command, words.join(" "))
    }
}

/// Prints the command that undoes a change.
pub(crate) fn note_undo(command: &dyn fmt::Display) {
    note(&format!("to undo this, run: {command}"));
}

/// Says that nothing undoes a change. `what` completes "… cannot be undone".
pub(crate) fn note_final(what: &str) {
    note(&format!("{what} cannot be undone"));
}

/// Returns one word for a POSIX shell, without control characters.
pub(super) fn quoted(text: &str) -> String {
    if printable::text(text.as_bytes()) != text {
        return format!("$'{}'", text.as_bytes().escape_ascii());
    }
    let is_plain =
        |character: char| character.is_ascii_alphanumeric() || "_-.,:/=@+".contains(character);
    match !text.is_empty() && text.chars().all(is_plain) {
        true => text.to_owned(),
        false => format!("'{}'", text.replace('\'', r"'\''")),
    }
}

fn option(name: &str, value: &str) -> String {
    let separator = if value.starts_with('-') { '=' } else { ' ' };
    format!("{name}{separator}{}", quoted(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_single_words_and_the_call_keeps_its_cluster() {
        let connect = ConnectOptions {
            profile: Some("prod".to_owned()),
            ..ConnectOptions::default()
        };
        let call = |name| {
            Call::new("x", &connect)
                .operand(name)
                .option("--id", name)
                .to_string()
        };
        assert_eq!(call("a.b"), "strandline x a.b --id a.b --profile prod");
        assert_eq!(call("-a"), "strandline x --id=-a --profile prod -- -a");
        assert_eq!(quoted("$(a) 'b' c"), r"'$(a) '\''b'\'' c'");
        assert_eq!(quoted(""), "''");
        assert_eq!(quoted("a\n'\u{1b}b\\"), r"$'a\n\'\x1bb\\'");
    }
}

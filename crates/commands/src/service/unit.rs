//! Reads what a unit of systemd adds to a node's settings file, including the operator's overrides.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use clap::Parser;

use crate::settings::ServerArgs;

pub(super) const DATA_DIR: &str = "strandline.data.dir";
/// The folders of units, with the highest precedence first.
const FOLDERS: [&str; 5] = [
    "etc/systemd/system",
    "run/systemd/system",
    "usr/local/lib/systemd/system",
    "lib/systemd/system",
    "usr/lib/systemd/system",
];

/// The service of one node.
#[derive(Debug, Default)]
pub(super) struct Unit {
    pub(super) name: String,
    pub(super) user: String,
    pub(super) group: Option<String>,
    pub(super) config: Option<PathBuf>,
    /// The arguments of `--set`.
    pub(super) flags: Vec<String>,
    pub(super) state_dir: Option<PathBuf>,
    pub(super) working_dir: Option<PathBuf>,
    pub(super) environment: Vec<(String, String)>,
    pub(super) environment_files: Vec<PathBuf>,
}

/// The words of `ExecStart`.
#[derive(Parser)]
struct StartLine {
    /// The command and the settings file, which are both optional.
    words: Vec<String>,
    #[command(flatten)]
    settings: ServerArgs,
}

impl Unit {
    /// Returns the service that has this settings file: the main one, or the instance that has the file's name.
    pub(super) fn find(root: &Path, config: &Path) -> io::Result<Option<Self>> {
        // The loading of the settings reports a missing file.
        let Ok(wanted) = config.canonicalize() else {
            return Ok(None);
        };
        let stem = config.file_stem().and_then(|stem| stem.to_str());
        for instance in [None, stem] {
            if let Some(unit) = Self::read(root, instance)?
                && let Some(own) = &unit.config
                && own.canonicalize().is_ok_and(|own| own == wanted)
            {
                return Ok(Some(unit));
            }
        }
        Ok(None)
    }

    /// Reads `strandline.service`, or an instance of `strandline@.service`.
    pub(super) fn read(root: &Path, instance: Option<&str>) -> io::Result<Option<Self>> {
        let names = match instance {
            None => vec!["strandline.service".to_owned()],
            Some(name) => vec![
                format!("strandline@{name}.service"),
                "strandline@.service".to_owned(),
            ],
        };
        let paths = Vec::from_iter(
            names
                .iter()
                .flat_map(|name| FOLDERS.map(|folder| root.join(folder).join(name))),
        );
        // A masked unit is a link to /dev/null, and its files still belong to the service.
        let Some(main) = paths.iter().find(|path| path.is_file()) else {
            return Ok(None);
        };
        let mut unit = Self {
            name: names[0].clone(),
            user: "root".to_owned(),
            ..Self::default()
        };
        for path in [main.clone()].into_iter().chain(overrides(&paths)) {
            match strandline_env::text::read_commented_file(&path) {
                Ok(text) => unit.add(&text.replace("%i", instance.unwrap_or_default())),
                // Only root may read an override with secrets, and the others cannot act as the service.
                Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
                Err(error) => return Err(io::Error::other(format!("{}: {error}", path.display()))),
            }
        }
        Ok(Some(unit))
    }

    pub(super) fn data_dir(&self) -> Option<&Path> {
        let flag = value_of(&self.flags, DATA_DIR).map(Path::new);
        flag.or(self.state_dir.as_deref())
    }

    /// Applies the section `Service` of a file. An empty value resets its setting.
    fn add(&mut self, text: &str) {
        let mut section = "";
        let text = text.replace("\\\n", " ");
        for line in text.lines().map(str::trim) {
            if line.starts_with('[') {
                section = line;
            }
            if section == "[Service]"
                && let Some((name, value)) = line.split_once('=')
            {
                self.set(name.trim(), value.trim());
            }
        }
    }

    fn set(&mut self, name: &str, value: &str) {
        let given = Some(value).filter(|value| !value.is_empty());
        // A dash allows a path to be missing.
        let path = given.map(|path| PathBuf::from(path.trim_start_matches('-')));
        match name {
            "User" => given.unwrap_or("root").clone_into(&mut self.user),
            "Group" => self.group = given.map(str::to_owned),
            "WorkingDirectory" => self.working_dir = path,
            "StateDirectory" => {
                let first = value.split_whitespace().next();
                self.state_dir = first.map(|name| Path::new("/var/lib").join(name));
            }
            "Environment" if given.is_none() => self.environment.clear(),
            "Environment" => {
                let words = words(value);
                let pairs = words.iter().filter_map(|word| word.split_once('='));
                self.environment
                    .extend(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
            }
            "EnvironmentFile" if given.is_none() => self.environment_files.clear(),
            "EnvironmentFile" => self.environment_files.extend(path),
            "ExecStart" => self.set_start(value),
            _ => {}
        }
    }

    fn set_start(&mut self, line: &str) {
        let Ok(StartLine { words, settings }) = StartLine::try_parse_from(words(line)) else {
            self.config = None;
            return;
        };
        let file = words.iter().rfind(|word| word.starts_with('/'));
        self.config = settings.config.or(file.map(PathBuf::from));
        self.flags = settings.set;
    }
}

/// Returns the last value of a setting among arguments of `--set`.
pub(super) fn value_of<'a>(flags: &'a [String], name: &str) -> Option<&'a str> {
    let mut pairs = flags.iter().filter_map(|flag| flag.split_once('='));
    Some(pairs.rfind(|pair| pair.0.trim() == name)?.1.trim())
}

/// A variable of an `EnvironmentFile`.
pub(crate) struct Assignment<'a> {
    pub(crate) name: &'a str,
    pub(crate) value: String,
    /// The file's text after the `=`, or after the closing quote if the value has one.
    pub(crate) unquoted: &'a str,
}

/// Reads the names and values of an `EnvironmentFile`.
pub(super) fn read_environment(path: &Path) -> io::Result<Vec<(String, String)>> {
    let variables = parse_environment(&strandline_env::text::read_commented_file(path)?);
    // A line inside quotes is no comment, even if it starts with `#`.
    if variables
        .iter()
        .any(|(_, value)| value.contains(char::REPLACEMENT_CHARACTER))
    {
        return Ok(parse_environment(&strandline_env::text::read_file(path)?));
    }
    Ok(variables)
}

/// Returns the names and values of an `EnvironmentFile`.
pub(crate) fn parse_environment(text: &str) -> Vec<(String, String)> {
    let all = assignments(text).into_iter();
    all.map(|found| (found.name.to_owned(), found.value))
        .collect()
}

/// Parses an `EnvironmentFile`. A value in quotes may have several lines.
pub(crate) fn assignments(mut text: &str) -> Vec<Assignment<'_>> {
    let mut all = Vec::new();
    while !text.is_empty() {
        let (line, rest) = text.split_once('\n').unwrap_or((text, ""));
        match line.split_once('=') {
            Some((name, _)) if is_variable(name.trim()) => {
                let after_name = &text[name.len() + 1..];
                text = after_name.trim_start_matches([' ', '\t']);
                let is_quoted = text.starts_with(['"', '\'']);
                let value = take_value(&mut text);
                let unquoted = match is_quoted {
                    true => text.lines().next().unwrap_or_default(),
                    false => &after_name[..after_name.len() - text.len()],
                };
                all.push(Assignment {
                    name: name.trim(),
                    value,
                    unquoted,
                });
            }
            _ => text = rest,
        }
    }
    all
}

fn is_variable(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// Takes a variable's value from the start of `text`. Quotes count only at its start.
fn take_value(text: &mut &str) -> String {
    let mut chars = text.chars().peekable();
    let quote = chars.next_if(|c| matches!(c, '"' | '\''));
    let mut length = usize::from(quote.is_some());
    let mut value = String::new();
    while let Some(c) = chars.next() {
        length += c.len_utf8();
        if c == quote.unwrap_or('\n') {
            break;
        }
        let is_escaped = |next: &char| match quote {
            _ if c != '\\' => false,
            None => true,
            Some('"') => "\"\\`$\n".contains(*next),
            Some(_) => false,
        };
        match chars.next_if(is_escaped) {
            Some(next) => {
                length += next.len_utf8();
                value.extend((next != '\n').then_some(next));
            }
            None => value.push(c),
        }
    }
    *text = &text[length..];
    match quote {
        Some(_) => value,
        None => value.trim_end().to_owned(),
    }
}

/// Returns the files in the units' `.d` folders, in the order in which they apply.
fn overrides(units: &[PathBuf]) -> impl Iterator<Item = PathBuf> {
    let mut by_name = BTreeMap::new();
    for unit in units {
        let entries = fs::read_dir(unit.with_added_extension("d"));
        for entry in entries.into_iter().flatten().flatten() {
            by_name.entry(entry.file_name()).or_insert(entry.path());
        }
    }
    let files = by_name.into_values();
    files.filter(|path| path.extension().is_some_and(|ending| ending == "conf"))
}

/// Splits a line at the blanks outside quotes.
fn words(line: &str) -> Vec<String> {
    let mut all = Vec::new();
    let mut word = String::new();
    let mut quote = None;
    let mut chars = line.chars();
    while let Some(c) = chars.next() {
        match (c, quote) {
            ('\\', _) => word.extend(chars.next()),
            ('"' | '\'', None) => quote = Some(c),
            (_, Some(open)) if c == open => quote = None,
            (' ' | '\t', None) => all.push(std::mem::take(&mut word)),
            _ => word.push(c),
        }
    }
    all.push(word);
    all.retain(|word| !word.is_empty());
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    const UNIT: &str = include_str!("../../../../deploy/systemd/strandline.service");

    fn write(root: &Path, path: &str, text: &str) -> PathBuf {
        let path = root.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        let etc = format!("{}/etc/strandline", root.display());
        fs::write(&path, text.replace("/etc/strandline", &etc)).unwrap();
        path
    }

    #[test]
    fn each_settings_file_finds_its_own_service() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path();
        let template = UNIT
            .replace("/server.properties", "/%i.properties")
            .replace("/var/lib/strandline", "/var/lib/strandline-%i");
        write(root, "lib/systemd/system/strandline.service", UNIT);
        write(root, "lib/systemd/system/strandline@.service", &template);
        for (file, data_dir) in [
            (
                "etc/strandline/server.properties",
                Some("/var/lib/strandline"),
            ),
            (
                "etc/strandline/two.properties",
                Some("/var/lib/strandline-two"),
            ),
            ("home/server.properties", None),
        ] {
            let unit = Unit::find(root, &write(root, file, "")).unwrap();
            assert_eq!(
                unit.as_ref().and_then(Unit::data_dir),
                data_dir.map(Path::new)
            );
        }
    }

    #[test]
    fn the_overrides_of_the_operator_apply() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path();
        let text = "[Service]\nUser=kafka\nEnvironment=\"A=b c\" D=e\nExecStart=\n\
            ExecStart=/opt/strandline /etc/strandline/a.conf \\\n --override strandline.data.dir=/data";
        write(root, "lib/systemd/system/strandline.service", UNIT);
        write(
            root,
            "etc/systemd/system/strandline.service.d/override.conf",
            text,
        );
        let config = write(root, "etc/strandline/a.conf", "");
        let unit = Unit::find(root, &config).unwrap().unwrap();
        assert_eq!(unit.user, "kafka");
        assert_eq!(unit.data_dir(), Some(Path::new("/data")));
        assert_eq!(unit.environment[0], ("A".to_owned(), "b c".to_owned()));
    }

    #[test]
    fn variables_are_read_as_systemd_reads_them() {
        let text = "#A=1\nB = x'y \nC=\"a\n\\\"b\\n\"\nD='\\'\nE=1\\\n2\nF=";
        let found = parse_environment(text);
        let lines = Vec::from_iter(found.iter().map(|(name, value)| format!("{name}={value}")));
        assert_eq!(lines, ["B=x'y", "C=a\n\"b\\n", "D=\\", "E=12", "F="]);
    }
}

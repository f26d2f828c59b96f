//! The log levels of a running process, which an administrator can change (KIP-412).
//!
//! A logger is `root`, a crate such as `strandline_tiering`, or a module path within one.

use std::collections::BTreeMap;

use parking_lot::Mutex;

/// The logger whose level applies where no other logger has one.
const ROOT_LOGGER: &str = "root";

/// Kafka's names of the levels, with the directives that they stand for.
const LEVELS: [(&str, &str); 6] = [
    ("FATAL", "off"),
    ("ERROR", "error"),
    ("WARN", "warn"),
    ("INFO", "info"),
    ("DEBUG", "debug"),
    ("TRACE", "trace"),
];

/// The crates that write log lines, without the prefix `strandline_`.
const CRATES: &str = "broker bucket console cut_writer env group_coordinator hosting import lake \
                      log metadata net peer replay security tables telemetry tiering \
                      transaction_coordinator undo zones";
/// Limits the memory and the filtering time that changes can cause.
const MAX_CHANGED_LOGGERS: usize = 200;
const MAX_NAME_BYTES: usize = 200;

/// Installs a filter that is given as directives.
type Install = Box<dyn Fn(&str) + Send>;

struct State {
    /// The directives from the start of the process.
    initial: String,
    changed: BTreeMap<String, &'static str>,
    install: Option<Install>,
}

static STATE: Mutex<State> = Mutex::new(State {
    initial: String::new(),
    changed: BTreeMap::new(),
    install: None,
});

/// Why a level cannot be changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LoggerError {
    /// The name is not that of a known crate or of a module in one.
    #[error("logger '{0}' does not exist")]
    UnknownLogger(String),
    /// The value is not a level.
    #[error("the level of logger '{0}' must be one of FATAL, ERROR, WARN, INFO, DEBUG, TRACE")]
    UnknownLevel(String),
    /// The root logger always has a level.
    #[error("the level of the root logger cannot be removed")]
    RemovesRoot,
    /// The limit of changed loggers is reached.
    #[error("at most {MAX_CHANGED_LOGGERS} loggers can have a changed level")]
    TooMany,
}

pub(crate) fn register(initial: String, install: Install) {
    let mut state = STATE.lock();
    state.initial = initial;
    state.install = Some(install);
}

/// Returns the loggers and their effective levels.
pub fn logger_levels() -> BTreeMap<String, &'static str> {
    STATE.lock().levels()
}

/// Sets levels until the process ends. `None` restores a logger's initial level.
///
/// # Errors
/// Changes nothing if one of the changes is invalid.
pub fn set_logger_levels<'a>(
    changes: impl Iterator<Item = (&'a str, Option<&'a str>)>,
    validate_only: bool,
) -> Result<(), LoggerError> {
    let mut state = STATE.lock();
    let known = state.levels();
    let mut changed = state.changed.clone();
    for (name, level) in changes {
        let is_path = |next: char| next.is_ascii_alphanumeric() || matches!(next, '_' | ':' | '.');
        let shown = || name.chars().take(MAX_NAME_BYTES).collect();
        // `kafka-configs` rejects colons in names, so dots separate modules too.
        let path = name.replace('.', "::");
        let top = path.split("::").next().unwrap_or_default();
        if !known.contains_key(top) || !name.chars().all(is_path) || name.len() > MAX_NAME_BYTES {
            return Err(LoggerError::UnknownLogger(shown()));
        }
        match level.map(|level| LEVELS.iter().find(|(known, _)| *known == level)) {
            Some(Some((_, directive))) => changed.insert(name.to_owned(), directive),
            Some(None) => return Err(LoggerError::UnknownLevel(shown())),
            None if name == ROOT_LOGGER => return Err(LoggerError::RemovesRoot),
            None => changed.remove(name),
        };
        if changed.len() > MAX_CHANGED_LOGGERS {
            return Err(LoggerError::TooMany);
        }
    }
    if !validate_only {
        state.changed = changed;
        if let Some(install) = &state.install {
            install(&state.directives("::"));
        }
    }
    Ok(())
}

impl State {
    /// The last directive for a target wins. `dot` replaces the dots in the changed names.
    fn directives(&self, dot: &str) -> String {
        let changed = self.changed.iter().map(|(name, level)| match &**name {
            ROOT_LOGGER => format!(",{level}"),
            _ => format!(",{}={level}", name.replace('.', dot)),
        });
        self.initial.clone() + &changed.collect::<String>()
    }

    fn levels(&self) -> BTreeMap<String, &'static str> {
        let mut levels = BTreeMap::from([(ROOT_LOGGER.to_owned(), "FATAL")]);
        for directive in self.directives(".").split(',').map(str::trim) {
            let (name, level) = directive
                .split_once('=')
                .unwrap_or((ROOT_LOGGER, directive));
            if let Some((level, _)) = LEVELS
                .iter()
                .find(|known| known.1.eq_ignore_ascii_case(level))
            {
                levels.insert(name.to_owned(), level);
            }
        }
        let root = levels[ROOT_LOGGER];
        for name in CRATES.split_whitespace() {
            levels.entry(format!("strandline_{name}")).or_insert(root);
        }
        levels
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dots_separate_modules_too() {
        let name = "strandline_hosting.tiering";
        set_logger_levels([(name, Some("TRACE"))].into_iter(), false).unwrap();
        assert_eq!(logger_levels()[name], "TRACE");
        let installed = STATE.lock().directives("::");
        assert!(installed.ends_with(",strandline_hosting::tiering=trace"));
    }
}

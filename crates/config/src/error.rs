//! Configuration errors and warnings. Errors are collected and reported together.

use std::fmt;
use std::path::PathBuf;

use crate::secrets::hide_joined;

/// Where a value was set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    /// A line of a properties file.
    File {
        /// Name of the file as it was given.
        name: String,
        /// Line number, starting at 1.
        line: usize,
    },
    /// An environment variable.
    Environment(String),
    /// `--set` on the command line.
    Flag,
    /// A client request, or a value that a request stored in the metadata.
    Request,
    /// The built-in settings table.
    Table,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File { name, line } => write!(f, "{name}:{line}"),
            Self::Environment(variable) => write!(f, "environment variable {variable}"),
            Self::Flag => f.write_str("--set"),
            Self::Request => f.write_str("request"),
            Self::Table => f.write_str("built-in default"),
        }
    }
}

/// A configuration error. It never contains a password.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// The name exists in neither Kafka nor Strandline.
    #[error("{origin}: unknown setting '{name}'{}", hint(.suggestion.as_deref()))]
    UnknownName {
        /// The name as given.
        name: String,
        /// Where the value was set.
        origin: Origin,
        /// The most similar known name, or the name to use instead.
        suggestion: Option<String>,
    },
    /// The value has the wrong type or is out of bounds.
    #[error("{origin}: {name} = '{value}' is not allowed: must be {allowed}")]
    InvalidValue {
        /// Name of the setting.
        name: String,
        /// The value as given; `[hidden]` for a password.
        value: String,
        /// Description of the allowed values.
        allowed: String,
        /// Where the value was set.
        origin: Origin,
    },
    /// A `STRANDLINE_…` variable matches no Strandline or Kafka setting.
    #[error("environment variable {variable} matches no setting{}", hint(.suggestion.as_deref()))]
    UnknownVariable {
        /// The variable, shortened if it is very long.
        variable: String,
        /// The most similar known variable.
        suggestion: Option<String>,
    },
    /// Kafka accepts the value but Strandline does not support it yet. The value is rejected
    /// instead of ignored, because the user may rely on its effect.
    #[error("{name} = '{value}' is not supported yet: {allowed}")]
    Unsupported {
        /// Name of the setting.
        name: String,
        /// The value as given.
        value: String,
        /// Description of the supported values.
        allowed: String,
    },
    /// The broker would not honour the setting, whatever its value is.
    #[error("{name} cannot be set: {reason}")]
    Refused {
        /// Name of the setting.
        name: String,
        /// Why, and what the user can do.
        reason: &'static str,
    },
    /// Strandline lacks the setting, and ignoring it could do harm.
    #[error("{origin}: {name} is not supported. {fix}")]
    NotIgnored {
        /// Name of the setting.
        name: String,
        /// Where the value was set.
        origin: Origin,
        /// What the user can do.
        fix: String,
    },
    /// The setting cannot be changed while the broker runs.
    #[error("{name} cannot be changed while the broker runs: set it in the file and restart")]
    ReadOnly {
        /// Name of the setting.
        name: String,
    },
    /// Settings contradict each other.
    #[error("{0}")]
    Conflict(Conflict),
    /// A reference such as `${file:path:key}` has no value.
    #[error("{origin}: {name}: {reason}")]
    Unresolved {
        /// Name of the setting.
        name: String,
        /// Where the value was set.
        origin: Origin,
        /// The reference, and why it has no value.
        reason: String,
    },
    /// A backslash has made the line of a secret a part of another setting's value.
    #[error(
        "{origin}: the value of {name} includes line {line}, which looks like a setting of its own: remove the \\ before that line"
    )]
    Joined {
        /// Name of the first setting.
        name: String,
        /// Where that setting starts.
        origin: Origin,
        /// The line of the secret.
        line: usize,
    },
    /// A line of a file or a flag cannot be parsed as `KEY=VALUE`.
    #[error("{origin}: {reason}")]
    Malformed {
        /// Where the value was set.
        origin: Origin,
        /// Why parsing failed.
        reason: &'static str,
    },
}

/// Maximum length of user input quoted in an error, in bytes.
const MAX_QUOTE_BYTES: usize = 200;
/// Maximum number of errors in one message.
const MAX_ERRORS_PER_MESSAGE: usize = 20;

/// Truncates untrusted text for use in an error message, and hides a secret that was joined to it.
pub(crate) fn quote(text: &str) -> String {
    let text = hide_joined(text);
    if text.len() <= MAX_QUOTE_BYTES {
        return text;
    }
    let end = text.floor_char_boundary(MAX_QUOTE_BYTES);
    format!("{}… ({} bytes)", &text[..end], text.len())
}

fn hint(suggestion: Option<&str>) -> String {
    suggestion
        .map(|name| format!("; did you mean '{name}'?"))
        .unwrap_or_default()
}

/// Two or more settings that contradict each other (D-44 and the broker's own rules).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}: {reason}", .settings.iter().map(|(name, value)| format!("{name} = '{value}'")).collect::<Vec<_>>().join(", "))]
pub struct Conflict {
    /// The settings and their values.
    pub settings: Vec<(&'static str, String)>,
    /// The rule that they violate.
    pub reason: &'static str,
}

/// A list of errors. It is never empty when returned as `Err`.
///
/// `Display` writes one message of bounded length for clients. At startup, print the errors
/// individually instead.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ConfigErrors(pub Vec<ConfigError>);

impl ConfigErrors {
    /// Returns an iterator over the errors.
    pub fn iter(&self) -> std::slice::Iter<'_, ConfigError> {
        self.0.iter()
    }

    pub(crate) fn into_result<T>(self, value: T) -> Result<T, Self> {
        if self.0.is_empty() {
            Ok(value)
        } else {
            Err(self)
        }
    }
}

impl fmt::Display for ConfigErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, error) in self.0.iter().take(MAX_ERRORS_PER_MESSAGE).enumerate() {
            if index > 0 {
                f.write_str("; ")?;
            }
            error.fmt(f)?;
        }
        match self.0.len().saturating_sub(MAX_ERRORS_PER_MESSAGE) {
            0 => Ok(()),
            more => write!(f, "; and {more} more"),
        }
    }
}

impl std::error::Error for ConfigErrors {}

impl From<ConfigError> for ConfigErrors {
    fn from(error: ConfigError) -> Self {
        Self(vec![error])
    }
}

/// A configuration problem that does not prevent the broker from starting.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConfigWarning {
    /// The setting exists in Kafka but is not supported yet.
    #[error("{origin}: {name} is a Kafka setting that is not supported yet: ignored")]
    Unsupported {
        /// Name of the setting.
        name: String,
        /// Where the value was set.
        origin: Origin,
    },
    /// The setting is valid, but has no meaning in Strandline.
    #[error("{origin}: {name} has no effect in Strandline")]
    NoEffect {
        /// Name of the setting.
        name: String,
        /// Where the value was set.
        origin: Origin,
    },
    /// Earlier versions of Kafka had the setting.
    #[error("{origin}: {name} was removed from Kafka: ignored")]
    Removed {
        /// Name of the setting.
        name: String,
        /// Where the value was set.
        origin: Origin,
    },
    /// The setting exists in neither Kafka nor Strandline. It may belong to a plugin.
    #[error("ignored: {0}")]
    Unknown(ConfigError),
    /// A line was joined to the previous one, but the value is valid.
    #[error("{0}")]
    Joined(ConfigError),
    /// A `STRANDLINE_…` variable looks as if a container platform had set it.
    #[error(
        "environment variable {variable} matches no setting and was probably set by a container platform: ignored"
    )]
    PlatformVariable {
        /// The variable.
        variable: String,
    },
    /// The user may expect all of the node's data in the log directories.
    #[error("the data directory {} is outside log.dirs: keep it on a durable volume too, because by default it holds the metadata and the bucket (strandline.data.dir)", .0.display())]
    DataApart(PathBuf),
    /// A standalone node has a listener from `controller.listener.names`.
    #[error("{0} is a controller listener, but controller.quorum.voters is empty: ignored")]
    ControllerListener(String),
}

pub(crate) fn conflict(
    settings: &[(&'static str, &dyn std::fmt::Display)],
    reason: &'static str,
) -> ConfigError {
    let settings = settings
        .iter()
        .map(|(name, value)| (*name, hide_joined(&value.to_string())))
        .collect();
    ConfigError::Conflict(Conflict { settings, reason })
}

/// Creates the error for a value that Kafka accepts but Strandline does not support yet.
pub(crate) fn unsupported(name: &str, value: &str, allowed: &str) -> ConfigError {
    ConfigError::Unsupported {
        name: name.to_owned(),
        value: quote(value),
        allowed: allowed.to_owned(),
    }
}

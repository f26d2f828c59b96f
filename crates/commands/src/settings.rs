//! The arguments `--config` and `--set`, and the loading of the settings.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::Args;
use strandline_config::{BrokerConfig, ConfigErrors, Loaded, Machine, Sources};

/// The arguments that give a node's settings.
#[derive(Debug, Clone, Args)]
pub struct ServerArgs {
    /// Properties file with settings, named as in Kafka.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Sets one setting, overriding the file and the environment.
    #[arg(long = "set", value_name = "KEY=VALUE")]
    pub set: Vec<String>,
}

/// Loads the settings from the file, the environment and the flags. On failure, returns one message
/// per error.
pub fn load(args: &ServerArgs) -> Result<Loaded, Vec<String>> {
    let file = match &args.config {
        None => None,
        Some(path) => {
            let text = std::fs::read_to_string(path)
                .map_err(|e| vec![format!("cannot read {}: {e}", path.display())])?;
            Some((path.display().to_string(), text))
        }
    };
    let environment = environment(std::env::vars_os())?;
    let sources = Sources {
        file,
        environment,
        flags: args.set.clone(),
        read_file: Some(|path| std::fs::read_to_string(path)),
    };
    let machine = Machine {
        memory_bytes: strandline_env::memory_bytes(),
        disk_free_bytes: &strandline_env::disk_free_bytes,
        host_name: strandline_env::host_name(),
        current_dir: std::env::current_dir().unwrap_or_else(|_| PathBuf::from("/")),
    };
    BrokerConfig::load(&sources, &machine)
        .map_err(|errors: ConfigErrors| errors.iter().map(ToString::to_string).collect())
}

/// Collects the environment variables. Invalid UTF-8 is an error in `STRANDLINE_` variables. Other
/// variables with invalid UTF-8 are skipped.
fn environment(
    variables: impl Iterator<Item = (OsString, OsString)>,
) -> Result<Vec<(String, String)>, Vec<String>> {
    let mut read = Vec::new();
    let mut wrong = Vec::new();
    for (name, value) in variables {
        let shown = name.to_string_lossy().into_owned();
        match (name.into_string(), value.into_string()) {
            (Ok(name), Ok(value)) => read.push((name, value)),
            _ if shown.starts_with("STRANDLINE_") => {
                wrong.push(format!("environment variable {shown}: must be valid UTF-8"));
            }
            _ => {}
        }
    }
    if wrong.is_empty() {
        Ok(read)
    } else {
        Err(wrong)
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::ffi::OsStringExt as _;

    use super::*;

    #[test]
    fn non_utf8_setting_in_the_environment_is_rejected() {
        let not_utf8 = || OsString::from_vec(vec![b'a', 0xff]);
        let good = ("STRANDLINE_DATA_DIR".into(), "/d".into());
        let foreign = ("PS1".into(), not_utf8());
        let read = environment([good, foreign].into_iter());
        let expected = vec![("STRANDLINE_DATA_DIR".to_owned(), "/d".to_owned())];
        assert_eq!(read, Ok(expected));
        let wrong = ("STRANDLINE_DATA_DIR".into(), not_utf8());
        let errors = environment([wrong].into_iter()).unwrap_err();
        assert_eq!(
            errors,
            ["environment variable STRANDLINE_DATA_DIR: must be valid UTF-8"]
        );
    }
}

//! The arguments `--config` and `--set`, and the loading of the settings.

mod older_cluster;

use std::ffi::OsString;
use std::io::Read as _;
use std::path::PathBuf;

use clap::Args;
use strandline_config::{
    BrokerConfig, ConfigError, ConfigErrors, Loaded, Machine, OlderReading, Sources,
};

use crate::settings::older_cluster::{check_disks, has_data};

pub use older_cluster::older_cluster_refusal;

const STORE_URL: &str = "strandline.store.url";
/// The limit of a file with settings, or with one value. The parsers copy the text several times.
pub(crate) const MAX_SETTINGS_BYTES: usize = 8 << 20;
pub(crate) const TOO_LARGE: &str = "it is larger than 8 MiB, which is too large for settings";
/// Chooses the profile of a command. A node in the same shell ignores it.
pub(crate) const PROFILE_VARIABLE: &str = "STRANDLINE_PROFILE";

/// The arguments that give a node's settings.
#[derive(Debug, Clone, Args)]
pub struct ServerArgs {
    /// Properties file with settings, named as in Kafka.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Sets one setting, overriding the file and the environment.
    #[arg(long = "set", alias = "override", value_name = "KEY=VALUE")]
    pub set: Vec<String>,
}

/// The valid settings of a node.
#[derive(Debug)]
pub struct NodeSettings {
    /// The settings and their warnings.
    pub loaded: Loaded,
    /// The other settings that an empty node would have had in a cluster that 0.3.3 created.
    pub older_config: Option<BrokerConfig>,
}

/// Loads the settings from the file, the environment and the flags. On failure, returns one message
/// per error.
pub fn load(args: &ServerArgs) -> Result<NodeSettings, Vec<String>> {
    load_node(&sources(args, None)?, &machine(), false)
}

/// Like [`load`], for a node whose bucket is an argument.
pub fn load_for_bucket(args: &ServerArgs, url: &str) -> Result<NodeSettings, Vec<String>> {
    load_node(&sources(args, Some(url))?, &machine(), true)
}

/// Loads the settings of a command that only uses a bucket.
pub(crate) fn load_with_bucket(
    args: &ServerArgs,
    url: Option<&str>,
) -> Result<BrokerConfig, Vec<String>> {
    let (loaded, errors) = BrokerConfig::read(&sources(args, url)?, &machine(), &has_data);
    check(&errors, url.is_some())?;
    Ok(loaded.config)
}

fn load_node(
    sources: &Sources,
    machine: &Machine<'_>,
    has_url_argument: bool,
) -> Result<NodeSettings, Vec<String>> {
    let (mut loaded, errors) = BrokerConfig::read(sources, machine, &has_data);
    let older = OlderReading::new(sources, machine, &loaded.config, &errors);
    loaded.config.older_cluster_objections = older.objections;
    let stored = check_disks(&loaded.config, &older.metadata_log_dir)?;
    check(&errors, has_url_argument)?;
    Ok(NodeSettings {
        loaded,
        older_config: older.other_config.filter(|_| stored.is_none()),
    })
}

/// A `url` from the command's arguments replaces the bucket.
fn sources(args: &ServerArgs, url: Option<&str>) -> Result<Sources, Vec<String>> {
    let mut flags = args.set.clone();
    flags.extend(url.map(|url| format!("{STORE_URL}={url}")));
    let file = match &args.config {
        None => None,
        Some(path) => {
            let text = read_small(path)
                .and_then(|bytes| decode_with_mark(&bytes))
                .map_err(|e| vec![format!("cannot read {}: {e}", path.display())])?;
            Some((path.display().to_string(), text))
        }
    };
    Ok(Sources {
        file,
        environment: environment(std::env::vars_os())?,
        flags,
        read_file: Some(|path| read_properties(path.as_ref())),
    })
}

fn machine() -> Machine<'static> {
    Machine {
        memory_bytes: strandline_env::memory_bytes(),
        processors: strandline_env::Parallelism::get().processors,
        disk_total_bytes: &strandline_env::disk_total_bytes,
        host_name: strandline_env::host_name(),
        current_dir: std::env::current_dir().unwrap_or_else(|_| PathBuf::from("/")),
    }
}

fn check(errors: &ConfigErrors, has_url_argument: bool) -> Result<(), Vec<String>> {
    let describe = |error: &ConfigError| match error {
        ConfigError::InvalidValue {
            name,
            value,
            allowed,
            ..
        } if name == STORE_URL && has_url_argument => {
            format!("the bucket URL '{value}' is not allowed: must be {allowed}")
        }
        other => other.to_string(),
    };
    match errors.0.is_empty() {
        true => Ok(()),
        false => Err(errors.iter().map(describe).collect()),
    }
}

/// Reads a properties file, or a file that one refers to. The settings' parser refuses replaced characters.
pub(crate) fn read_properties(path: &std::path::Path) -> std::io::Result<String> {
    strandline_env::text::read_lossy(&*read_small(path)?)
}

/// Reads a file of at most [`MAX_SETTINGS_BYTES`].
pub(crate) fn read_small(path: &std::path::Path) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let mut start = std::fs::File::open(path)?.take(MAX_SETTINGS_BYTES as u64 + 1);
    if start.read_to_end(&mut bytes)? > MAX_SETTINGS_BYTES {
        return Err(std::io::Error::other(TOO_LARGE));
    }
    Ok(bytes)
}

/// Keeps the byte order mark of UTF-8, because an older cluster has ignored the setting after it.
fn decode_with_mark(bytes: &[u8]) -> std::io::Result<String> {
    let has_mark = str::from_utf8(bytes).is_ok_and(|text| text.starts_with('\u{feff}'));
    let text = strandline_env::text::read_lossy(bytes)?;
    Ok(if has_mark {
        format!("\u{feff}{text}")
    } else {
        text
    })
}

/// Collects the environment variables. Invalid UTF-8 is an error in variables that are settings. Other
/// variables with invalid UTF-8 are skipped.
fn environment(
    variables: impl Iterator<Item = (OsString, OsString)>,
) -> Result<Vec<(String, String)>, Vec<String>> {
    let mut read = Vec::new();
    let mut wrong = Vec::new();
    for (name, value) in variables {
        let shown = name.to_string_lossy().into_owned();
        match (name.into_string(), value.into_string()) {
            _ if shown == PROFILE_VARIABLE => {}
            (Ok(name), Ok(value)) => read.push((name, value)),
            _ if shown.starts_with("STRANDLINE_") || shown.starts_with("KAFKA_") => {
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

    use strandline_metadata::{Reading, SETTINGS_MARKER};

    use super::*;

    #[test]
    fn a_bad_url_argument_is_not_blamed_on_a_flag() {
        let args = ServerArgs {
            config: None,
            set: Vec::new(),
        };
        let errors = load_with_bucket(&args, Some("nope")).unwrap_err();
        assert!(
            errors
                .iter()
                .any(|error| error.starts_with("the bucket URL 'nope'")),
            "{errors:?}"
        );
    }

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

    const OLD: &str = "data/metadata";
    const NEW: &str = "logs/strandline.data/metadata";

    /// Loads a node in a working directory that has these metadata directories.
    fn node(
        dirs: &[(&str, Reading)],
        file: &str,
        variables: &[&str],
    ) -> Result<NodeSettings, String> {
        let home = tempfile::tempdir().unwrap();
        for (dir, reading) in dirs {
            let dir = home.path().join(dir);
            // A broker that does not vote may have stored nothing else.
            std::fs::create_dir_all(dir.join("snapshots")).unwrap();
            if *reading == Reading::Current {
                std::fs::write(dir.join(SETTINGS_MARKER), "").unwrap();
            }
        }
        let variables = variables.iter().map(|text| text.split_once('=').unwrap());
        let sources = Sources {
            file: Some(("f".to_owned(), file.to_owned())),
            environment: Vec::from_iter(variables.map(|(name, value)| (name.into(), value.into()))),
            ..Sources::default()
        };
        let machine = Machine {
            current_dir: home.path().to_owned(),
            ..machine()
        };
        load_node(&sources, &machine, false).map_err(|lines| lines.join("\n"))
    }

    // U-1
    #[test]
    fn an_older_clusters_node_starts_only_if_its_settings_mean_the_same() {
        let older = [(OLD, Reading::Older)];
        let config = node(&older, "log.dirs=logs", &[]).unwrap().loaded.config;
        assert!(config.metadata_log_dir.ends_with(OLD));
        for variable in ["KAFKA_LOG_RETENTION_MS=1", "KAFKA_METADATA_LOG_DIR=other"] {
            let refusal = node(&older, "", &[variable]).unwrap_err();
            assert!(
                refusal.contains(variable.split('=').next().unwrap()),
                "{refusal}"
            );
        }
        // The usual advice would give the cluster another bucket.
        let refusal = node(&older, "rsm.config.storage.s3.bucket.name=b", &[]).unwrap_err();
        assert!(
            refusal.contains("remove it") && !refusal.contains("s3://b"),
            "{refusal}"
        );
        let current = [(OLD, Reading::Current)];
        let settings = node(&current, "", &["KAFKA_LOG_RETENTION_MS=1"]).unwrap();
        assert!(settings.older_config.is_none());
    }

    // U-1
    #[test]
    fn an_empty_node_leaves_the_decision_to_its_cluster() {
        let settings = node(&[], "node.id=2", &["KAFKA_NODE_ID=3"]).unwrap();
        assert_eq!(settings.loaded.config.settings.node_id, 3);
        assert_eq!(settings.loaded.config.older_cluster_objections.len(), 1);
        assert_eq!(settings.older_config.unwrap().settings.node_id, 2);
        let refusal = node(&[], "zookeeper.connect=z:1", &[]).unwrap_err();
        assert!(refusal.contains("controller.quorum.voters"), "{refusal}");
    }

    #[test]
    fn no_node_starts_without_the_metadata_that_it_has() {
        let both = [(OLD, Reading::Older), (NEW, Reading::Current)];
        let refusal = node(&both, "log.dirs=logs", &[]).unwrap_err();
        assert!(refusal.starts_with("both "), "{refusal}");
        let shared = "log.dirs=logs\nmetadata.log.dir=logs";
        let refusal = node(&[("logs", Reading::Current)], shared, &[]).unwrap_err();
        assert!(refusal.contains("move it there"), "{refusal}");
        let refusal = node(&[("logs", Reading::Older)], shared, &[]).unwrap_err();
        assert!(refusal.contains("would move"), "{refusal}");
    }

    #[test]
    fn an_endless_file_is_refused() {
        let args = ServerArgs {
            config: Some("/dev/zero".into()),
            set: Vec::new(),
        };
        assert!(load(&args).unwrap_err()[0].ends_with(TOO_LARGE));
    }
}

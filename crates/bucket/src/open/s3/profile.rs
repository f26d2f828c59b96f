//! Reads static keys and settings from the AWS profile files, which the `object_store` crate does
//! not read.

use std::collections::HashMap;
use std::path::{Path, PathBuf};

/// The settings of one profile.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Profile {
    pub(crate) access_key_id: Option<String>,
    pub(crate) secret_access_key: Option<String>,
    pub(crate) session_token: Option<String>,
    pub(crate) region: Option<String>,
    pub(crate) ca_bundle: Option<String>,
    pub(crate) use_fips_endpoint: bool,
    /// A setting that selects a source of credentials that is not supported.
    pub(crate) unsupported: Option<&'static str>,
}

const UNSUPPORTED: [&str; 4] = [
    "role_arn",
    "credential_process",
    "sso_session",
    "sso_start_url",
];

/// Reads the profile named by `AWS_PROFILE` (or `default`) from the credentials and config files,
/// if they exist.
pub(crate) fn load(env: impl Fn(&str) -> Option<String>) -> Profile {
    let name = env("AWS_PROFILE").unwrap_or_else(|| "default".to_owned());
    let mut values: HashMap<_, _> = files(env)
        .iter()
        .flat_map(|path| section(path, &name))
        .collect();
    let unsupported = UNSUPPORTED
        .into_iter()
        .find(|key| values.contains_key(*key));
    let mut take = |key: &str| values.remove(key);
    Profile {
        access_key_id: take("aws_access_key_id"),
        secret_access_key: take("aws_secret_access_key"),
        session_token: take("aws_session_token"),
        region: take("region"),
        ca_bundle: take("ca_bundle"),
        use_fips_endpoint: take("use_fips_endpoint")
            .is_some_and(|value| value.eq_ignore_ascii_case("true")),
        unsupported,
    }
}

/// Returns the paths of the config file and the credentials file. The values of the second one win.
pub(crate) fn files(env: impl Fn(&str) -> Option<String>) -> Vec<PathBuf> {
    let file =
        |(variable, name)| env(variable).or_else(|| Some(format!("{}/.aws/{name}", env("HOME")?)));
    let names = [
        ("AWS_CONFIG_FILE", "config"),
        ("AWS_SHARED_CREDENTIALS_FILE", "credentials"),
    ];
    names
        .into_iter()
        .filter_map(file)
        .map(PathBuf::from)
        .collect()
}

fn section(path: &Path, name: &str) -> HashMap<String, String> {
    let Ok(text) = strandline_env::text::read_file(path) else {
        return HashMap::new();
    };
    parse_section(&text, name)
}

/// Parses one profile. Its header is `[name]` in the credentials file, and `[profile name]` or
/// `[default]` in the config file.
fn parse_section(text: &str, name: &str) -> HashMap<String, String> {
    let mut values = HashMap::new();
    let mut inside = false;
    for line in text.lines() {
        let trimmed = line.trim();
        if let Some(header) = trimmed
            .strip_prefix('[')
            .and_then(|rest| rest.strip_suffix(']'))
        {
            let header = header.trim();
            inside = header.strip_prefix("profile ").map_or(header, str::trim) == name;
        } else if inside
            && !trimmed.starts_with(['#', ';'])
            && !line.starts_with([' ', '\t'])
            && let Some((key, value)) = trimmed.split_once('=')
        {
            values.insert(key.trim().to_ascii_lowercase(), value.trim().to_owned());
        }
    }
    values
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_named_profile_is_read_from_both_files() {
        let dir = tempfile::tempdir().unwrap();
        let credentials = dir.path().join("credentials");
        let config = dir.path().join("config");
        std::fs::write(
            &credentials,
            "[default]\naws_access_key_id = A\n\n[other]\naws_access_key_id=B\naws_secret_access_key = s=1\n",
        )
        .unwrap();
        std::fs::write(
            &config,
            "[default]\nregion = one\n[profile other]\n# region = no\nregion = two\ns3 =\n  x = y\n",
        )
        .unwrap();
        let load_as = |profile: Option<&str>| {
            load(|variable| match variable {
                "AWS_PROFILE" => profile.map(str::to_owned),
                "AWS_SHARED_CREDENTIALS_FILE" => Some(credentials.display().to_string()),
                "AWS_CONFIG_FILE" => Some(config.display().to_string()),
                _ => None,
            })
        };
        let other = load_as(Some("other"));
        assert_eq!(other.access_key_id.as_deref(), Some("B"));
        assert_eq!(other.secret_access_key.as_deref(), Some("s=1"));
        assert_eq!(other.region.as_deref(), Some("two"));
        let default = load_as(None);
        assert_eq!(default.access_key_id.as_deref(), Some("A"));
        assert_eq!(default.secret_access_key, None);
        assert_eq!(load_as(Some("none")), Profile::default());
    }
}

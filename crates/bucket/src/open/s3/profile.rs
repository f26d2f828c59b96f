//! Finds the source of credentials and the roles that an AWS profile names. `aws-config` parses the files.
//!
//! The library's own provider for profiles would skip a missing or unreadable profile, and ignore
//! `mfa_serial` and `duration_seconds`.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use aws_config::profile::{Profile as Section, ProfileSet};
use aws_types::os_shim_internal::{Env, Fs};
use futures::FutureExt;

use super::source::{self, Kind, Source};
use crate::environment::Environment;
use crate::error::full_message;
use crate::options::Role;

/// The variable that names each file, and the file's usual name in `~/.aws`.
const FILES: [(&str, &str); 2] = [
    ("AWS_CONFIG_FILE", "config"),
    (CREDENTIALS_FILE, "credentials"),
];
const CREDENTIALS_FILE: &str = "AWS_SHARED_CREDENTIALS_FILE";
/// The settings with the same meaning as a variable.
const VARIABLES: [(&str, &str); 6] = [
    ("aws_access_key_id", source::KEY_ID),
    ("aws_secret_access_key", source::SECRET_KEY),
    ("aws_session_token", source::SESSION_TOKEN),
    ("web_identity_token_file", source::WEB_TOKEN_FILE),
    ("role_arn", source::ROLE),
    ("role_session_name", source::SESSION_NAME),
];
/// These need a person or another program.
const UNSUPPORTED: [&str; 4] = [
    "credential_process",
    "login_session",
    "sso_session",
    "sso_start_url",
];
/// A longer chain of roles is a cycle.
const MAX_ROLES: usize = 8;

/// The profile that `AWS_PROFILE` names, or `default`.
#[derive(Default)]
pub(super) struct Profile {
    all: ProfileSet,
    /// Why the library may have dropped a section of this profile.
    misnamed_section: Option<String>,
}

impl Profile {
    /// Reads those files that exist.
    pub(super) fn load(env: &Environment) -> Result<Self, String> {
        let mut variables = env.select(&["AWS_PROFILE"]);
        let selected = env.get("AWS_PROFILE");
        let selected = selected.as_deref().unwrap_or("default");
        let mut texts = HashMap::new();
        let mut misnamed_section = None;
        for (variable, name) in FILES {
            if let Some(path) = path_of(env, variable, name).filter(|path| is_present(path)) {
                let text = strandline_env::text::read_commented_file(&path)
                    .map_err(|error| format!("cannot read the AWS profiles in {path}: {error}"))?;
                let advice = advice_on_headers(&text, variable == CREDENTIALS_FILE, selected);
                let found = advice.map(|advice| format!("in {path}, {advice}"));
                misnamed_section = misnamed_section.or(found);
                variables.insert(variable.to_owned(), path.clone());
                texts.insert(path, text);
            }
        }
        let files = Fs::from_map(texts);
        let all =
            aws_config::profile::load(&files, &Env::from(variables), &Default::default(), None)
                .now_or_never()
                .ok_or("cannot parse the AWS profiles without waiting")?
                .map_err(|error| full_message(&error).replace("\n ", ""))?;
        Ok(Self {
            all,
            misnamed_section,
        })
    }

    pub(super) fn get(&self, setting: &str) -> Option<String> {
        self.all.get(setting).map(str::to_owned)
    }

    /// Returns `None` if the profile names no credentials. The error says why they cannot be used.
    pub(super) fn source(&self, env: &Environment) -> Result<Option<Source>, String> {
        let name = self.all.selected_profile();
        let is_blank = match self.all.get_profile(name) {
            Some(section) => !names_credentials(section),
            None => name == "default",
        };
        if is_blank {
            return match &self.misnamed_section {
                Some(cause) => Err(format!("cannot use the AWS profile '{name}': {cause}")),
                None => Ok(None),
            };
        }
        let mut source = self
            .source_of(name, env, 0)
            .map_err(|cause| format!("cannot use the AWS profile '{name}': {cause}"))?;
        source.profile = Some(name.to_owned());
        Ok(Some(source))
    }

    /// `depth` is the number of roles that depend on this profile.
    fn source_of(&self, name: &str, env: &Environment, depth: usize) -> Result<Source, String> {
        let section = self.all.get_profile(name);
        let section = section.ok_or_else(|| format!("'{name}' does not exist"))?;
        let has = |setting: &str| section.get(setting).is_some();
        let own: Environment = VARIABLES
            .into_iter()
            .filter_map(|(setting, variable)| Some((variable, section.get(setting)?)))
            .collect();
        let keys = Source::new(Kind::ProfileKeys, &own);
        // As in the SDKs, a source profile's keys win over its own role. So a profile can be its own source.
        if depth > 0 && keys.is_ok() {
            return keys;
        }
        // Only the assumption of a role asks for the code.
        let mfa = has("role_arn").then_some("mfa_serial");
        if let Some(setting) = UNSUPPORTED.into_iter().chain(mfa).find(|each| has(each)) {
            return Err(format!(
                "'{name}' uses {setting}, which is not supported: use keys, a role, web identity or the instance's role, and select a profile without it with AWS_PROFILE"
            ));
        }
        let Some(arn) = section.get("role_arn") else {
            return keys.map_err(|_| {
                format!("'{name}' needs aws_access_key_id and aws_secret_access_key, or role_arn")
            });
        };
        if has("web_identity_token_file") {
            return Source::new(Kind::WebIdentity, &own);
        }
        let mut source = match (
            section.get("source_profile"),
            section.get("credential_source"),
        ) {
            (Some(_), None) if depth >= MAX_ROLES => {
                Err(format!("the source_profile of '{name}' is part of a cycle"))
            }
            (Some(base), None) => self.source_of(base, env, depth + 1),
            (None, Some("Environment")) => Source::new(Kind::Keys, env),
            (None, Some("EcsContainer")) => Source::new(Kind::Container, env),
            (None, Some("Ec2InstanceMetadata")) => Source::new(Kind::Instance, env),
            _ => Err(format!(
                "'{name}' has role_arn, so it needs exactly one of source_profile, web_identity_token_file, and credential_source with Environment, EcsContainer or Ec2InstanceMetadata"
            )),
        }?;
        source.roles.push(role(arn, section)?);
        Ok(source)
    }
}

/// Says how to correct a header of the profile `name` whose section the library drops without an error.
fn advice_on_headers(text: &str, is_credentials_file: bool, name: &str) -> Option<String> {
    let has_header = |words: &[&str]| {
        text.lines()
            .filter_map(|line| line.trim_start().strip_prefix('[')?.split_once(']'))
            .any(|(header, _)| header.split_whitespace().eq(words.iter().copied()))
    };
    let has_plain = has_header(&[name]);
    let has_prefixed = has_header(&["profile", name]);
    if is_credentials_file {
        has_prefixed.then(|| format!("write [{name}] in place of [profile {name}]"))
    } else if name == "default" {
        (has_plain && has_prefixed).then(|| "join [default] and [profile default]".to_owned())
    } else {
        has_plain.then(|| format!("write [profile {name}] in place of [{name}]"))
    }
}

fn names_credentials(section: &Section) -> bool {
    VARIABLES
        .into_iter()
        .map(|(setting, _)| setting)
        .filter(|setting| *setting != "role_session_name")
        .chain(["source_profile", "credential_source"])
        .chain(UNSUPPORTED)
        .any(|setting| section.get(setting).is_some())
}

fn role(arn: &str, section: &Section) -> Result<Role, String> {
    let seconds = section.get("duration_seconds").map(str::parse::<u16>);
    let seconds = seconds
        .transpose()
        .map_err(|error| format!("the duration_seconds of '{}': {error}", section.name()))?;
    Ok(Role {
        arn: arn.to_owned(),
        external_id: section.get("external_id").map(str::to_owned),
        session_name: section.get("role_session_name").map(str::to_owned),
        session_length: seconds.map(|seconds| Duration::from_secs(seconds.into())),
    })
}

/// Returns the paths of the files, which may not exist.
pub(super) fn paths(env: &Environment) -> Vec<PathBuf> {
    FILES
        .into_iter()
        .filter_map(|(variable, name)| path_of(env, variable, name))
        .map(PathBuf::from)
        .collect()
}

/// Fails if the files were meant to give credentials, although the profile has none.
pub(super) fn require_no_intent(env: &Environment) -> Result<(), String> {
    for (variable, name) in FILES {
        let Some(path) = path_of(env, variable, name) else {
            continue;
        };
        let file = Path::new(&path);
        if env.get(variable).is_some() && !is_present(&path) {
            return Err(format!("cannot find {path}, which {variable} names"));
        }
        if let Err(error) = file.try_exists()
            && file.parent().is_some_and(Path::is_dir)
        {
            return Err(format!("cannot read the AWS profiles in {path}: {error}"));
        }
    }
    // /dev/null is the usual way to turn the file off.
    match env.get(CREDENTIALS_FILE) {
        Some(path) if Path::new(&path).is_file() => Err(format!(
            "{path}, which {CREDENTIALS_FILE} names, has no credentials for the selected profile: add them, or set AWS_PROFILE"
        )),
        Some(_) | None => Ok(()),
    }
}

fn path_of(env: &Environment, variable: &str, name: &str) -> Option<String> {
    env.get(variable)
        .or_else(|| Some(format!("{}/.aws/{name}", env.get("HOME")?)))
}

/// A service often may not enter its home directory.
fn is_present(path: &str) -> bool {
    Path::new(path).try_exists().unwrap_or(false)
}

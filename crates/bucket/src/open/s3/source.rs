//! One source of credentials for AWS, as the variables that `aws-config` may see.
//!
//! The library's chain skips a source that is incomplete, and ends at the machine's role. With the
//! variables of one source alone, it has no other to try.

use std::collections::HashMap;
use std::fmt;

use crate::environment::Environment;
use crate::options::Role;

pub(super) const KEY_ID: &str = "AWS_ACCESS_KEY_ID";
pub(super) const SECRET_KEY: &str = "AWS_SECRET_ACCESS_KEY";
pub(super) const SESSION_TOKEN: &str = "AWS_SESSION_TOKEN";
pub(super) const WEB_TOKEN_FILE: &str = "AWS_WEB_IDENTITY_TOKEN_FILE";
pub(super) const ROLE: &str = "AWS_ROLE_ARN";
pub(super) const SESSION_NAME: &str = "AWS_ROLE_SESSION_NAME";
pub(super) const METADATA_DISABLED: &str = "AWS_EC2_METADATA_DISABLED";
const RELATIVE_URI: &str = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";
const FULL_URI: &str = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
const CONTAINER_TOKEN: &str = "AWS_CONTAINER_AUTHORIZATION_TOKEN";
const CONTAINER_TOKEN_FILE: &str = "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE";

/// Where the first credentials come from, before any role is assumed with them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Keys in the environment.
    Keys,
    ProfileKeys,
    WebIdentity,
    Container,
    Instance,
}

impl Kind {
    pub(super) fn variables(self) -> &'static [&'static str] {
        match self {
            Self::Keys | Self::ProfileKeys => &[KEY_ID, SECRET_KEY, SESSION_TOKEN],
            Self::WebIdentity => &[WEB_TOKEN_FILE, ROLE, SESSION_NAME],
            Self::Container => &[
                RELATIVE_URI,
                FULL_URI,
                CONTAINER_TOKEN,
                CONTAINER_TOKEN_FILE,
            ],
            Self::Instance => &[
                "AWS_EC2_METADATA_SERVICE_ENDPOINT",
                "AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE",
            ],
        }
    }

    /// One variable of each group must be set.
    fn required(self) -> &'static [&'static [&'static str]] {
        match self {
            Self::Keys | Self::ProfileKeys => &[&[KEY_ID], &[SECRET_KEY]],
            Self::WebIdentity => &[&[WEB_TOKEN_FILE], &[ROLE]],
            Self::Container => &[&[RELATIVE_URI, FULL_URI]],
            Self::Instance => &[],
        }
    }
}

pub(super) struct Source {
    pub(super) kind: Kind,
    /// They contain secrets.
    pub(super) variables: HashMap<String, String>,
    /// The credentials of each role assume the next one.
    pub(super) roles: Vec<Role>,
    /// The profile that names this source.
    pub(super) profile: Option<String>,
}

impl Source {
    /// Takes the variables of `kind` from `env`. Fails if they are incomplete.
    pub(super) fn new(kind: Kind, env: &Environment) -> Result<Self, String> {
        if let Some(group) = kind.required().iter().find(|group| !env.has_any(group)) {
            let missing = group.join(" or ");
            return Err(format!(
                "the AWS credentials are incomplete: {missing} is not set"
            ));
        }
        let mut variables = env.select(kind.variables());
        let is_disabled = kind != Kind::Instance;
        variables.insert(METADATA_DISABLED.to_owned(), is_disabled.to_string());
        Ok(Self {
            kind,
            variables,
            roles: Vec::new(),
            profile: None,
        })
    }

    pub(super) fn token_file(&self) -> Option<&String> {
        let path = self.variables.get(WEB_TOKEN_FILE);
        path.or_else(|| self.variables.get(CONTAINER_TOKEN_FILE))
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.kind {
            Kind::Keys | Kind::ProfileKeys => "the access keys",
            Kind::WebIdentity => "the web identity",
            Kind::Container => "the container's service",
            Kind::Instance => "EC2's metadata server",
        })?;
        match &self.profile {
            Some(name) => write!(f, " of the profile '{name}'"),
            None => Ok(()),
        }
    }
}

//! Chooses the source of the credentials for AWS: keys in the environment, a web identity, the
//! profile, the container or the instance. A faulty source never leads to the next one. Rules: S-46.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use object_store::aws::AwsCredentialProvider;

use super::profile::{self, Profile};
use super::session::{Services, Session};
use super::source::{self, Kind, Source};
use crate::environment::Environment;
use crate::open::credentials::NoRole;
use crate::open::reload::reloading;

/// Builds providers of credentials.
#[derive(Clone)]
pub(super) struct Choice {
    pub(super) environment: Environment,
    pub(super) services: Arc<Services>,
    /// Once a profile has given credentials, its absence must not lead to another source.
    pub(super) has_used_profile: Arc<AtomicBool>,
}

impl Choice {
    /// Returns a provider that has no credentials yet. May read files.
    pub(super) fn load(&self) -> Result<AwsCredentialProvider, String> {
        let env = &self.environment;
        let of_profile = self.profile_source();
        let has_used_profile = self.has_used_profile.load(Ordering::Relaxed);
        if let Some(kind) = kind_in_variables(env)
            && !has_used_profile
            && !profile_wins(&of_profile, kind, env)
        {
            return Ok(self.provider(Source::new(kind, env)?));
        }
        let source = match of_profile? {
            Some(source) => source,
            None if has_used_profile => {
                return Err("the AWS profile no longer has credentials".to_owned());
            }
            None => last_source(env)?,
        };
        let choice = self.clone();
        Ok(reloading(
            self.provider(source),
            profile::paths(env),
            &self.services.clock,
            move || Some(choice.provider(choice.profile_source().ok()??)),
        ))
    }

    fn profile_source(&self) -> Result<Option<Source>, String> {
        Profile::load(&self.environment)?.source(&self.environment)
    }

    fn provider(&self, source: Source) -> AwsCredentialProvider {
        self.has_used_profile
            .fetch_or(source.profile.is_some(), Ordering::Relaxed);
        let is_disabled = self.environment.flag(source::METADATA_DISABLED) == Some(true);
        if source.kind == Kind::Instance && is_disabled {
            return Arc::new(NoRole);
        }
        Arc::new(Session::new(source, Arc::clone(&self.services)))
    }
}

fn kind_in_variables(env: &Environment) -> Option<Kind> {
    if env.has_any(&[source::KEY_ID, source::SECRET_KEY]) {
        return Some(Kind::Keys);
    }
    env.get(source::WEB_TOKEN_FILE).map(|_| Kind::WebIdentity)
}

/// Returns `true` if the profile wins over the credentials in the variables.
fn profile_wins(profile: &Result<Option<Source>, String>, over: Kind, env: &Environment) -> bool {
    if env.get("AWS_PROFILE").is_none() {
        return false;
    }
    match profile {
        Ok(None) => false,
        // Its role builds on these keys.
        Ok(Some(found)) if over == Kind::Keys => found.kind == Kind::Keys,
        // EKS sets the web identity in each pod, and AWS_PROFILE then names the role to assume.
        Ok(Some(found)) => !found.roles.is_empty() || found.kind == Kind::WebIdentity,
        // Tools export the keys of a profile that is not supported here.
        Err(_) => over != Kind::Keys,
    }
}

/// Returns the container or the instance. Fails if a part of an earlier source is configured.
fn last_source(env: &Environment) -> Result<Source, String> {
    profile::require_no_intent(env)?;
    let kind = if env.has_any(Kind::Keys.variables()) {
        Kind::Keys
    } else if env.get(source::ROLE).is_some() {
        Kind::WebIdentity
    } else if env.has_any(Kind::Container.variables()) {
        Kind::Container
    } else {
        Kind::Instance
    };
    Source::new(kind, env)
}

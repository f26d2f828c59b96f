//! Reads and replaces the administrator's password in `admin.properties` and in saved profiles.

use strandline_config::{HostPort, JaasEntry};

use crate::admin::AdminError;
use crate::admin::connection::source::Source;
use crate::admin::connection::store;
use crate::init::files::clients::{ADMIN, admin_login};
use crate::init::files::node_settings::NodeSettings;

/// The change of the password in the saved profiles of one cluster.
pub(super) struct Replacement<'a> {
    pub(super) old_password: &'a str,
    pub(super) new_password: &'a str,
    /// Addresses of the cluster. Another cluster may have the same password.
    pub(super) brokers: Vec<HostPort>,
}

/// Returns the password of a profile that logs in as the administrator with PLAIN.
pub(super) fn password_of(profile: &Source) -> Result<String, String> {
    let config = profile.config().map_err(describe)?;
    let entry = config
        .jaas_config
        .filter(|_| config.sasl_mechanism == "PLAIN");
    let entry = entry.and_then(|entry| JaasEntry::parse(entry.expose()));
    let options = entry.map(|entry| entry.options).unwrap_or_default();
    let get = |name| {
        options
            .iter()
            .rfind(|(own, _)| own == name)
            .map(|(_, value)| value.as_str())
    };
    match (get("username"), get("password")) {
        (Some(ADMIN), Some(password)) => Ok(password.to_owned()),
        _ => Err(format!("it must log in as {ADMIN} with PLAIN")),
    }
}

/// Keeps all other lines of the profile.
pub(super) fn with_password(profile: &Source, password: &str) -> Result<String, String> {
    let mut file = NodeSettings::parse(profile.text.clone())?;
    if file.get("sasl.jaas.config").is_some() {
        file = file.with("sasl.jaas.config", &admin_login(password))?;
    }
    if file.get("sasl.password").is_some() {
        file = file.with("sasl.password", password)?;
    }
    Ok(file.text().to_owned())
}

pub(super) fn describe(error: AdminError) -> String {
    match error {
        AdminError::Settings(lines) => lines.join("; "),
        other => other.to_string(),
    }
}

impl Replacement<'_> {
    /// Returns the names of the changed profiles. A failure only adds a warning, because the old
    /// password no longer works in any case.
    pub(super) fn apply(&self, warnings: &mut Vec<String>) -> Vec<String> {
        let mut changed = Vec::new();
        // A user without a home has no profiles.
        for name in store::names().unwrap_or_default() {
            match self.apply_to(&name) {
                Ok(true) => changed.push(name),
                Ok(false) => {}
                Err(why) => warnings.push(format!(
                    "profile {name} is unchanged, because {why}. If it is for this cluster, run 'strandline profile set' with the new file"
                )),
            }
        }
        changed
    }

    fn apply_to(&self, name: &str) -> Result<bool, String> {
        let profile = store::load(name).map_err(describe)?;
        if !password_of(&profile).is_ok_and(|password| password == self.old_password) {
            return Ok(false);
        }
        let servers = profile.servers().map_err(describe)?.unwrap_or_default();
        if !servers.iter().any(|server| self.brokers.contains(server)) {
            return Err("it has the old password, but names other brokers".to_owned());
        }
        let text = with_password(&profile, self.new_password)?;
        store::save(name, &text).map_err(describe)?;
        Ok(true)
    }
}

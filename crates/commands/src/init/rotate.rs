//! `strandline init rotate`: gives the administrator a new password.
//!
//! **Consistency**: the nodes get their files one after the other. Until all have them, the folder
//! has a profile for each of the two passwords. The nodes' own secrets do not change.
//!
//! **Crash safety**: the new profile is written first, and a repeated command takes its password.
//! The last step renames it to the administrator's profile.

mod profiles;
#[cfg(test)]
mod tests;

use std::path::Path;
use std::time::Duration;

use strandline_env::random;

use crate::admin::AdminError;
use crate::admin::connection::source::Source;
use crate::admin::login_test::{Answer, LoginTest};
use crate::init::arguments::RotateOptions;
use crate::init::error::InitError;
use crate::init::files::clients::ADMIN;
use crate::init::files::layout::{ADMIN_PROFILE, NODES, NewFile, SECRETS, SETTINGS};
use crate::init::files::node_settings::NodeSettings;
use crate::init::files::secrets::secret_of;
use crate::init::folder::{Folder, StoredNode};
use crate::init::report::Report;
use crate::init::rotate::profiles::{Replacement, describe, password_of, with_password};

/// Exists only during a rotation.
const NEXT_PROFILE: &str = "admin.next.properties";
const PASSWORD_KEY: &str = "admin.password";
/// Three times the nodes' default interval of reloads.
const FINISH_TIMEOUT: Duration = Duration::from_secs(30);

/// A rotation whose files are written.
struct Rotation<'a> {
    folder: &'a Folder,
    nodes: Vec<StoredNode>,
    old_password: String,
    new_password: String,
    next_profile: Source,
}

pub(super) fn run(
    options: &RotateOptions,
    test_login: impl FnOnce(&Source, Duration) -> Result<LoginTest, AdminError>,
) -> Result<Report, InitError> {
    let folder = Folder::open(&options.folder)?;
    let is_started = folder.read(NEXT_PROFILE)?.is_some();
    if options.must_finish && !is_started {
        return Ok(report("No rotation is in progress.".to_owned(), Vec::new()));
    }
    let rotation = Rotation::write(&folder, is_started)?;
    if options.must_finish {
        let test = test_login(&rotation.next_profile, FINISH_TIMEOUT);
        let test = test.map_err(|error| {
            rotation.unfinished(&format!("no broker accepts it: {}", describe(error)))
        })?;
        return rotation.finish(&options.folder, &test);
    }
    if is_started
        && let Ok(test) = test_login(&rotation.next_profile, Duration::ZERO)
        && test.is_accepted_by_all()
    {
        return rotation.finish(&options.folder, &test);
    }
    Ok(report(steps(&options.folder), Vec::new()))
}

impl<'a> Rotation<'a> {
    /// Checks all files before it writes one.
    fn write(folder: &'a Folder, is_started: bool) -> Result<Self, InitError> {
        let source = |name: &str, text: &str| Source {
            title: folder.join(name).display().to_string(),
            text: text.to_owned(),
        };
        let password_in = |name| folder.parse(name, |text| password_of(&source(name, text)));
        let old_password = password_in(ADMIN_PROFILE)?;
        let new_password = match is_started {
            true => password_in(NEXT_PROFILE)?,
            false => secret_of(random()),
        };
        // The operator may have changed the profile since the start, for example its authority.
        let next_text = folder.parse(ADMIN_PROFILE, |text| {
            with_password(&source(ADMIN_PROFILE, text), &new_password)
        })?;
        let nodes = folder.nodes()?;
        let mut files = vec![NewFile::secret(NEXT_PROFILE, &next_text)];
        for node in &nodes {
            files.push(secrets_with(folder, node, &new_password)?);
        }
        for file in &files {
            folder.replace(file)?;
        }
        Ok(Self {
            folder,
            nodes,
            old_password,
            new_password,
            next_profile: source(NEXT_PROFILE, &next_text),
        })
    }

    /// A broker that is down does not delay the end, because the old profile no longer works on the others.
    fn finish(&self, path: &Path, test: &LoginTest) -> Result<Report, InitError> {
        let rejections = test
            .attempts
            .iter()
            .filter(|attempt| attempt.answer == Answer::Rejected);
        let rejections = Vec::from_iter(rejections.map(|attempt| {
            format!(
                "broker {} at {} rejects it",
                attempt.broker, attempt.address
            )
        }));
        if !rejections.is_empty() {
            return Err(self.unfinished(&rejections.join(", ")));
        }
        let mut brokers = self
            .next_profile
            .servers()
            .ok()
            .flatten()
            .unwrap_or_default();
        brokers.extend(test.attempts.iter().map(|attempt| attempt.address.clone()));
        let replacement = Replacement {
            old_password: &self.old_password,
            new_password: &self.new_password,
            brokers,
        };
        let mut warnings = self.warnings(test);
        let saved = replacement.apply(&mut warnings);
        self.folder.rename(NEXT_PROFILE, ADMIN_PROFILE)?;
        let mut changed = vec![path.join(ADMIN_PROFILE).display().to_string()];
        changed.extend(saved.iter().map(|name| format!("profile {name}")));
        let text = format!(
            "\
The new password logs in. It is now in {changed}.

1. Give it to the other administrators.
2. Back up {path} again.",
            changed = changed.join(" and "),
            path = path.display(),
        );
        Ok(report(text, warnings))
    }

    fn unfinished(&self, why: &str) -> InitError {
        InitError::Refused(format!(
            "{ADMIN_PROFILE} keeps the old password, because the new one does not work everywhere: {why}. \
             Copy each node's {SECRETS} to its /etc/strandline, restart any node that runs 0.6 or older, and repeat this command. \
             Until then, {} logs in on the nodes that have the new password",
            self.next_profile.title
        ))
    }

    fn warnings(&self, test: &LoginTest) -> Vec<String> {
        let mut warnings = Vec::new();
        for node in self.nodes.iter().filter(|node| node.settings.is_broker()) {
            let mut attempts = test.attempts.iter();
            if !attempts
                .any(|attempt| attempt.broker == node.id && attempt.answer == Answer::Accepted)
            {
                warnings.push(format!(
                    "broker {} did not respond, and accepts the old password until it has {}",
                    node.id,
                    self.folder.join(node.folder.join(SECRETS)).display()
                ));
            }
        }
        if test.scram_users.iter().any(|user| user == ADMIN) {
            warnings.push(format!(
                "{ADMIN} is also a SCRAM user, whose password still works: remove it with 'strandline users delete {ADMIN}'"
            ));
        }
        warnings
    }
}

fn secrets_with(folder: &Folder, node: &StoredNode, password: &str) -> Result<NewFile, InitError> {
    let reference = format!("{SECRETS}:{PASSWORD_KEY}}}");
    if node.settings.is_broker() && !node.settings.text().contains(&reference) {
        return Err(InitError::damaged(
            &folder.join(node.folder.join(SETTINGS)),
            format!(
                "no setting refers to {PASSWORD_KEY} in {SECRETS}, so a new one would have no effect: change the password where you have defined it"
            ),
        ));
    }
    let path = node.folder.join(SECRETS);
    let secrets = folder.parse(&path, |text| {
        NodeSettings::parse(text.to_owned())?.with(PASSWORD_KEY, password)
    })?;
    Ok(NewFile::secret(path, secrets.text()))
}

fn steps(folder: &Path) -> String {
    format!(
        "\
The nodes' files have a new password for {ADMIN}. {profile} still has the old one.

1. For each node, copy {source} to /etc/strandline on that machine, and keep its owner.
   The node loads it within 10 seconds, needs no restart, and closes the connections of the old password.
   From then on, {next} logs in there.
2. Change the profile:
    strandline init rotate {folder} --finish",
        profile = folder.join(ADMIN_PROFILE).display(),
        source = folder.join(NODES).join("HOST").join(SECRETS).display(),
        next = folder.join(NEXT_PROFILE).display(),
        folder = folder.display(),
    )
}

fn report(text: String, warnings: Vec<String>) -> Report {
    Report {
        text,
        warnings,
        new_hosts: Vec::new(),
    }
}

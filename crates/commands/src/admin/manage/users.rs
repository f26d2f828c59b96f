//! The `strandline users` command. A password is never an argument, and is salted before it is sent.

use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde_json::json;
use strandline_client::users::{self, DEFAULT_MECHANISM, Hashing};
use strandline_client::{Error, Router};
use strandline_metadata::{METADATA_VERSION, OVERLAP_LEVEL};
use strandline_node::text::units;
use strandline_node::user_messages::ChangeOptions;
use strandline_types::ScramMechanism;

use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::manage::broker_setting;
use crate::admin::manage::listing::{Listing, sorted};
use crate::admin::options::ConnectOptions;
use crate::admin::user_text::{note, read_value};
use crate::exit::Output;
use crate::table::time;

/// The field with the end of an overlap. It is absent if none is running.
const OVERLAP_END: &str = "old_password_until";

/// The arguments of `strandline users`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline users list
  strandline users set alice --password-file alice.txt
  printenv PASSWORD | strandline users set alice
  strandline users set alice --password-file new.txt --overlap 1d
  strandline users delete alice --dry-run")]
pub struct UsersOptions {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    connect: ConnectOptions,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Lists the users, their mechanisms, and the ends of their overlaps.
    List,
    /// Creates a user, or changes the password for all of its mechanisms. The connections of the old password close.
    #[command(alias = "create")]
    Set(Set),
    /// Deletes a user's credentials, and closes its connections. The user's ACLs stay.
    Delete {
        /// The user's name.
        user: String,
        /// Deletes only the credential of SCRAM-SHA-256 or SCRAM-SHA-512.
        #[arg(long, value_parser = mechanism)]
        mechanism: Option<ScramMechanism>,
        /// Changes nothing. Shows what would be deleted.
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, Args)]
struct Set {
    /// The user's name.
    user: String,
    /// A file with the password on one line. The default is a pipe on standard input.
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Sets only SCRAM-SHA-256 or SCRAM-SHA-512. The default is SCRAM-SHA-512, and SCRAM-SHA-256 if the user has it.
    #[arg(long, value_parser = mechanism)]
    mechanism: Option<ScramMechanism>,
    /// The rounds of the password's hash. The default is those of the old password, or 4096.
    #[arg(long, value_parser = clap::value_parser!(i32).range(4096..=16384))]
    iterations: Option<i32>,
    /// Keeps the old password valid for this time, such as 1d. With the current password, it can only shorten an overlap, and 0s ends it.
    #[arg(long = "overlap", value_name = "DURATION", value_parser = overlap_ms, conflicts_with = "iterations")]
    overlap_ms: Option<u64>,
}

pub(crate) fn users(options: &UsersOptions) -> Result<Output, AdminError> {
    let is_change = !matches!(options.action, Action::List);
    with_change(&options.connect, is_change, async |router| {
        let listing = match &options.action {
            Action::List => list(router).await,
            Action::Set(options) => set(router, options).await,
            Action::Delete {
                user,
                mechanism,
                dry_run,
            } => delete(router, user, *mechanism, *dry_run).await,
        };
        listing?.output(&options.connect)
    })
}

async fn list(router: &Router) -> Result<Listing, AdminError> {
    let mut columns = vec!["user", "mechanism", "iterations"];
    let mut rows = Vec::new();
    for (user, all) in router.retry(async || users::describe(router).await).await? {
        for hashing in all {
            let mechanism = hashing.mechanism.name();
            let mut row =
                json!({"user": user, "mechanism": mechanism, "iterations": hashing.iterations});
            if let Some(end_ms) = hashing.details.and_then(|details| details.overlap_end_ms) {
                row[OVERLAP_END] = time(Some(end_ms)).into();
            }
            rows.push(row);
        }
    }
    if rows.iter().any(|row| row.get(OVERLAP_END).is_some()) {
        columns.push(OVERLAP_END);
    }
    Ok(Listing::of_rows(sorted(rows, &columns), &columns))
}

async fn set(router: &Router, options: &Set) -> Result<Listing, AdminError> {
    let user = &options.user;
    let password = read_password(options.password_file.as_deref())?;
    let existing = existing_credentials(router, options).await?;
    let is_new_super_user = existing.is_empty() && is_super_user(router, user).await;
    let mut all = users::to_set(&existing, options.mechanism);
    // The command may have to log in again between the requests.
    all.sort_by_key(|hashing| is_own_login(router, user, hashing.mechanism));
    let change = ChangeOptions {
        overlap_ms: options.overlap_ms,
    };
    let mut overlap_end_ms = None;
    for each in &all {
        let hashing = Hashing {
            iterations: options.iterations.unwrap_or(each.iterations),
            ..each.clone()
        };
        let request = users::upsertion(user, &password, &hashing, change);
        let outcome = router
            .change(async || users::alter(router, &request).await)
            .await?;
        overlap_end_ms = overlap_end_ms.max(outcome.overlap_end_ms);
        if all.len() > 1 {
            note(&format!("{} has the new password", each.mechanism.name()));
        }
    }
    if is_new_super_user {
        note(&format!(
            "User:{user} is in super.users, so this login may do everything, whatever the ACLs say: give an application another name, and undo this with 'strandline users delete'"
        ));
    }
    for kept in existing.iter().filter(|hashing| !all.contains(hashing)) {
        note(&format!("{} keeps its old password", kept.mechanism.name()));
    }
    let mechanism = options.mechanism.unwrap_or(DEFAULT_MECHANISM).name();
    let mut result = json!({"user": user, "mechanism": mechanism});
    let mut line = format!("set the {mechanism} password of user {user}");
    if overlap_end_ms.is_some() {
        let end = time(overlap_end_ms);
        line +=
            &format!("; the old one works until {end}, or until you repeat this with --overlap 0s");
        result[OVERLAP_END] = end.into();
    }
    Ok(Listing::new(result).line(&line))
}

/// Returns the credentials of the user of `users set`, and checks that they allow its options.
async fn existing_credentials(router: &Router, options: &Set) -> Result<Vec<Hashing>, AdminError> {
    let user = &options.user;
    let has_overlap = options.overlap_ms.is_some_and(|ms| ms > 0);
    let existing = match credentials(router, user).await {
        // The change itself needs no DESCRIBE, but an overlap needs the salt.
        Err(_) if options.mechanism.is_some() && !has_overlap => {
            note(&format!(
                "cannot list the users, so this creates user {user} if it does not exist"
            ));
            Vec::new()
        }
        Ok(found) if found.is_empty() => {
            note(&format!("user {user} does not exist, so this creates it"));
            found
        }
        found => found?,
    };
    let may_overlap =
        |hashing: &Hashing| hashing.details.as_ref().is_some_and(|own| own.may_overlap);
    if has_overlap && !existing.iter().all(may_overlap) {
        return Err(AdminError::Refused(format!(
            "--overlap needs level {OVERLAP_LEVEL} of the feature {METADATA_VERSION}: upgrade all nodes, then raise the level with 'strandline features upgrade'"
        )));
    }
    Ok(existing)
}

async fn delete(
    router: &Router,
    user: &str,
    chosen: Option<ScramMechanism>,
    is_dry_run: bool,
) -> Result<Listing, AdminError> {
    let mechanisms = credentials(router, user)
        .await?
        .into_iter()
        .map(|hashing| hashing.mechanism);
    let mechanisms = Vec::from_iter(
        mechanisms.filter(|mechanism| chosen.is_none_or(|chosen| chosen == *mechanism)),
    );
    if mechanisms
        .iter()
        .any(|mechanism| is_own_login(router, user, *mechanism))
    {
        return Err(AdminError::Refused(format!(
            "this command logs in as {user}, and would lock you out: use another administrator's login"
        )));
    }
    let mut names = Vec::new();
    let mut plain_listener = None;
    for mechanism in mechanisms {
        names.push(mechanism.name());
        let request = users::deletion(user, mechanism);
        if !is_dry_run {
            let outcome = router
                .change(async || users::alter(router, &request).await)
                .await?;
            plain_listener = outcome.plain_listener;
        }
    }
    if let Some(listener) = plain_listener {
        note(&format!(
            "{user} can still log in with PLAIN, because the sasl.jaas.config of listener {listener} defines the same name"
        ));
    }
    if names.is_empty() {
        let kind = chosen.map_or("SCRAM", ScramMechanism::name);
        return Err(AdminError::Refused(format!(
            "user {user} has no {kind} credential"
        )));
    }
    note(
        "the deletion of a password cannot be undone; 'strandline users set' gives the user a new one, and the ACLs stay",
    );
    let done = format!("deleted user {user} for {}", names.join(" and "));
    Ok(Listing::new(json!({"user": user, "mechanisms": names})).outcome(is_dry_run, &done))
}

async fn credentials(router: &Router, user: &str) -> Result<Vec<Hashing>, Error> {
    let mut all = router.retry(async || users::describe(router).await).await?;
    Ok(all.remove(user).unwrap_or_default())
}

async fn is_super_user(router: &Router, user: &str) -> bool {
    let principal = format!("User:{user}");
    let super_users = broker_setting::read(router, "super.users").await;
    super_users.is_some_and(|list| list.split(';').any(|entry| entry.trim() == principal))
}

fn is_own_login(router: &Router, user: &str, mechanism: ScramMechanism) -> bool {
    let login = router
        .transport
        .login
        .as_ref()
        .and_then(|login| login.password());
    login.is_some_and(|login| login.user() == user && login.mechanism() == mechanism.name())
}

fn read_password(file: Option<&Path>) -> Result<String, AdminError> {
    if file.is_none() && io::stdin().is_terminal() {
        return Err(AdminError::usage(
            "pass the password with --password-file or through a pipe".to_owned(),
        ));
    }
    let password = read_value(file.unwrap_or(Path::new("-")))?;
    if password.is_empty() || password.contains('\n') {
        return Err(AdminError::usage(
            "the password must be one line that is not empty".to_owned(),
        ));
    }
    if password.trim() != password {
        note("the password starts or ends with a blank, which is a part of it");
    }
    Ok(password)
}

fn overlap_ms(text: &str) -> Result<u64, String> {
    units::duration_ms(text).map(i64::unsigned_abs)
}

fn mechanism(text: &str) -> Result<ScramMechanism, &'static str> {
    let found = ScramMechanism::ALL
        .into_iter()
        .find(|mechanism| mechanism.name().eq_ignore_ascii_case(text));
    found.ok_or("must be SCRAM-SHA-256 or SCRAM-SHA-512")
}

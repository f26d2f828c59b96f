//! The `strandline users` command. A password is never an argument, and is salted before it is sent.

use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde_json::json;
use strandline_calls::users::ChangeOptions;
use strandline_client::Router;
use strandline_client::users::{self, Hashing, Users};
use strandline_config::units;
use strandline_metadata::OVERLAP_LEVEL;
use strandline_types::{METADATA_VERSION, ScramMechanism};

use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::manage::listing::{Listing, sorted};
use crate::admin::options::ConnectOptions;
use crate::admin::user_text::{note, note_all, read_value};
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
    /// Sets only SCRAM-SHA-256 or SCRAM-SHA-512. The default is the strongest that is enabled, and any that the user has.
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
    let known = known_users(router, options).await?;
    let plan = known.plan(user, options.mechanism)?;
    let mut super_user_note = None;
    if known.of(user).is_empty() {
        super_user_note = users::super_user_note(router, &format!("User:{user}")).await;
    }
    let mut all = plan.changed;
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
    if let Some(line) = super_user_note {
        note(&format!(
            "{line}: give an application another name, and undo this with 'strandline users delete'"
        ));
    }
    note_all(plan.notes);
    let mechanism = plan.mechanism.name();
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

/// Reads the users, and checks that the credentials of the one in `users set` allow its options.
async fn known_users(router: &Router, options: &Set) -> Result<Users, AdminError> {
    let user = &options.user;
    let has_overlap = options.overlap_ms.is_some_and(|ms| ms > 0);
    let known = match router.retry(async || users::read(router).await).await {
        // The change itself needs no DESCRIBE, but an overlap needs the salt.
        Err(_) if options.mechanism.is_some() && !has_overlap => {
            note(&format!(
                "cannot list the users, so this creates user {user} if it does not exist"
            ));
            return Ok(Users::default());
        }
        known => known?,
    };
    let existing = known.of(user);
    if existing.is_empty() {
        note(&format!("user {user} does not exist, so this creates it"));
    }
    let may_overlap =
        |hashing: &Hashing| hashing.details.as_ref().is_some_and(|own| own.may_overlap);
    if has_overlap && !existing.iter().all(may_overlap) {
        return Err(AdminError::Refused(format!(
            "--overlap needs level {OVERLAP_LEVEL} of the feature {METADATA_VERSION}: upgrade all nodes, then raise the level with 'strandline features upgrade'"
        )));
    }
    Ok(known)
}

async fn delete(
    router: &Router,
    user: &str,
    chosen: Option<ScramMechanism>,
    is_dry_run: bool,
) -> Result<Listing, AdminError> {
    let known = router.retry(async || users::read(router).await).await?;
    let mechanisms = known.of(user).iter().map(|hashing| hashing.mechanism);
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
    let mut remaining_login = None;
    for mechanism in mechanisms {
        names.push(mechanism.name());
        let request = users::deletion(user, mechanism);
        if !is_dry_run {
            let outcome = router
                .change(async || users::alter(router, &request).await)
                .await?;
            remaining_login = users::remaining_login(user, &outcome);
        }
    }
    note_all(remaining_login);
    if names.is_empty() {
        let kind = chosen.map_or("SCRAM", ScramMechanism::name);
        return Err(AdminError::Refused(format!(
            "user {user} has no {kind} credential"
        )));
    }
    note(users::DELETION);
    let done = format!("deleted user {user} for {}", names.join(" and "));
    Ok(Listing::new(json!({"user": user, "mechanisms": names})).outcome(is_dry_run, &done))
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
    let doubt = users::check_password(&password);
    note_all(doubt.map_err(|why| AdminError::usage(why.to_owned()))?);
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

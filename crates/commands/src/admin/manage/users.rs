//! The `strandline users` command. A password is never an argument, and is salted before it is sent.

use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde_json::json;
use strandline_client::{Client, Error, Router, To, check, only, string};
use strandline_security::salt_password;
use strandline_types::ScramMechanism;
use strandline_wire::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use strandline_wire::messages::describe_user_scram_credentials_response::DescribeUserScramCredentialsResult;
use strandline_wire::messages::{
    AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest,
};

use crate::admin::connect::with_router;
use crate::admin::error::AdminError;
use crate::admin::manage::listing::{Listing, sorted};
use crate::admin::options::ConnectOptions;
use crate::exit::Output;

/// The arguments of `strandline users`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline users set alice --password-file alice.txt
  printenv PASSWORD | strandline users set alice
  strandline users delete alice --dry-run")]
pub struct UsersOptions {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    connect: ConnectOptions,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Lists the users and their mechanisms.
    List,
    /// Creates a user, or changes the password for one mechanism.
    #[command(alias = "create")]
    Set(Set),
    /// Deletes a user's credentials. The user's ACLs stay.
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
    /// SCRAM-SHA-256 or SCRAM-SHA-512.
    #[arg(long, value_parser = mechanism, default_value = "SCRAM-SHA-512")]
    mechanism: ScramMechanism,
    /// The rounds of the password's hash.
    #[arg(long, value_parser = clap::value_parser!(i32).range(4096..=16384), default_value_t = 4096)]
    iterations: i32,
}

pub(crate) fn users(options: &UsersOptions) -> Result<Output, AdminError> {
    with_router(&options.connect, async |router| {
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
    let mut rows = Vec::new();
    for user in describe(router).await? {
        rows.extend(user.credential_infos.iter().map(|it| {
            let mechanism = ScramMechanism::from_id(it.mechanism).map(ScramMechanism::name);
            json!({"user": &*user.user, "mechanism": mechanism, "iterations": it.iterations})
        }));
    }
    let columns = ["user", "mechanism", "iterations"];
    Ok(Listing::of_rows(sorted(rows, &columns), &columns))
}

async fn set(router: &Router, options: &Set) -> Result<Listing, AdminError> {
    let Set {
        user,
        mechanism,
        iterations,
        ..
    } = options;
    let password = read_password(options.password_file.as_deref()).map_err(AdminError::usage)?;
    let salt: [u8; 32] = strandline_env::random();
    let credential = ScramCredentialUpsertion::default()
        .with_name(string(user))
        .with_mechanism(mechanism.id())
        .with_iterations(*iterations)
        .with_salt(salt.to_vec().into())
        .with_salted_password(salt_password(*mechanism, &password, &salt, *iterations).into());
    let request = AlterUserScramCredentialsRequest::default().with_upsertions(vec![credential]);
    alter(router, user, &request).await?;
    let listing = Listing::new(json!({"user": user, "mechanism": mechanism.name()}));
    Ok(listing.line(&format!(
        "set the {} password of user {user}",
        mechanism.name()
    )))
}

async fn delete(
    router: &Router,
    user: &str,
    chosen: Option<ScramMechanism>,
    is_dry_run: bool,
) -> Result<Listing, AdminError> {
    let found = describe(router)
        .await?
        .into_iter()
        .filter(|it| &*it.user == user);
    let mechanisms = found
        .flat_map(|it| it.credential_infos)
        .filter_map(|it| ScramMechanism::from_id(it.mechanism));
    let mechanisms =
        Vec::from_iter(mechanisms.filter(|it| chosen.is_none_or(|chosen| chosen == *it)));
    let login = router
        .transport
        .login
        .as_ref()
        .and_then(|it| it.password())
        .filter(|it| it.user() == user);
    if login.is_some_and(|own| mechanisms.iter().any(|it| it.name() == own.mechanism())) {
        return Err(AdminError::Refused(format!(
            "this command logs in as {user}, and would lock you out: use another administrator's login"
        )));
    }
    let mut names = Vec::new();
    for mechanism in mechanisms {
        names.push(mechanism.name());
        // A request may name a user only once.
        let deletion = ScramCredentialDeletion::default()
            .with_name(string(user))
            .with_mechanism(mechanism.id());
        let request = AlterUserScramCredentialsRequest::default().with_deletions(vec![deletion]);
        if !is_dry_run {
            alter(router, user, &request).await?;
        }
    }
    if names.is_empty() {
        let kind = chosen.map_or("SCRAM", ScramMechanism::name);
        return Err(AdminError::Refused(format!(
            "user {user} has no {kind} credential"
        )));
    }
    let done = format!("deleted user {user} for {}", names.join(" and "));
    Ok(Listing::new(json!({"user": user, "mechanisms": names})).outcome(is_dry_run, &done))
}

async fn describe(router: &Router) -> Result<Vec<DescribeUserScramCredentialsResult>, Error> {
    let request = DescribeUserScramCredentialsRequest::default().with_users(None);
    let step = async || {
        let it = router.send(To::Controller, &request).await?;
        check("the users", it.error_code, it.error_message.as_deref())?;
        Ok(it.results)
    };
    router.retry(step).await
}

async fn alter(
    router: &Router,
    user: &str,
    request: &AlterUserScramCredentialsRequest,
) -> Result<(), Error> {
    let step = async || {
        let it = only(router.send(To::Controller, request).await?.results)?;
        check(
            &format!("user {user}"),
            it.error_code,
            it.error_message.as_deref(),
        )
    };
    router.change(step).await
}

fn read_password(file: Option<&Path>) -> Result<String, String> {
    let text = match file {
        Some(path) => std::fs::read_to_string(path)
            .map_err(|error| format!("cannot read {}: {error}", path.display())),
        None if io::stdin().is_terminal() => {
            Err("pass the password with --password-file or through a pipe".to_owned())
        }
        None => io::read_to_string(io::stdin())
            .map_err(|error| format!("cannot read the password: {error}")),
    }?;
    let password = text.trim_end_matches(['\r', '\n']);
    if password.is_empty() || password.contains('\n') {
        return Err("the password must be one line that is not empty".to_owned());
    }
    Ok(password.to_owned())
}

fn mechanism(text: &str) -> Result<ScramMechanism, &'static str> {
    let found = ScramMechanism::ALL
        .into_iter()
        .find(|it| it.name().eq_ignore_ascii_case(text));
    found.ok_or("must be SCRAM-SHA-256 or SCRAM-SHA-512")
}

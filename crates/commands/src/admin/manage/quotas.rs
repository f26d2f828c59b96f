//! The `strandline quotas` command.

use clap::{Args, Subcommand};
use serde_json::json;
use strandline_client::Router;
use strandline_client::new_names::{self, Name};
use strandline_client::quotas::{self, CLIENT_ID, Entity, IP, USER};
use strandline_config::setting_text;

use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::manage::listing::Listing;
use crate::admin::options::ConnectOptions;
use crate::admin::undo::entries;
use crate::admin::user_text::{note, note_all, note_units};
use crate::exit::Output;

const KEYS: [&str; 5] = [
    "producer_byte_rate",
    "consumer_byte_rate",
    "request_percentage",
    "controller_mutation_rate",
    "connection_creation_rate",
];

/// The arguments of `strandline quotas`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline quotas set --default-user producer_byte_rate=10MiB consumer_byte_rate=20MiB
  strandline quotas set --user billing --client-id reports request_percentage=25
  strandline quotas list --user billing
  strandline quotas unset --default-user producer_byte_rate")]
pub struct QuotasOptions {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    connect: ConnectOptions,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Lists all quotas, or those that name this user, client id or address.
    #[command(alias = "describe")]
    List(Owner),
    /// Changes some quotas, and keeps the others. Each applies per second and per broker.
    Set {
        #[command(flatten)]
        change: Change,
        /// producer_byte_rate or consumer_byte_rate with a size such as 10MB, request_percentage, controller_mutation_rate, or an address's connection_creation_rate.
        #[arg(value_name = "KEY=VALUE", value_parser = quota, required = true)]
        values: Vec<(String, f64)>,
    },
    /// Removes quotas.
    #[command(alias = "delete")]
    Unset {
        #[command(flatten)]
        change: Change,
        /// The keys to remove.
        #[arg(required = true, value_parser = known_key)]
        keys: Vec<String>,
    },
}

#[derive(Debug, Args)]
struct Change {
    #[command(flatten)]
    owner: Owner,
    /// Changes nothing. The cluster only validates the request.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Args)]
struct Owner {
    /// A user's name, without User: before it.
    #[arg(long)]
    user: Option<String>,
    /// Each user without a quota of its own.
    #[arg(long, conflicts_with = "user")]
    default_user: bool,
    /// A client id.
    #[arg(long, alias = "client", value_name = "ID")]
    client_id: Option<String>,
    /// Each client id without a quota of its own.
    #[arg(long, conflicts_with = "client_id")]
    default_client_id: bool,
    /// An IP address.
    #[arg(long)]
    ip: Option<String>,
    /// Each address without a quota of its own.
    #[arg(long, conflicts_with = "ip")]
    default_ip: bool,
}

pub(crate) fn quotas(options: &QuotasOptions) -> Result<Output, AdminError> {
    with_change(
        &options.connect,
        !matches!(options.action, Action::List(_)),
        async |router| {
            let listing = match &options.action {
                Action::List(owner) => list(router, &owner.entity()).await,
                Action::Set { change, values } => {
                    note_units(&Vec::from_iter(
                        values
                            .iter()
                            .map(|quota| (quota.0.clone(), quota.1.to_string())),
                    ));
                    alter(
                        router,
                        &options.connect,
                        change,
                        values
                            .iter()
                            .map(|quota| (quota.0.clone(), Some(quota.1)))
                            .collect(),
                    )
                    .await
                }
                Action::Unset { change, keys } => {
                    alter(
                        router,
                        &options.connect,
                        change,
                        keys.iter().map(|key| (key.clone(), None)).collect(),
                    )
                    .await
                }
            };
            listing?.output(&options.connect)
        },
    )
}

impl Owner {
    fn entity(&self) -> Entity {
        let parts = [
            (USER, &self.user, self.default_user),
            (CLIENT_ID, &self.client_id, self.default_client_id),
            (IP, &self.ip, self.default_ip),
        ];
        Entity(
            parts
                .into_iter()
                .filter(|part| part.1.is_some() || part.2)
                .map(|part| (part.0.to_owned(), part.1.clone()))
                .collect(),
        )
    }
}

async fn list(router: &Router, filter: &Entity) -> Result<Listing, AdminError> {
    let mut rows = Vec::new();
    for (entity, values) in router
        .retry(async || quotas::describe(router).await)
        .await?
    {
        if filter
            .0
            .iter()
            .all(|(kind, name)| entity.0.get(kind) == Some(name))
        {
            rows.extend(values.iter().map(|(key, &value)| {
                let value = if value as i64 as f64 == value {
                    json!(value as i64)
                } else {
                    json!(value)
                };
                json!({"owner": entity.to_string(), "entity": entity.0, "key": key, "value": value})
            }));
        }
    }
    Ok(Listing::of_rows(rows, &["owner", "key", "value"]))
}

async fn alter(
    router: &Router,
    connect: &ConnectOptions,
    change: &Change,
    values: Vec<(String, Option<f64>)>,
) -> Result<Listing, AdminError> {
    let entity = change.owner.entity();
    if entity.0.is_empty() {
        return Err(AdminError::usage("name the owner with --user, --client-id or --ip, or with a flag such as --default-user".to_owned()));
    }
    for name in entity
        .0
        .values()
        .flatten()
        .filter(|name| name.starts_with("User:") || name.contains('*'))
    {
        note(&format!(
            "{name} may match nothing: a quota has an exact name, without a type or a wildcard"
        ));
    }
    // The user may lack DESCRIBE_CONFIGS, which the change does not need.
    let all = quotas::describe(router).await.ok();
    let own = all.map(|mut all| all.remove(&entity).unwrap_or_default());
    let removed = Vec::from_iter(values.iter().filter(|quota| quota.1.is_none()));
    if let Some(own) = &own {
        for (key, _) in removed.iter().filter(|quota| !own.contains_key(&quota.0)) {
            note(&format!("{entity} has no quota {key}"));
        }
        if own.is_empty() && removed.is_empty() {
            note(&format!("{entity} has no quota yet, so this creates one"));
            if let Some(user) = &change.owner.user {
                note_all(new_names::unknown(router, Name::User(user), "the quota").await);
            }
        }
    }
    router
        .retry(async || quotas::alter(router, &entity, &values, change.dry_run).await)
        .await?;
    for (key, _) in removed.iter().filter(|_| !change.dry_run) {
        match own.as_ref().map(|own| own.get(key)) {
            Some(Some(old)) => entries::note_quota(connect, &entity, key, &old.to_string()),
            Some(None) => {}
            None => note(&format!(
                "to undo this, set {key} again; this command cannot read its old value"
            )),
        }
    }
    let keys = Vec::from_iter(values.iter().map(|quota| quota.0.as_str()));
    let done = format!("changed {} of {entity}", keys.join(", "));
    Ok(Listing::new(json!({"entity": entity.0, "changed": keys})).outcome(change.dry_run, &done))
}

fn quota(text: &str) -> Result<(String, f64), String> {
    let (key, value) = setting_text::split(text)?;
    let key = known_key(&key)?;
    let value = quotas::parse_value(&key, &value)?;
    Ok((key, value))
}

fn known_key(text: &str) -> Result<String, String> {
    KEYS.contains(&text)
        .then(|| text.to_owned())
        .ok_or_else(|| format!("the keys are {}", KEYS.join(", ")))
}

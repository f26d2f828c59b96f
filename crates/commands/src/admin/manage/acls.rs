//! The `strandline acls` command.

use std::collections::BTreeSet;

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use strandline_client::acls::{self, ANY, MATCH};
use strandline_client::{Router, string};
use strandline_types::{
    Acl, AclEntry, AclOperation, PatternType, Permission, Resource, ResourcePattern,
};
use strandline_wire::messages::DescribeAclsRequest;

use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::manage::first_acl;
use crate::admin::manage::listing::{Listing, sorted};
use crate::admin::new_names::{Name, note_unknown};
use crate::admin::options::ConnectOptions;
use crate::admin::undo::entries;
use crate::exit::{Output, print_error};
use crate::progress::count;

const COLUMNS: &[&str] = &[
    "principal",
    "resource",
    "name",
    "pattern",
    "permission",
    "operation",
    "host",
];

/// The arguments of `strandline acls`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline acls add --principal alice --topic orders --operation read,write
  strandline acls add --principal alice --group billing- --prefixed --operation read
  strandline acls list --topic orders
  strandline acls delete --principal alice --dry-run")]
pub struct AclsOptions {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    connect: ConnectOptions,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Lists the ACLs. For a resource, it includes the prefixes and wildcards that apply to it.
    List(Selection),
    /// Allows or denies operations. Needs a principal, a resource and an operation.
    #[command(alias = "create")]
    Add(Change),
    /// Deletes the matching ACLs that allow, or with --deny those that deny. Needs a principal or a resource.
    Delete(Change),
}

#[derive(Debug, Args)]
struct Change {
    #[command(flatten)]
    selection: Selection,
    /// Changes nothing. Shows the affected ACLs.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Args)]
struct Selection {
    /// A principal such as User:alice. A name without a type is a user.
    #[arg(long, value_parser = acls::parse_principal)]
    principal: Option<String>,
    /// A topic, or * for the wildcard.
    #[arg(long, group = "resource")]
    topic: Option<String>,
    /// A group, or * for the wildcard.
    #[arg(long, group = "resource")]
    group: Option<String>,
    /// A transactional id, or * for the wildcard.
    #[arg(long, group = "resource", value_name = "ID")]
    transactional_id: Option<String>,
    /// The cluster.
    #[arg(long, group = "resource", conflicts_with = "prefixed")]
    cluster: bool,
    /// Treats the resource's name as a prefix.
    #[arg(long, requires = "resource")]
    prefixed: bool,
    /// Operations such as read, write, describe-configs or all, separated by commas.
    #[arg(long, value_delimiter = ',', value_parser = acls::parse_operation)]
    operation: Vec<AclOperation>,
    /// The client's IP address. The default is every address.
    #[arg(long)]
    host: Option<String>,
    /// Selects ACLs that deny.
    #[arg(long)]
    deny: bool,
}

pub(crate) fn acls(options: &AclsOptions) -> Result<Output, AdminError> {
    let is_change = !matches!(options.action, Action::List(_));
    with_change(&options.connect, is_change, async |router| {
        let (acls, change, verb) = match &options.action {
            Action::List(selection) => {
                let acls = find(router, selection, MATCH, ANY).await?;
                return Listing::of_rows(rows(&acls), COLUMNS).output(&options.connect);
            }
            Action::Add(change) => (add(router, change).await?, change, "added"),
            Action::Delete(change) => (
                delete(router, &options.connect, change).await?,
                change,
                "deleted",
            ),
        };
        let done = format!("{verb} {}", count(acls.len() as u64, "ACL"));
        let listing = Listing::new(json!({"acls": rows(&acls)})).table("acls", COLUMNS);
        listing
            .outcome(change.dry_run, &done)
            .output(&options.connect)
    })
}

impl Selection {
    fn resource(&self) -> Option<Resource<'_>> {
        (self.topic.as_deref().map(Resource::topic))
            .or(self.group.as_deref().map(Resource::group))
            .or(self
                .transactional_id
                .as_deref()
                .map(Resource::transactional_id))
            .or(self.cluster.then_some(Resource::CLUSTER))
    }

    /// Returns the names that the cluster may know.
    fn names(&self) -> Vec<Name<'_>> {
        let is_exact = |name: &&str| *name != "*";
        let principal = self.principal.as_deref();
        let user = principal.and_then(|principal| principal.strip_prefix("User:"));
        let user = user.filter(is_exact).filter(|user| *user != "ANONYMOUS");
        let topic = self.topic.as_deref().filter(is_exact);
        let group = self.group.as_deref().filter(is_exact);
        let resource = match self.prefixed {
            true => topic
                .map(Name::TopicPrefix)
                .or(group.map(Name::GroupPrefix)),
            false => topic.map(Name::Topic).or(group.map(Name::Group)),
        };
        user.map(Name::User).into_iter().chain(resource).collect()
    }

    fn pattern_or(&self, default: i8) -> i8 {
        if self.prefixed {
            PatternType::Prefixed.id()
        } else {
            default
        }
    }

    fn permission_or(&self, default: i8) -> i8 {
        if self.deny {
            Permission::Deny.id()
        } else {
            default
        }
    }
}

/// `pattern` and `permission` apply unless the selection has its own.
async fn find(
    router: &Router,
    selection: &Selection,
    pattern: i8,
    permission: i8,
) -> Result<Vec<Acl>, AdminError> {
    let resource = selection.resource();
    let request = DescribeAclsRequest::default()
        .with_resource_type_filter(resource.map_or(ANY, |resource| resource.kind.id()))
        .with_resource_name_filter(resource.map(|resource| string(resource.name)))
        .with_pattern_type_filter(resource.map_or(ANY, |_| selection.pattern_or(pattern)))
        .with_principal_filter(selection.principal.as_deref().map(string))
        .with_host_filter(selection.host.as_deref().map(string))
        .with_operation(ANY)
        .with_permission_type(selection.permission_or(permission));
    let mut found = router
        .retry(async || acls::describe(router, &request).await)
        .await?;
    let wanted = &selection.operation;
    found.retain(|acl| wanted.is_empty() || wanted.contains(&acl.entry.operation));
    Ok(found)
}

async fn add(router: &Router, change: &Change) -> Result<Vec<Acl>, AdminError> {
    let selection = &change.selection;
    let (Some(principal), Some(resource), [_, ..]) = (
        &selection.principal,
        selection.resource(),
        &*selection.operation,
    ) else {
        return Err(AdminError::usage(
            "an ACL needs --principal, --operation and a resource such as --topic".to_owned(),
        ));
    };
    let all = Vec::from_iter(selection.operation.iter().map(|&operation| Acl {
        pattern: ResourcePattern {
            kind: resource.kind,
            pattern_type: if selection.prefixed {
                PatternType::Prefixed
            } else {
                PatternType::Literal
            },
            name: resource.name.to_owned(),
        },
        entry: AclEntry {
            principal: principal.clone(),
            host: selection.host.as_deref().unwrap_or("*").to_owned(),
            operation,
            permission: if selection.deny {
                Permission::Deny
            } else {
                Permission::Allow
            },
        },
    }));
    for why in BTreeSet::from_iter(all.iter().flat_map(acls::doubts)) {
        print_error(&format!("this ACL may match nothing, because {why}"));
    }
    for name in selection.names() {
        note_unknown(router, name, "the ACL").await;
    }
    first_acl::warn(router, &all).await;
    if !change.dry_run {
        router
            .retry(async || acls::create(router, &all).await)
            .await?;
    }
    Ok(all)
}

/// Deletes exactly the ACLs that a dry run shows.
async fn delete(
    router: &Router,
    connect: &ConnectOptions,
    change: &Change,
) -> Result<Vec<Acl>, AdminError> {
    let selection = &change.selection;
    if selection.principal.is_none() && selection.resource().is_none() {
        return Err(AdminError::usage(
            "select the ACLs with --principal or a resource such as --topic".to_owned(),
        ));
    }
    let found = find(
        router,
        selection,
        PatternType::Literal.id(),
        Permission::Allow.id(),
    )
    .await?;
    if found.is_empty() {
        return Err(AdminError::Refused(
            "no ACL matches; check --prefixed and --deny".to_owned(),
        ));
    }
    if !change.dry_run {
        router
            .retry(async || acls::delete(router, &found).await)
            .await?;
        found.iter().for_each(|acl| entries::note_acl(connect, acl));
    }
    Ok(found)
}

fn rows(acls: &[Acl]) -> Vec<Value> {
    let rows = acls.iter().map(|Acl { pattern, entry }| {
        json!({
            "principal": entry.principal, "name": pattern.name, "host": entry.host,
            "resource": pattern.kind, "pattern": pattern.pattern_type,
            "permission": entry.permission, "operation": entry.operation,
        })
    });
    sorted(rows.collect(), COLUMNS)
}

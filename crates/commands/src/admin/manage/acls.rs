//! The `strandline acls` command.

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use strandline_client::{Client, Router, To, check, string};
use strandline_types::{AclOperation, PatternType, Permission, Resource, ResourceType};
use strandline_wire::messages::create_acls_request::AclCreation;
use strandline_wire::messages::delete_acls_request::DeleteAclsFilter;
use strandline_wire::messages::{CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest};

use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::manage::listing::{Listing, sorted};
use crate::admin::options::ConnectOptions;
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
const SUBJECT: &str = "the ACLs";
/// Matches every value in a filter.
const ANY: i8 = 1;
/// Matches all patterns that apply to a name.
const MATCH: i8 = 2;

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
    #[arg(long, value_parser = principal)]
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
    #[arg(long, value_delimiter = ',', value_parser = operation)]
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
            Action::Delete(change) => (delete(router, change).await?, change, "deleted"),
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
) -> Result<Vec<AclCreation>, AdminError> {
    let resource = selection.resource();
    let request = DescribeAclsRequest::default()
        .with_resource_type_filter(resource.map_or(ANY, |it| it.kind.id()))
        .with_resource_name_filter(resource.map(|it| string(it.name)))
        .with_pattern_type_filter(resource.map_or(ANY, |_| selection.pattern_or(pattern)))
        .with_principal_filter(selection.principal.as_deref().map(string))
        .with_host_filter(selection.host.as_deref().map(string))
        .with_operation(ANY)
        .with_permission_type(selection.permission_or(permission));
    let step = async || {
        let it = router.send(To::Controller, &request).await?;
        check(SUBJECT, it.error_code, it.error_message.as_deref())?;
        Ok(it.resources)
    };
    let mut found = Vec::new();
    for resource in router.retry(step).await? {
        found.extend(resource.acls.into_iter().map(|it| {
            AclCreation::default()
                .with_resource_type(resource.resource_type)
                .with_resource_name(resource.resource_name.clone())
                .with_resource_pattern_type(resource.pattern_type)
                .with_principal(it.principal)
                .with_host(it.host)
                .with_operation(it.operation)
                .with_permission_type(it.permission_type)
        }));
    }
    let wanted = &selection.operation;
    found.retain(|acl| wanted.is_empty() || wanted.iter().any(|it| it.id() == acl.operation));
    Ok(found)
}

async fn add(router: &Router, change: &Change) -> Result<Vec<AclCreation>, AdminError> {
    let it = &change.selection;
    let (Some(principal), Some(resource), [_, ..]) = (&it.principal, it.resource(), &*it.operation)
    else {
        return Err(AdminError::usage(
            "an ACL needs --principal, --operation and a resource such as --topic".to_owned(),
        ));
    };
    let is_address = |it: &str| {
        it == "*"
            || it
                .split('/')
                .next()
                .is_some_and(|it| it.parse::<std::net::IpAddr>().is_ok())
    };
    for (is_doubtful, why) in [
        (
            resource.name.len() > 1 && resource.name.contains('*'),
            "a * within a name is no wildcard: use --prefixed",
        ),
        (
            !principal.starts_with("User:"),
            "a user's principal starts with User:",
        ),
        (
            !it.host.as_deref().is_none_or(is_address),
            "--host must be an IP address",
        ),
    ] {
        if is_doubtful {
            print_error(&format!("this ACL may match nothing, because {why}"));
        }
    }
    let acls = it.operation.iter().map(|operation| {
        AclCreation::default()
            .with_resource_type(resource.kind.id())
            .with_resource_name(string(resource.name))
            .with_resource_pattern_type(it.pattern_or(PatternType::Literal.id()))
            .with_principal(string(principal))
            .with_host(string(it.host.as_deref().unwrap_or("*")))
            .with_operation(operation.id())
            .with_permission_type(it.permission_or(Permission::Allow.id()))
    });
    let request = CreateAclsRequest::default().with_creations(acls.collect());
    let step = async || {
        let results = router.send(To::Controller, &request).await?.results;
        results
            .iter()
            .try_for_each(|it| check(SUBJECT, it.error_code, it.error_message.as_deref()))
    };
    if !change.dry_run {
        router.retry(step).await?;
    }
    Ok(request.creations)
}

/// Deletes exactly the ACLs that a dry run shows.
async fn delete(router: &Router, change: &Change) -> Result<Vec<AclCreation>, AdminError> {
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
    let filters = found.iter().cloned().map(|it| {
        DeleteAclsFilter::default()
            .with_resource_type_filter(it.resource_type)
            .with_resource_name_filter(Some(it.resource_name))
            .with_pattern_type_filter(it.resource_pattern_type)
            .with_principal_filter(Some(it.principal))
            .with_host_filter(Some(it.host))
            .with_operation(it.operation)
            .with_permission_type(it.permission_type)
    });
    let request = DeleteAclsRequest::default().with_filters(filters.collect());
    let step = async || {
        for result in router.send(To::Controller, &request).await?.filter_results {
            check(SUBJECT, result.error_code, result.error_message.as_deref())?;
            for it in result.matching_acls {
                check(SUBJECT, it.error_code, it.error_message.as_deref())?;
            }
        }
        Ok(())
    };
    if !change.dry_run {
        router.retry(step).await?;
    }
    Ok(found)
}

fn rows(acls: &[AclCreation]) -> Vec<Value> {
    let rows = acls.iter().map(|it| {
        json!({
            "principal": &*it.principal, "name": &*it.resource_name, "host": &*it.host,
            "resource": ResourceType::from_id(it.resource_type),
            "pattern": PatternType::from_id(it.resource_pattern_type),
            "permission": Permission::from_id(it.permission_type),
            "operation": AclOperation::from_id(it.operation),
        })
    });
    sorted(rows.collect(), COLUMNS)
}

fn principal(text: &str) -> Result<String, &'static str> {
    match text {
        "" => Err("must not be empty"),
        _ if text.contains(':') => Ok(text.to_owned()),
        _ => Ok(format!("User:{text}")),
    }
}

fn operation(text: &str) -> Result<AclOperation, String> {
    let all = || (0..i8::MAX).filter_map(AclOperation::from_id);
    let found = all().find(|it| {
        it.name()
            .eq_ignore_ascii_case(&text.replace(['-', '_'], ""))
    });
    found.ok_or_else(|| {
        format!(
            "must be one of {}",
            Vec::from_iter(all().map(AclOperation::name)).join(", ")
        )
    })
}

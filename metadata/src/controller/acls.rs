//! Controller logic for creating, finding and deleting ACLs. Rule: Q-46.

use std::collections::{BTreeSet, HashMap};

use serde::{Deserialize, Serialize};
use strandline_config::AddressRange;
use strandline_types::{
    Acl, AclEntry, AclOperation, PatternType, Permission, Resource, ResourceType,
};

use crate::controller::{Decision, MAX_RECORDS_PER_USER_OP, copied_acls};
use crate::error::RequestError;
use crate::image::{AclsImage, Image, WILDCARD, acl_of};
use crate::record::Record;

/// Maximum size of a resource name, a principal and a host, in bytes.
const MAX_BYTES: usize = 4096;
/// These take under a second, in which the controller decides nothing else.
const MAX_COMPARISONS: usize = 10_000_000;

/// How a filter's name selects patterns.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PatternFilter {
    /// Patterns of any type with this name.
    Any,
    /// Patterns that apply to a resource with this name.
    Match,
    /// Patterns of one type with this name.
    Only(PatternType),
}

/// Selects ACLs. A field that is `None` matches every ACL.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AclFilter {
    /// The resource type.
    pub kind: Option<ResourceType>,
    /// The name of the pattern or the resource.
    pub name: Option<String>,
    /// How `name` is compared.
    pub pattern: PatternFilter,
    /// The exact principal. `User:*` selects only ACLs with that text.
    pub principal: Option<String>,
    /// The exact host.
    pub host: Option<String>,
    /// The exact operation.
    pub operation: Option<AclOperation>,
    /// The permission.
    pub permission: Option<Permission>,
}

impl AclFilter {
    /// Returns the selected ACLs, sorted.
    pub fn select<'a>(&'a self, acls: &'a AclsImage) -> impl Iterator<Item = Acl> {
        let patterns = acls
            .iter()
            .filter(|pattern| self.matches_pattern(pattern.0, pattern.1));
        patterns.flat_map(move |(resource, pattern_type, entries)| {
            let entries = entries.iter().filter(|entry| self.matches_entry(entry));
            entries.map(move |entry| acl_of(resource, pattern_type, entry))
        })
    }

    fn matches_pattern(&self, stored: Resource<'_>, pattern_type: PatternType) -> bool {
        let matches_name = |name: &str| match (self.pattern, pattern_type) {
            (PatternFilter::Match, PatternType::Literal) => [name, WILDCARD].contains(&stored.name),
            (PatternFilter::Match, PatternType::Prefixed) => name.starts_with(stored.name),
            _ => name == stored.name,
        };
        self.kind.is_none_or(|kind| kind == stored.kind)
            && !matches!(self.pattern, PatternFilter::Only(only) if only != pattern_type)
            && self.name.as_deref().is_none_or(matches_name)
    }

    fn matches_entry(&self, entry: &AclEntry) -> bool {
        let is = |wanted: &Option<String>, value: &str| {
            wanted.as_ref().is_none_or(|wanted| wanted == value)
        };
        is(&self.principal, &entry.principal)
            && is(&self.host, &entry.host)
            && self
                .operation
                .is_none_or(|operation| operation == entry.operation)
            && self
                .permission
                .is_none_or(|permission| permission == entry.permission)
    }
}

/// Stores the valid ACLs, and returns one result per ACL. An existing ACL is not an error.
pub(crate) fn create(image: &Image, acls: &[Acl]) -> Decision<Vec<Result<(), RequestError>>> {
    check_count(acls.len())?;
    let results: Vec<_> = acls.iter().map(check).collect();
    let valid = acls
        .iter()
        .zip(&results)
        .filter(|checked| checked.1.is_ok());
    let taken = copied_acls::take_over(image, valid.clone().map(|checked| checked.0));
    let new = valid
        .map(|checked| checked.0)
        .filter(|acl| !image.acls().contains(acl));
    let new: BTreeSet<_> = new.collect();
    let records = new.into_iter().cloned().map(Record::AccessControlEntry);
    Ok((records.chain(taken).collect(), results))
}

/// Deletes the selected ACLs, and returns them per filter.
pub(crate) fn delete(image: &Image, filters: &[AclFilter]) -> Decision<Vec<Vec<Acl>>> {
    check_count(filters.len())?;
    let selected = select_each(filters, image.acls())?;
    let deleted: BTreeSet<_> = selected.iter().flatten().cloned().collect();
    let taken = copied_acls::take_over(image, deleted.iter());
    let records = deleted.into_iter().map(Record::RemoveAccessControlEntry);
    Ok((records.chain(taken).collect(), selected))
}

/// The exact texts that a filter asks for. `None` stands for any.
#[derive(PartialEq, Eq, Hash)]
struct FilterKey<'a> {
    name: Option<&'a str>,
    principal: Option<&'a str>,
}

/// Returns the ACLs of each filter. An ACL is compared only with the filters whose key fits it.
fn select_each(filters: &[AclFilter], acls: &AclsImage) -> Result<Vec<Vec<Acl>>, RequestError> {
    let mut by_key: HashMap<_, Vec<usize>> = HashMap::new();
    for (position, filter) in filters.iter().enumerate() {
        let name = (filter.name.as_deref()).filter(|_| filter.pattern != PatternFilter::Match);
        let principal = filter.principal.as_deref();
        by_key
            .entry(FilterKey { name, principal })
            .or_default()
            .push(position);
    }
    let mut selected = vec![Vec::new(); filters.len()];
    let mut count = 0;
    let mut comparisons = 0;
    for (resource, pattern_type, entries) in acls.iter() {
        for entry in entries {
            let keys = [None, Some(resource.name)].map(|name| {
                [None, Some(&*entry.principal)].map(|principal| FilterKey { name, principal })
            });
            let fitting = keys.as_flattened().iter().filter_map(|key| by_key.get(key));
            for &position in fitting.flatten() {
                let filter = &filters[position];
                comparisons += 1;
                if filter.matches_pattern(resource, pattern_type) && filter.matches_entry(entry) {
                    selected[position].push(acl_of(resource, pattern_type, entry));
                    count += 1;
                }
            }
            check_count(count)?;
            if comparisons > MAX_COMPARISONS {
                let text = "the filters take too long to compare with all ACLs: send fewer at once, or give each a principal or an exact name";
                return Err(RequestError::InvalidRequest(text.to_owned()));
            }
        }
    }
    Ok(selected)
}

fn check_count(count: usize) -> Result<(), RequestError> {
    if count <= MAX_RECORDS_PER_USER_OP {
        return Ok(());
    }
    let text = format!("a request may change at most {MAX_RECORDS_PER_USER_OP} ACLs");
    Err(RequestError::InvalidRequest(text))
}

pub(super) fn check(Acl { pattern, entry }: &Acl) -> Result<(), RequestError> {
    let texts = [&pattern.name, &entry.principal, &entry.host];
    let problem = if texts
        .iter()
        .any(|text| !(1..=MAX_BYTES).contains(&text.len()))
    {
        format!("the resource name, the principal and the host must have 1 to {MAX_BYTES} bytes")
    } else if pattern.kind == ResourceType::Cluster && pattern.name != Resource::CLUSTER.name {
        format!("the cluster's resource name is {}", Resource::CLUSTER.name)
    } else if !entry.principal.contains(':') {
        "a principal must have the form User:name".to_owned()
    } else if entry.host.contains('/') && AddressRange::parse(&entry.host).is_none() {
        "an address range must have the form 10.0.0.0/8 or 2001:db8::/32".to_owned()
    } else {
        return Ok(());
    };
    Err(RequestError::InvalidRequest(problem))
}

#[cfg(test)]
mod tests;

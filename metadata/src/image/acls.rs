//! The ACLs in a metadata image, indexed by resource. Rule: Q-41.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use strandline_types::{Acl, AclEntry, PatternType, Resource, ResourcePattern, ResourceType};

use crate::image::sorted_map::SortedMap;
use crate::record::Record;

/// The literal name that matches every resource of a type.
pub(crate) const WILDCARD: &str = "*";

/// The entries of each name. They are sorted and never empty.
type Names = SortedMap<String, Arc<Vec<AclEntry>>>;
type Tables = BTreeMap<(ResourceType, PatternType), Names>;

/// All ACLs of the cluster.
#[derive(Debug, Clone, Default)]
pub struct AclsImage(Arc<Tables>);

/// Identifies one state of the ACLs without keeping them in memory.
///
/// It is the address of the state, which the weak reference reserves. A counter would not work,
/// because it would restart when a snapshot is loaded.
#[derive(Debug, Default)]
pub(crate) struct AclGeneration(Weak<Tables>);

impl AclsImage {
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// Returns `true` if an ACL of any principal applies to the resource.
    pub fn covers(&self, resource: Resource<'_>) -> bool {
        let own = self.entries(resource.kind, PatternType::Literal, resource.name);
        own.is_some() || self.inherited(resource).next().is_some()
    }

    /// Returns every pattern with its entries, sorted.
    pub fn iter(&self) -> impl Iterator<Item = (Resource<'_>, PatternType, &[AclEntry])> {
        self.0.iter().flat_map(|(&(kind, pattern_type), names)| {
            let names = names.iter();
            names.map(move |(name, entries)| (Resource { kind, name }, pattern_type, &entries[..]))
        })
    }

    pub(crate) fn generation(&self) -> AclGeneration {
        AclGeneration(Arc::downgrade(&self.0))
    }

    #[inline]
    pub(crate) fn has_generation(&self, generation: &AclGeneration) -> bool {
        std::ptr::eq(Arc::as_ptr(&self.0), generation.0.as_ptr())
    }

    pub(crate) fn contains(&self, Acl { pattern, entry }: &Acl) -> bool {
        let entries = self.entries(pattern.kind, pattern.pattern_type, &pattern.name);
        entries.is_some_and(|entries| entries.binary_search(entry).is_ok())
    }

    /// Returns the entries of exactly this pattern.
    pub(crate) fn entries(
        &self,
        kind: ResourceType,
        pattern_type: PatternType,
        name: &str,
    ) -> Option<&[AclEntry]> {
        Some(self.0.get(&(kind, pattern_type))?.get(name)?.as_slice())
    }

    /// Returns the entries of the wildcard, and of each prefix of the resource's name.
    pub(crate) fn inherited<'a>(
        &'a self,
        Resource { kind, name }: Resource<'a>,
    ) -> impl Iterator<Item = &'a [AclEntry]> {
        let prefixes = self.0.get(&(kind, PatternType::Prefixed));
        let mut rest = name;
        // Every stored prefix of `rest` is also a prefix of its nearest lower key. So the search
        // takes one step per branching point, regardless of the length of the name.
        let matching = std::iter::from_fn(move || {
            while !rest.is_empty() {
                let (key, entries) = prefixes?.last_up_to(rest)?;
                let pairs = rest.chars().zip(key.chars());
                let shared = pairs.take_while(|(a, b)| a == b);
                let shared: usize = shared.map(|(c, _)| c.len_utf8()).sum();
                rest = &rest[..shared];
                if shared == key.len() {
                    rest = &rest[..rest.char_indices().next_back().map_or(0, |(at, _)| at)];
                    return Some(entries.as_slice());
                }
            }
            None
        });
        matching.chain(self.entries(kind, PatternType::Literal, WILDCARD))
    }

    pub(crate) fn add(&mut self, acl: &Acl) {
        self.change(&acl.pattern, |entries| {
            if let Err(at) = entries.binary_search(&acl.entry) {
                entries.insert(at, acl.entry.clone());
            }
        });
    }

    pub(crate) fn remove(&mut self, acl: &Acl) {
        self.change(&acl.pattern, |entries| {
            if let Ok(at) = entries.binary_search(&acl.entry) {
                entries.remove(at);
            }
        });
    }

    pub(crate) fn records(&self, each: &mut impl FnMut(Record)) {
        for (resource, pattern_type, entries) in self.iter() {
            for entry in entries {
                each(Record::AccessControlEntry(acl_of(
                    resource,
                    pattern_type,
                    entry,
                )));
            }
        }
    }

    fn change(&mut self, pattern: &ResourcePattern, change: impl FnOnce(&mut Vec<AclEntry>)) {
        // `make_mut` also moves the tables if only weak references remain.
        let tables = Arc::make_mut(&mut self.0);
        let names = tables.entry((pattern.kind, pattern.pattern_type));
        let names = names.or_default();
        let mut entries = names.remove(&pattern.name).unwrap_or_default();
        change(Arc::make_mut(&mut entries));
        if !entries.is_empty() {
            names.insert(pattern.name.clone(), entries);
        }
    }
}

/// Combines a pattern and one of its entries from [`AclsImage::iter`].
pub(crate) fn acl_of(resource: Resource<'_>, pattern_type: PatternType, entry: &AclEntry) -> Acl {
    let pattern = ResourcePattern {
        kind: resource.kind,
        pattern_type,
        name: resource.name.to_owned(),
    };
    let entry = entry.clone();
    Acl { pattern, entry }
}

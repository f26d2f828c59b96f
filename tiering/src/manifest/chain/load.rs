//! Finds and reads the newest manifest.

use std::collections::BTreeSet;
use std::sync::Arc;

use strandline_bucket::{Link, ObjectInfo};

use super::fork::{CheckedManifests, Fork, Listing};
use super::splice::was_passed;
use super::{Chain, Head};
use crate::error::{TieringError, retry_corrupt};
use crate::manifest::{Manifest, Superseded};

impl Chain {
    pub(super) async fn reload(&self, head: &mut Head) -> Result<(), TieringError> {
        self.load(head, false).await
    }

    /// Reads the newest manifest again, for a leader whose log starts after the chain's end.
    pub(crate) async fn refresh_for_gap(&self) -> Result<(), TieringError> {
        self.load(&mut *self.head.lock().await, true).await
    }

    async fn load(&self, head: &mut Head, lacks_records: bool) -> Result<(), TieringError> {
        let known = Some(Arc::clone(&head.manifest))
            .filter(|manifest| manifest.number > 0 && !head.is_hidden);
        for _ in 0..3 {
            let listing = self.keys.chain().list_from(&self.bucket, 0).await?;
            let Some(Link {
                number,
                object: listed,
            }) = listing.last()
            else {
                if self.put_back(known.as_deref(), None).await? {
                    continue;
                }
                self.publish_loaded(head, Arc::new(self.identity.empty()));
                return Ok(());
            };
            let manifest = match &known {
                // The head is never written twice, and memory may have its only intact copy.
                Some(known) if known.number == *number => Arc::clone(known),
                _ => match retry_corrupt(|| self.read(listed, *number)).await? {
                    Some(manifest) => Arc::new(manifest),
                    None => continue,
                },
            };
            let lost = known.as_deref().filter(|known| precedes(&manifest, known));
            if self.put_back(lost, Some(&manifest)).await? {
                continue;
            }
            let hidden = self.hidden_by(
                &manifest,
                known.as_deref(),
                &listing,
                &mut head.cleared,
                lacks_records,
            );
            let hidden = Box::pin(hidden).await?;
            if self.put_back(hidden.as_ref(), Some(&manifest)).await? {
                continue;
            }
            match hidden {
                Some(hidden) => self.publish_hidden(head, hidden),
                None => self.publish_loaded(head, manifest),
            }
            return Ok(());
        }
        Err(TieringError::Outpaced {
            key: self.keys.manifests(),
        })
    }

    /// Returns the state of a later leader that applies instead of the listed head.
    async fn hidden_by(
        &self,
        head: &Manifest,
        known: Option<&Manifest>,
        listing: &Listing,
        cleared: &mut CheckedManifests,
        lacks_records: bool,
    ) -> Result<Option<Manifest>, TieringError> {
        let epoch = self.leadership.epoch();
        let fork = Fork {
            bucket: &self.bucket,
            lists: &self.lists,
            keys: &self.keys,
            identity: &self.identity,
            keep_manifests: self.options.keep_manifests,
            lacks_records: lacks_records && epoch.is_some(),
            head,
        };
        match known {
            _ if epoch == Some(head.leader_epoch) => Ok(None),
            Some(known) if known.number == head.number => fork.search(listing, cleared).await,
            // A fork lasts only until the next commit, so a chain that moves needs no search.
            Some(known) if known.leader_epoch <= head.leader_epoch => Ok(None),
            Some(known)
                if epoch.is_some() && known.number < head.number && was_passed(head, known) =>
            {
                // The leader's disk may lack the records after the head.
                let joined = fork.resolve(known, true).await?;
                Ok(joined.or_else(|| Some(known.clone())))
            }
            _ => fork.search(listing, cleared).await,
        }
    }

    /// Lets readers use a manifest that no leader has stored above the head yet.
    fn publish_hidden(&self, head: &mut Head, mut manifest: Manifest) {
        // The head may still need these objects.
        manifest.pending_deletes.clear();
        self.publish_loaded(head, Arc::new(manifest));
        head.certain = false;
        head.is_hidden = true;
    }

    /// Lets a leader store `ours` as the successor of the listed head, or again under its own number.
    async fn put_back(
        &self,
        ours: Option<&Manifest>,
        listed: Option<&Manifest>,
    ) -> Result<bool, TieringError> {
        let Some((ours, epoch)) = ours
            .filter(|manifest| !manifest.deleted)
            .zip(self.leadership.epoch())
            .filter(|(ours, epoch)| self.check_not_fenced(ours, *epoch).is_ok())
        else {
            return Ok(false);
        };
        let mut next = Manifest::clone(ours);
        let at_ms = ours.created_ms;
        let late = listed.filter(|listed| listed.number > ours.number);
        let is_folded = ours.sealed.iter().any(|list| list.unwritten.is_some());
        if is_folded {
            self.seal_old_segments(&mut next, at_ms).await?;
        }
        // Other contents need another number.
        if is_folded || late.is_some() {
            let last = late.map_or(ours.number, |late| late.number);
            let between = late
                .iter()
                .flat_map(|late| &late.superseded)
                .map(|superseded| superseded.number)
                .filter(|number| *number > ours.number);
            let passed = BTreeSet::from_iter(between.chain([ours.number, last]));
            next.superseded.extend(
                passed
                    .into_iter()
                    .map(|number| Superseded { number, at_ms }),
            );
            next.number = last.saturating_add(1);
            next.writer_id = self.identity.writer_id;
            next.broker_id = self.identity.broker_id;
            next.leader_epoch = epoch;
        }
        let key = self.keys.manifest(next.number);
        self.bucket.put_new(&key, next.encode()).await?;
        tracing::warn!(
            key,
            "the newest manifest was missing or outdated: stored the right one again"
        );
        Ok(true)
    }

    /// Reads a listed manifest. Returns `None` if it may have been pruned since the listing.
    async fn read(
        &self,
        listed: &ObjectInfo,
        number: u64,
    ) -> Result<Option<Manifest>, TieringError> {
        let (bytes, found) = match self.bucket.get_with_info(&listed.key).await {
            Err(error) if error.is_not_found() => return Ok(None),
            response => response?,
        };
        // T-11: a deposed leader may have written the pruned number again.
        let is_same = found.e_tag.is_some() && found.e_tag == listed.e_tag;
        if !is_same && self.keys.chain().head_from(&self.bucket, 0).await? != Some(number) {
            return Ok(None);
        }
        let mut manifest = self.identity.decode(&listed.key, &bytes, number)?;
        self.fold(&mut manifest, bytes.len() as u64);
        Ok(Some(manifest))
    }
}

/// Returns `true` if the listed head is older than `ours`, which was therefore lost.
fn precedes(listed: &Manifest, ours: &Manifest) -> bool {
    !listed.deleted && listed.number < ours.number && listed.leader_epoch <= ours.leader_epoch
}

//! Finds a partition's unreferenced objects and schedules their deletion. Rules: T-6, T-13 (see the
//! crate's docs).
//!
//! **Consistency**: an unreferenced object may belong to a slow upload. So the sweep only adds its
//! name to the pending deletes in the chain. A later commit of that object fails.

use std::collections::HashSet;

use strandline_types::LeaderEpoch;

use super::RemotePartition;
use crate::error::TieringError;
use crate::key::SegmentName;
use crate::manifest::chain::Verdict;
use crate::manifest::{ManifestView, PendingDelete};

impl RemotePartition {
    /// Schedules the deletion of unreferenced objects, up to the limit of pending deletes.
    /// [`RemotePartition::expire`] deletes them after the grace period.
    pub async fn sweep(&self, epoch: LeaderEpoch, now_ms: i64) -> Result<(), TieringError> {
        let listed = self
            .shared
            .fetcher
            .bucket
            .list(self.keys.prefix(), None)
            .await?;
        let prefix = self.keys.absolute("");
        let due_ms = now_ms.saturating_add(self.shared.delete_grace_ms);
        loop {
            let view = self.view();
            let referenced = referenced_names(&view).await?;
            let mut is_view_current = true;
            self.commit(epoch, now_ms, |manifest| {
                is_view_current = manifest.number == view.manifest().number;
                let pending = &mut manifest.pending_deletes;
                let before = pending.len();
                let orphans = listed
                    .iter()
                    .filter_map(|object| object.key.strip_prefix(&prefix))
                    .filter(|name| may_sweep(name, epoch) && !referenced.contains(*name))
                    .take(self.shared.max_pending_deletes.saturating_sub(before));
                pending.extend(orphans.map(|name| PendingDelete {
                    relative: name.to_owned(),
                    due_ms,
                }));
                Ok(if is_view_current && pending.len() > before {
                    Verdict::Write
                } else {
                    Verdict::Keep
                })
            })
            .await?;
            if is_view_current {
                return Ok(());
            }
        }
    }
}

/// Returns `false` for manifests, unknown objects and the uploads of later leaders.
fn may_sweep(name: &str, epoch: LeaderEpoch) -> bool {
    name.starts_with("sealed/")
        || SegmentName::parse(name).is_some_and(|segment| segment.leader_epoch <= epoch)
}

/// Returns the names of the objects that are part of the log or already scheduled for deletion.
async fn referenced_names(view: &ManifestView) -> Result<HashSet<String>, TieringError> {
    let manifest = view.manifest();
    let pending = manifest.pending_deletes.iter();
    let mut names: HashSet<_> = pending.map(|object| object.relative.clone()).collect();
    names.extend(manifest.inline.iter().map(|entry| entry.name().relative()));
    for pointer in &manifest.sealed {
        names.insert(pointer.relative.clone());
        let segments = view.live_segments(pointer).await?;
        names.extend(segments.iter().map(|entry| entry.name().relative()));
    }
    Ok(names)
}

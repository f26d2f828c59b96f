//! Chooses between the two meanings of a node's settings.
//!
//! A node with metadata has the meaning that its directory records. An empty node assumes a new
//! cluster if its settings allow that. It switches if the voters or the bucket show another meaning,
//! which they do before it stores any metadata or records.

use std::fs;
use std::path::Path;

use strandline_config::{BrokerConfig, ConfigWarning, Loaded, Semantics};
use strandline_metadata::{
    SETTINGS_MARKER, clear_unused, has_no_metadata, has_settings_marker, has_unfinished_rebuild,
    set_settings_marker,
};
use strandline_types::DATA_FOLDER;

const OLD_CLUSTER: &str = "the cluster was created by 0.3.3 or older, so it ignores KAFKA_ variables and controller.quorum.bootstrap.servers";

/// The settings under one meaning.
#[derive(Debug)]
pub(super) struct Candidate {
    pub(super) loaded: Loaded,
    pub(super) errors: Vec<String>,
}

impl Candidate {
    fn dir(&self) -> &Path {
        &self.loaded.config.metadata_log_dir
    }
}

/// A node's settings under both meanings. Errors are lines for the user.
#[derive(Debug)]
pub struct Choice {
    /// It has no errors.
    current: Candidate,
    other: Candidate,
    is_assumed: bool,
    has_switched: bool,
}

impl Choice {
    pub(super) fn new(legacy: Candidate, kafka: Candidate) -> Result<Self, Vec<String>> {
        let stored = (
            stored_semantics(legacy.dir())?,
            stored_semantics(kafka.dir())?,
        );
        let (current, other) = match stored {
            (None, None) if legacy.errors.is_empty() && !kafka.errors.is_empty() => (legacy, kafka),
            (None, None) | (None | Some(Semantics::Kafka), Some(Semantics::Kafka)) => {
                (kafka, legacy)
            }
            (Some(Semantics::Legacy), None | Some(Semantics::Legacy)) => (legacy, kafka),
            (Some(_), Some(_)) => {
                return Err(vec![format!(
                    "both {} and {} hold metadata: move the one away that is not this node's",
                    legacy.dir().display(),
                    kafka.dir().display()
                )]);
            }
            (Some(_), None) => return Err(vec![misplaced(&legacy, &kafka)]),
            (None, Some(_)) => {
                return Err(vec![misplaced(&kafka, &legacy), OLD_CLUSTER.to_owned()]);
            }
        };
        if !current.errors.is_empty() {
            return Err(current.errors);
        }
        Ok(Self {
            current,
            other,
            is_assumed: stored == (None, None),
            has_switched: false,
        })
    }

    /// Returns the settings to use.
    pub fn loaded(&self) -> &Loaded {
        &self.current.loaded
    }

    /// Returns why this empty node cannot be a part of a new cluster.
    pub fn objections(&self) -> &[String] {
        match self.loaded().config.semantics {
            Semantics::Legacy if self.is_assumed => &self.other.errors,
            _ => &[],
        }
    }

    /// Fails if the node has objections, and cannot find an older cluster when it starts.
    pub fn for_start(self) -> Result<Self, Vec<String>> {
        let config = &self.loaded().config;
        if self.objections().is_empty()
            || has_other_voters(config)
            || config.strandline.instance_disks_enable
        {
            return Ok(self);
        }
        Err(self.other.errors)
    }

    /// Switches an empty node to the legacy meaning if `is_older` finds its cluster with those
    /// settings. Asks only if the meanings differ.
    pub fn legacy_if(
        self,
        is_older: impl FnOnce(&BrokerConfig) -> bool,
    ) -> Result<Self, Vec<String>> {
        let Loaded { config, warnings } = &self.other.loaded;
        let differs = warnings
            .iter()
            .any(|warning| matches!(warning, ConfigWarning::Legacy(_)));
        match self.is_assumed && differs && self.other.errors.is_empty() && is_older(config) {
            true => self.switch(),
            false => Ok(self),
        }
    }

    /// Changes to the other meaning, because the node's cluster has it. Removes the empty metadata
    /// directory of the attempt so far.
    pub fn switch(self) -> Result<Self, Vec<String>> {
        let dir = self.current.dir();
        let semantics = self.other.loaded.config.semantics;
        let has_metadata = stored_semantics(dir)?.is_some();
        if dir != self.other.dir() {
            if has_metadata {
                return Err(vec![misplaced(&self.current, &self.other)]);
            }
            remove_unused(dir);
        }
        let mut errors = self.other.errors.clone();
        if self.has_switched && errors.is_empty() {
            errors.push("the node cannot join its cluster with these settings: set controller.quorum.voters in the file, and keep metadata.log.dir apart from log.dirs".to_owned());
        }
        if !errors.is_empty() {
            if self.has_switched || semantics == Semantics::Legacy {
                errors.push(OLD_CLUSTER.to_owned());
            }
            return Err(errors);
        }
        if has_metadata {
            set_settings_marker(dir, semantics == Semantics::Kafka)
                .map_err(|error| vec![format!("cannot write to {}: {error}", dir.display())])?;
        }
        Ok(Self {
            current: self.other,
            other: self.current,
            is_assumed: false,
            has_switched: true,
        })
    }
}

/// Returns `true` if a directory has more than the files of a node that has only waited.
pub(super) fn has_data(dir: &Path) -> bool {
    let mut entries = fs::read_dir(dir).into_iter().flatten().flatten();
    entries.any(|entry| entry.file_name() != ".lock" && entry.file_name() != SETTINGS_MARKER)
}

fn has_other_voters(config: &BrokerConfig) -> bool {
    config
        .voters
        .iter()
        .any(|voter| voter.node_id.0 != config.settings.node_id)
}

fn stored_semantics(dir: &Path) -> Result<Option<Semantics>, Vec<String>> {
    // A broker that does not vote creates this folder when it joins, and stores its image later.
    let has_observed = dir.join("snapshots").is_dir() && !dir.join("log").is_dir();
    if !has_data(dir) || has_no_metadata(dir) && !has_observed || has_unfinished_rebuild(dir) {
        return Ok(None);
    }
    match has_settings_marker(dir) {
        Ok(true) => Ok(Some(Semantics::Kafka)),
        Ok(false) => Ok(Some(Semantics::Legacy)),
        Err(error) => Err(vec![format!("cannot read {}: {error}", dir.display())]),
    }
}

fn misplaced(found: &Candidate, expected: &Candidate) -> String {
    format!(
        "{} holds metadata, but these settings put the metadata into {}: move it there, or correct metadata.log.dir",
        found.dir().display(),
        expected.dir().display()
    )
}

/// Errors do not matter, because a directory without metadata decides nothing.
fn remove_unused(dir: &Path) {
    // A log directory has a `meta.properties` too.
    let is_attempt = dir.join(SETTINGS_MARKER).is_file() || dir.join("raft-id").is_file();
    if is_attempt && !dir.join("boot-id").is_file() {
        let _ = clear_unused(dir);
    }
    if let Some(folder) = dir.parent().filter(|parent| parent.ends_with(DATA_FOLDER)) {
        let _ = fs::remove_dir(dir).and_then(|()| fs::remove_dir(folder));
    }
}

#[cfg(test)]
mod tests;

//! The metadata that clients see. On a replay broker it differs from the node's own.

use std::sync::Arc;

use strandline_metadata::{Image, Metadata};
use strandline_replay::Replay;

#[derive(Debug, Clone)]
pub(crate) struct ClientMetadata {
    pub(crate) own: Metadata,
    /// The source of a replay broker.
    pub(crate) replay: Option<Arc<Replay>>,
}

impl ClientMetadata {
    pub(crate) fn new(own: &Metadata, replay: Option<Arc<Replay>>) -> Self {
        Self {
            own: own.clone(),
            replay,
        }
    }

    pub(crate) fn image(&self) -> Arc<Image> {
        match &self.replay {
            None => self.own.image(),
            Some(replay) => replay.image(&self.own),
        }
    }
}

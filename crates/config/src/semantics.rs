//! The two ways to read a node's settings.

use std::fmt;
use std::path::Path;

/// How a cluster reads its settings. It keeps the semantics that it was created with.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Semantics {
    /// As in 0.3.3, which ignores some of Kafka's settings and all of its variables.
    Legacy,
    /// Kafka's settings apply, or are refused if ignoring them could do harm.
    #[default]
    Kafka,
}

/// What [`BrokerConfig::read`](crate::BrokerConfig::read) needs to know about the node's past.
#[derive(Clone, Copy)]
pub struct ReadOptions<'a> {
    /// How to read the settings.
    pub semantics: Semantics,
    /// Returns `true` if an earlier run has left metadata or objects in a directory.
    pub has_data: &'a dyn Fn(&Path) -> bool,
}

impl fmt::Debug for ReadOptions<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.semantics.fmt(f)
    }
}

//! The pressures on the whole broker that change the work on each partition.

/// One snapshot of the broker's pressures. The default describes a calm broker without a cold tier.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Pressures {
    /// Whether un-tiered records take so much of a disk that they are uploaded early.
    pub is_near_watermark: bool,
    /// Whether the uploads also lag far enough to limit the producers.
    pub is_backlogged: bool,
    /// Whether a disk stays above its watermark without the local copies of tiered segments.
    pub is_above_watermark: bool,
    /// Whether tiering runs, and is below `remote.log.manager.copy.max.bytes.per.second`.
    pub may_upload: bool,
    /// The state of the object store.
    pub store: Store,
    /// The monotonic time until which the next cut is expected, if any.
    pub next_cut_by_ms: Option<i64>,
}

/// The result of the last test of the store.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Store {
    /// No test is needed.
    #[default]
    Untested,
    /// It has passed.
    Up,
    /// It has failed.
    Down,
}

impl Pressures {
    /// Returns `true` unless cuts are late or disabled. Only then does any upload wait for one.
    pub fn expects_cut(&self, now_ms: i64) -> bool {
        Some(now_ms) < self.next_cut_by_ms
    }
}

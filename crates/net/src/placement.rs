//! Decides which threads serve a connection.
//!
//! Most consumers keep a separate connection for heartbeats and offset commits. Waking a thread for
//! such a request costs more than the request, and it interrupts the threads that move records. So
//! these connections move to the *member threads*, which let a running thread finish its turn.
//! Before any other request starts, its connection returns to the workers.

use strandline_wire::Api;

/// A connection moves after this many heartbeats and commits in a row. The limit keeps a client that
/// sends all its requests over one connection from moving back and forth.
const MIN_IN_A_ROW: u8 = 16;

/// Where a connection is served, and what it has sent lately.
#[derive(Debug, Default)]
pub(crate) struct Placement {
    is_on_member_threads: bool,
    in_a_row: u8,
}

impl Placement {
    /// Records the next request. Returns `true` if the connection must move before it starts.
    ///
    /// A move waits for earlier responses. A connection therefore leaves the workers only if it
    /// `is_idle`, because a fetch may wait for a long time.
    pub(crate) fn moves_for(&mut self, api: Option<Api>, is_idle: bool) -> bool {
        self.in_a_row = match api {
            Some(
                Api::OffsetCommit
                | Api::Heartbeat
                | Api::ConsumerGroupHeartbeat
                | Api::ShareGroupHeartbeat,
            ) => self.in_a_row.saturating_add(1),
            _ => 0,
        };
        let moves = match self.is_on_member_threads {
            true => self.in_a_row == 0,
            false => self.in_a_row > MIN_IN_A_ROW && is_idle,
        };
        self.is_on_member_threads ^= moves;
        moves
    }

    /// Like [`Placement::moves_for`], for a large request that is still arriving. The workers serve
    /// all of these.
    pub(crate) fn moves_for_large_request(&mut self) -> bool {
        self.moves_for(None, false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_run_of_heartbeats_and_commits_leaves_the_workers() {
        let mut placement = Placement::default();
        for _ in 0..2 {
            assert!(!placement.moves_for(Some(Api::Fetch), true));
            assert!((0..MIN_IN_A_ROW).all(|_| !placement.moves_for(Some(Api::Heartbeat), true)));
        }
        assert!(!placement.moves_for(Some(Api::OffsetCommit), false));
        assert!(placement.moves_for(Some(Api::OffsetCommit), true));
        assert!((0..300).all(|_| !placement.moves_for(Some(Api::OffsetCommit), true)));
        assert!(placement.moves_for(Some(Api::Produce), false));
        assert!(!placement.moves_for(Some(Api::Produce), true));
    }
}

//! Decides which threads serve a connection.
//!
//! Waking a thread costs more than a small request. So a connection that carries only small produce and
//! fetch requests moves to the [`EventLoop`], while that has room.
//!
//! Most consumers keep a separate connection for heartbeats and offset commits. These requests are not
//! urgent, and would interrupt the threads that move records. So these connections move to the *member
//! threads*, which let a running thread finish its turn.
//!
//! Before any other request starts, its connection returns to the workers.

use std::time::Duration;

use strandline_env::EventLoop;
use strandline_wire::Api;

/// A connection moves after this many similar requests in a row. The limit keeps a client that
/// sends all its requests over one connection from moving back and forth.
const MIN_IN_A_ROW: u8 = 16;
/// A larger response would delay the other connections of the event loop by more than about 0.1 ms.
const SMALL_RESPONSE_BYTES: usize = 256 << 10;

/// A request that takes this long to start is slow, for example because it compresses or decompresses much.
const SLOW_START: Duration = Duration::from_micros(500);
/// What a slow start adds to a connection's score. Any other takes 1 away. A single slow start proves
/// nothing, because the thread may only have waited for a processor.
const SLOW_START_SCORE: u8 = 4;
/// From this score on, a connection is too slow for the event loop. The score stops at twice as much.
const TOO_SLOW_SCORE: u8 = 8;

/// The threads that can serve a connection.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Place {
    /// The async workers.
    #[default]
    Workers,
    /// The threads for heartbeats and offset commits.
    MemberThreads,
    /// The thread for small produce and fetch requests.
    EventLoop,
}

impl Place {
    /// Returns the best place for a small request.
    pub(crate) fn for_request(api: Option<Api>) -> Self {
        match api {
            Some(Api::Produce | Api::Fetch) => Self::EventLoop,
            Some(
                Api::OffsetCommit
                | Api::Heartbeat
                | Api::ConsumerGroupHeartbeat
                | Api::ShareGroupHeartbeat,
            ) => Self::MemberThreads,
            _ => Self::Workers,
        }
    }

    /// Returns the best place for a connection whose last response had this size.
    pub fn after_response(self, bytes: usize) -> Self {
        match self {
            Self::EventLoop if bytes > SMALL_RESPONSE_BYTES => Self::Workers,
            place => place,
        }
    }
}

/// How much work the event loop can take.
pub trait LoopCapacity {
    /// Returns `true` if one more connection may come, and counts it.
    fn admits(&self) -> bool;

    /// Returns `true` if the connections should leave.
    fn is_overloaded(&self) -> bool;
}

impl LoopCapacity for EventLoop {
    fn admits(&self) -> bool {
        EventLoop::admits(self)
    }

    fn is_overloaded(&self) -> bool {
        EventLoop::is_overloaded(self)
    }
}

/// Where a connection is served, and what it has sent lately.
#[derive(Debug, Default)]
pub struct Placement {
    place: Place,
    /// The best place for the last requests, and their number.
    best: Place,
    in_a_row: u8,
    slow_score: u8,
}

impl Placement {
    /// Returns where the connection is served, or must move to.
    pub fn place(&self) -> Place {
        self.place
    }

    /// Records how long a request kept its connection's task busy.
    pub(crate) fn note_start(&mut self, took: Duration) {
        self.slow_score = match took >= SLOW_START {
            true => (self.slow_score + SLOW_START_SCORE).min(2 * TOO_SLOW_SCORE),
            false => self.slow_score.saturating_sub(1),
        };
    }

    /// Records the best place for the next request. Returns `true` if the connection must move before it starts.
    ///
    /// A move waits for earlier responses. A connection therefore leaves the workers only if it
    /// `is_idle`, because a fetch may wait for a long time.
    pub fn moves_for(
        &mut self,
        best: Place,
        is_idle: bool,
        event_loop: &impl LoopCapacity,
    ) -> bool {
        let best = match best {
            Place::EventLoop if self.slow_score >= TOO_SLOW_SCORE => Place::Workers,
            other => other,
        };
        if std::mem::replace(&mut self.best, best) != best {
            self.in_a_row = 0;
        }
        self.in_a_row = self.in_a_row.saturating_add(1);
        let may_leave = self.in_a_row > MIN_IN_A_ROW && is_idle;
        let next = match (self.place, best) {
            (Place::Workers, Place::MemberThreads) if may_leave => best,
            (Place::Workers, Place::EventLoop) if may_leave && event_loop.admits() => best,
            (Place::MemberThreads, Place::MemberThreads) => best,
            (Place::EventLoop, Place::EventLoop) if !event_loop.is_overloaded() => best,
            _ => Place::Workers,
        };
        std::mem::replace(&mut self.place, next) != next
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Clone, Copy, PartialEq)]
    enum Load {
        Light,
        Busy,
        Overloaded,
    }

    impl LoopCapacity for Load {
        fn admits(&self) -> bool {
            *self == Self::Light
        }

        fn is_overloaded(&self) -> bool {
            *self == Self::Overloaded
        }
    }

    /// Sends requests over an idle connection, and returns its place after them.
    fn send(placement: &mut Placement, api: Api, count: u8, load: Load) -> Place {
        for _ in 0..count {
            placement.moves_for(Place::for_request(Some(api)), true, &load);
        }
        placement.place()
    }

    #[test]
    fn only_a_long_run_of_similar_requests_leaves_the_workers() {
        let placement = &mut Placement::default();
        for api in [Api::Heartbeat, Api::Fetch, Api::OffsetCommit] {
            assert_eq!(
                send(placement, api, MIN_IN_A_ROW, Load::Light),
                Place::Workers
            );
        }
        assert!(!placement.moves_for(Place::MemberThreads, false, &Load::Light));
        assert!(placement.moves_for(Place::MemberThreads, true, &Load::Light));
        assert_eq!(
            send(placement, Api::Heartbeat, 255, Load::Overloaded),
            Place::MemberThreads
        );
        assert_eq!(
            send(placement, Api::Produce, 1, Load::Light),
            Place::Workers
        );
        assert_eq!(
            send(placement, Api::Fetch, MIN_IN_A_ROW, Load::Light),
            Place::EventLoop
        );
        assert_eq!(
            send(placement, Api::Metadata, 1, Load::Light),
            Place::Workers
        );
    }

    #[test]
    fn the_event_loop_serves_connections_only_while_it_has_room() {
        let placement = &mut Placement::default();
        assert_eq!(
            send(placement, Api::Produce, 100, Load::Busy),
            Place::Workers
        );
        assert_eq!(
            send(placement, Api::Produce, 1, Load::Light),
            Place::EventLoop
        );
        assert_eq!(
            send(placement, Api::Produce, 100, Load::Busy),
            Place::EventLoop
        );
        assert_eq!(
            send(placement, Api::Produce, 1, Load::Overloaded),
            Place::Workers
        );
    }

    #[test]
    fn a_connection_with_many_slow_requests_stays_on_the_workers() {
        for (slow_every, expected) in [
            (1, Place::Workers),
            (3, Place::Workers),
            (20, Place::EventLoop),
        ] {
            let placement = &mut Placement::default();
            send(placement, Api::Produce, 100, Load::Light);
            for request in 0..100 {
                placement.note_start(SLOW_START * u32::from(request % slow_every == 0));
                let place = send(placement, Api::Produce, 1, Load::Light);
                assert!(request < 10 || place == expected, "every {slow_every}");
            }
        }
    }

    #[test]
    fn a_large_response_ends_the_stay_on_the_event_loop() {
        let placement = &mut Placement::default();
        send(placement, Api::Fetch, 100, Load::Light);
        assert!(!placement.moves_for(Place::EventLoop.after_response(1 << 10), true, &Load::Light));
        assert!(placement.moves_for(Place::EventLoop.after_response(1 << 20), true, &Load::Light));
        assert_eq!(
            send(placement, Api::Fetch, MIN_IN_A_ROW, Load::Light),
            Place::Workers
        );
    }
}

//! Decides from the time that the event loop sleeps whether it has room for more tasks, without any I/O.

use std::time::{Duration, Instant};

/// The loop's load is judged once per window.
const WINDOW: Duration = Duration::from_millis(250);
/// The loop admits tasks if it slept for this share of the last window.
const ADMITTING_SLEEP_SHARE: f64 = 0.5;
/// The loop is overloaded if it slept less than this share.
const OVERLOADED_SLEEP_SHARE: f64 = 0.2;
/// Tasks come a few at a time, so that their load shows before the next ones come.
const ADMISSIONS_PER_WINDOW: u32 = 8;
/// After an overload, the loop admits no task for this long.
const OVERLOAD_PAUSE: Duration = Duration::from_secs(5);
/// If the next overload follows soon after the pause, the load has not changed, and the pause grows by this factor.
const PAUSE_GROWTH: u32 = 4;
const MAX_PAUSE: Duration = Duration::from_secs(300);
/// An overload that comes later than this after the pause is a new one.
const RELAPSE_TIME: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub(super) struct Occupancy {
    window_start: Instant,
    /// The sleep of this window, without the one in progress.
    slept: Duration,
    asleep_since: Option<Instant>,
    admissions_left: u32,
    is_overloaded: bool,
    paused_until: Instant,
    /// The length of the last pause.
    pause: Duration,
}

impl Occupancy {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            window_start: now,
            slept: Duration::ZERO,
            asleep_since: None,
            admissions_left: ADMISSIONS_PER_WINDOW,
            is_overloaded: false,
            paused_until: now,
            pause: Duration::ZERO,
        }
    }

    pub(super) fn fall_asleep(&mut self, now: Instant) {
        self.asleep_since = Some(now);
    }

    pub(super) fn wake_up(&mut self, now: Instant) {
        if let Some(since) = self.asleep_since.take() {
            self.slept += now.saturating_duration_since(since);
        }
    }

    /// Returns `true` if one more task may come, and counts it.
    pub(super) fn admit(&mut self, now: Instant) -> bool {
        self.end_window_if_due(now);
        let has_room = self.admissions_left > 0;
        self.admissions_left -= u32::from(has_room);
        has_room
    }

    pub(super) fn is_overloaded(&mut self, now: Instant) -> bool {
        self.end_window_if_due(now);
        self.is_overloaded
    }

    fn end_window_if_due(&mut self, now: Instant) {
        let length = now.saturating_duration_since(self.window_start);
        if length < WINDOW {
            return;
        }
        if self.asleep_since.is_some() {
            self.wake_up(now);
            self.fall_asleep(now);
        }
        let sleep_share = std::mem::take(&mut self.slept).div_duration_f64(length);
        self.window_start = now;
        self.is_overloaded = sleep_share < OVERLOADED_SLEEP_SHARE;
        if self.is_overloaded && now >= self.paused_until {
            let is_relapse = now < self.paused_until + RELAPSE_TIME;
            let longer = self.pause * PAUSE_GROWTH * u32::from(is_relapse);
            self.pause = longer.clamp(OVERLOAD_PAUSE, MAX_PAUSE);
            self.paused_until = now + self.pause;
        }
        let has_room = sleep_share >= ADMITTING_SLEEP_SHARE && now >= self.paused_until;
        self.admissions_left = if has_room { ADMISSIONS_PER_WINDOW } else { 0 };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs a window in which the loop sleeps for this share. Returns its end, and how many tasks may then come.
    fn window(occupancy: &mut Occupancy, start: Instant, sleep_share: f64) -> (Instant, usize) {
        occupancy.fall_asleep(start);
        occupancy.wake_up(start + WINDOW.mul_f64(sleep_share));
        let end = start + WINDOW;
        (end, (0..100).filter(|_| occupancy.admit(end)).count())
    }

    #[test]
    fn a_busy_loop_keeps_its_tasks_but_admits_no_more() {
        let start = Instant::now();
        let mut occupancy = Occupancy::new(start);
        let (now, admitted) = window(&mut occupancy, start, 0.9);
        assert_eq!(admitted, 8);
        let (now, admitted) = window(&mut occupancy, now, 0.3);
        assert_eq!((admitted, occupancy.is_overloaded(now)), (0, false));
    }

    #[test]
    fn an_overloaded_loop_sheds_its_tasks_and_pauses() {
        let start = Instant::now();
        let mut occupancy = Occupancy::new(start);
        let (now, _) = window(&mut occupancy, start, 0.1);
        assert!(occupancy.is_overloaded(now));
        let (now, admitted) = window(&mut occupancy, now, 1.0);
        assert_eq!((admitted, occupancy.is_overloaded(now)), (0, false));
        // A sleep counts before it ends.
        occupancy.fall_asleep(now);
        assert!(occupancy.admit(now + OVERLOAD_PAUSE));
    }

    #[test]
    fn a_steady_load_that_does_not_fit_overloads_the_loop_rarely() {
        let start = Instant::now();
        let mut occupancy = Occupancy::new(start);
        let mut now = start;
        let mut admitted = 0;
        let mut overloads = 0;
        while now < start + Duration::from_secs(600) {
            overloads += usize::from(admitted > 0);
            (now, admitted) = window(&mut occupancy, now, if admitted > 0 { 0.0 } else { 1.0 });
        }
        assert_eq!(overloads, 5);
    }
}

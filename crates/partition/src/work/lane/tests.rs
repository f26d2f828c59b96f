//! Tests of the order, the bounds and the backoffs of jobs.

use strandline_types::TopicId;

use super::*;

const DONE: Outcome = Outcome::DONE;

/// A lane, and the roles of five partitions.
struct Rig {
    lane: Lane,
    roles: [Jobs; 5],
    now_ms: i64,
}

fn key(index: usize) -> Key {
    (TopicId::ZERO, index as i32)
}

fn failed(is_permanent: bool) -> Outcome {
    Outcome::failed("", is_permanent)
}

impl Rig {
    fn new(kind: Kind) -> Self {
        Self {
            lane: Lane::new(kind),
            roles: Default::default(),
            now_ms: 0,
        }
    }

    fn offer(&mut self, index: usize, rank: i64, is_heavy: bool) {
        let need = Need { rank, is_heavy };
        self.lane
            .offer(key(index), &self.roles[index], need, self.now_ms);
    }

    fn start(&mut self, room: Room) -> Vec<usize> {
        let mut started = Vec::new();
        while let Some((key, is_heavy)) = self.lane.pop(room) {
            let index = key.1 as usize;
            if self
                .lane
                .begin(key, is_heavy, &mut self.roles[index], self.now_ms)
            {
                started.push(index);
            }
        }
        started
    }

    fn start_all(&mut self, offered: &[usize]) -> Vec<usize> {
        offered
            .iter()
            .for_each(|index| self.offer(*index, 0, false));
        self.start(Room::of(9))
    }

    fn end(&mut self, index: usize, outcome: &Outcome) -> bool {
        let role = Some(&mut self.roles[index]);
        self.lane.end(key(index), role, outcome, self.now_ms, 200)
    }
}

#[test]
fn k12_oldest_records_go_first_unless_a_partition_has_waited_too_long() {
    let mut rig = Rig::new(Kind::Tiering);
    for now_ms in [0, 1, 60_000] {
        rig.now_ms = now_ms;
        let due = [(0, 99), (1, 30), (2, 10), (3, 20)];
        for (index, rank) in due.into_iter().filter(|entry| entry.0 == 0 || now_ms > 0) {
            rig.offer(index, rank, index == 3);
        }
    }
    assert_eq!(rig.start(Room::of(9)), [0, 2, 3, 1]);
}

#[test]
fn light_jobs_pass_heavy_ones_that_must_wait_and_both_keep_the_bound() {
    let mut rig = Rig::new(Kind::Restart);
    (0..5).for_each(|index| rig.offer(index, index as i64, index < 2));
    let room = Room {
        heavy_jobs: 1,
        ..Room::of(3)
    };
    assert_eq!(rig.start(room), [0, 2, 3]);
    rig.end(2, &DONE);
    assert_eq!(rig.start(room), [4]);
    rig.end(0, &DONE);
    assert_eq!(rig.start(room), [1]);
}

#[test]
fn a_demand_moves_a_queued_job_and_repeats_a_running_one() {
    let mut rig = Rig::new(Kind::Tiering);
    (0..3).for_each(|index| rig.offer(index, index as i64, index == 2));
    assert_eq!(rig.start(Room::of(1)), [0]);
    rig.offer(2, i64::MIN, false);
    assert!(rig.lane.repeat(key(0)) && !rig.lane.repeat(key(1)));
    assert_eq!(
        rig.start(Room {
            heavy_jobs: 0,
            ..Room::of(9)
        }),
        [2, 1]
    );
    assert_eq!([0, 1].map(|index| rig.end(index, &DONE)), [true, false]);
}

#[test]
fn backoff_delays_only_failed_partitions_and_ends_when_one_recovers() {
    let mut rig = Rig::new(Kind::Tiering);
    rig.start_all(&[1, 2]);
    rig.end(1, &failed(false));
    rig.now_ms = 60_000;
    rig.end(2, &failed(false));
    assert_eq!(rig.start_all(&[1, 2, 3]), [1, 3]);
    rig.end(3, &DONE);
    assert_eq!(rig.start_all(&[2]), []);
    rig.end(1, &DONE);
    assert_eq!(rig.start_all(&[2]), [2]);
    assert_eq!(rig.lane.recoveries(), 1);
}

#[test]
fn a_permanent_failure_of_compaction_outlasts_the_recovery_of_another_partition() {
    let mut rig = Rig::new(Kind::Compaction);
    rig.start_all(&[1, 2, 3]);
    rig.end(1, &failed(false));
    rig.now_ms = 60_000;
    rig.end(2, &failed(true));
    rig.end(3, &failed(false));
    rig.start_all(&[1]);
    rig.end(1, &DONE);
    assert_eq!(rig.start_all(&[2, 3]), [3]);
}

#[test]
fn each_kind_backs_off_up_to_its_own_limit() {
    for (kind, is_permanent, first_ms, last_ms) in [
        (Kind::Tiering, true, 500, 30_000),
        (Kind::Compaction, false, 1000, 60_000),
        (Kind::Compaction, true, 1000, 3_600_000),
        (Kind::Restart, false, 500, 5000),
    ] {
        let mut rig = Rig::new(kind);
        let mut waits = Vec::new();
        for _ in 0..100 {
            assert_eq!(rig.start_all(&[0]), [0]);
            rig.end(0, &failed(is_permanent));
            let retry_ms = rig.roles[0].failure(kind).unwrap().retry_ms;
            waits.push(retry_ms - rig.now_ms);
            rig.now_ms = retry_ms - 1;
            assert_eq!(rig.start_all(&[0]), []);
            rig.now_ms = retry_ms;
        }
        assert_eq!(
            [waits[0], waits[1], waits[99]],
            [first_ms, 2 * first_ms, last_ms]
        );
        rig.start_all(&[0]);
        rig.end(0, &Outcome::SKIPPED);
        assert_eq!(
            rig.roles[0]
                .failure(kind)
                .map(|failure| (failure.attempts, failure.since_ms)),
            Some((100, 0))
        );
    }
}

#[test]
fn a_new_role_waits_for_the_old_job_but_does_not_get_its_outcome() {
    for outcome in [failed(true), Outcome::Violated(String::new())] {
        let mut rig = Rig::new(Kind::Compaction);
        rig.start_all(&[0]);
        rig.roles[0] = Jobs::default();
        assert_eq!(rig.start_all(&[0]), []);
        rig.end(0, &outcome);
        assert_eq!(rig.start_all(&[0]), [0]);
    }
}

#[test]
fn a_violation_halts_one_kind_of_one_role() {
    let mut rig = Rig::new(Kind::Compaction);
    rig.start_all(&[0, 1]);
    rig.end(0, &Outcome::Violated(String::new()));
    rig.end(1, &DONE);
    rig.now_ms = i64::MAX / 2;
    assert_eq!(rig.start_all(&[0, 1]), [1]);
    rig.lane = Lane::new(Kind::Tiering);
    assert_eq!(rig.start_all(&[0]), [0]);
}

#[test]
fn pause_grows_with_scan_time_up_to_a_limit() {
    let ms = Duration::from_millis;
    assert_eq!(scan_pause(ms(30), Duration::from_micros(20), 100), ms(30));
    assert_eq!(scan_pause(ms(1000), ms(2), 10_000), ms(2000));
    assert_eq!(scan_pause(ms(1000), ms(300), 20_000), ms(30_000));
    assert_eq!(
        scan_pause(ms(100), ms(300), 2),
        ms(100),
        "a stalled thread must not lengthen the pause"
    );
}

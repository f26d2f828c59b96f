//! A file that waits for the disk delays no other log of its directory.

use std::sync::{Arc, Barrier, mpsc};
use std::time::Duration;

use strandline_log::{DiskWatch, Log};
use strandline_types::{TopicId, TopicPartition};

use crate::support::{Fixture, Spec, partition, small};

const STUCK_LOGS: i32 = 20;

fn append(log: &Log) {
    log.appender()
        .append_as_leader(Spec::count(1).build(), 0, 0)
        .unwrap();
}

#[test]
fn stuck_writers_delay_no_other_log_and_count_as_a_hang() {
    let fixture = Fixture::new(small(), 0);
    let dir = fixture.dir();
    let (reached, arrivals) = mpsc::channel();
    let release = Arc::new(Barrier::new(STUCK_LOGS as usize + 1));
    let create = |index| {
        let id = TopicPartition::new(partition().topic, 100 + index);
        dir.create_log(id, TopicId::random(), small()).unwrap()
    };
    let arrive = || arrivals.recv_timeout(Duration::from_secs(30)).unwrap();
    for log in (0..STUCK_LOGS).map(create) {
        let reached = reached.clone();
        let release = Arc::clone(&release);
        // The callback runs within the writer's turn.
        log.writer().set_on_written(Box::new(move |_| {
            reached.send(()).unwrap();
            release.wait();
        }));
        append(&log);
    }
    (0..STUCK_LOGS).for_each(|_| arrive());

    let other = create(STUCK_LOGS);
    other
        .writer()
        .set_on_written(Box::new(move |_| reached.send(()).unwrap()));
    for end in 1..50 {
        append(&other);
        arrive();
        assert_eq!(other.written_end_offset(), end);
    }
    assert_eq!(DiskWatch::of(dir).count(9000), 9000);

    release.wait();
    dir.close().unwrap();
    assert_eq!(DiskWatch::of(dir).count(0), 0);
}

#[test]
fn a_probe_changes_no_file() {
    let fixture = Fixture::new(small(), 0);
    let path = fixture.dir().path().join("meta.properties");
    let state = || {
        (
            std::fs::read(&path).unwrap(),
            path.metadata().unwrap().modified().unwrap(),
        )
    };
    let before = state();
    DiskWatch::of(fixture.dir()).probe();
    assert_eq!(state(), before);
}

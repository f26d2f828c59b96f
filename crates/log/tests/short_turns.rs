//! The event loop writes small batches itself, and leaves everything else to the writers.

use std::sync::{Arc, Barrier, mpsc};
use std::time::Duration;

use strandline_env::EventLoop;
use strandline_log::{DiskWatch, Log, LogConfig};
use strandline_types::{TopicId, TopicPartition};

use crate::support::{Fixture, Spec, partition};

const LOOP: &str = "event-loop";
const WRITER: &str = "log-writer";

/// A log, and the names of the threads that write it.
struct Observed {
    log: Arc<Log>,
    threads: mpsc::Receiver<String>,
}

impl Observed {
    /// `after_write` runs within each turn, and gets the thread's name.
    fn new(log: &Arc<Log>, after_write: impl Fn(&str) + Send + Sync + 'static) -> Self {
        let (sender, threads) = mpsc::channel();
        log.writer().set_on_written(Box::new(move |_| {
            let name = std::thread::current().name().unwrap_or("").to_owned();
            let _ = sender.send(name.clone());
            after_write(&name);
        }));
        Self {
            log: Arc::clone(log),
            threads,
        }
    }

    /// Appends a batch in a task of the loop, and returns the name of the thread that writes it.
    fn append(&self, event_loop: &EventLoop, records: usize) -> String {
        let log = Arc::clone(&self.log);
        let batch = Spec::count(records).build();
        let append = async move { log.appender().append_as_leader(batch, 0, 0) };
        let runtime = event_loop.handle().unwrap();
        let appended = runtime.block_on(event_loop.run("append", append));
        let thread = self.threads.recv_timeout(Duration::from_secs(30)).unwrap();
        assert!(self.log.written_end_offset() > appended.unwrap().unwrap().last_offset);
        thread
    }

    /// On a busy machine, any write can be late, and then goes to a writer.
    fn append_until_the_loop_writes(&self, event_loop: &EventLoop) {
        assert!((0..100_000).any(|_| self.append(event_loop, 1) == LOOP));
    }
}

#[test]
fn the_loop_writes_small_batches_and_the_writers_write_large_ones() {
    let mut fixture = Fixture::new(LogConfig::default(), 0);
    let event_loop = EventLoop::default();
    let observed = Observed::new(fixture.log(), |_| ());
    observed.append_until_the_loop_writes(&event_loop);
    for _ in 0..5 {
        assert_eq!(observed.append(&event_loop, 10_000), WRITER);
    }
    observed.append_until_the_loop_writes(&event_loop);
    let end = observed.log.log_end_offset();
    drop(observed);
    fixture.reopen_after_crash();
    assert_eq!(fixture.log().log_end_offset(), end);
}

#[test]
fn the_loop_never_flushes() {
    let config = LogConfig {
        flush_messages: 1,
        ..LogConfig::default()
    };
    let fixture = Fixture::new(config, 0);
    let event_loop = EventLoop::default();
    let observed = Observed::new(fixture.log(), |_| ());
    for _ in 0..20 {
        assert_eq!(observed.append(&event_loop, 1), WRITER);
    }
}

#[test]
fn a_write_that_hangs_on_the_loop_delays_no_other_log_and_counts_as_a_hang() {
    let fixture = Fixture::new(LogConfig::default(), 0);
    let dir = fixture.dir();
    let event_loop = EventLoop::default();
    let disk = Arc::new(Barrier::new(2));
    let hanging_disk = Arc::clone(&disk);
    let stuck = Observed::new(fixture.log(), move |thread| {
        if thread == LOOP {
            hanging_disk.wait();
        }
    });
    stuck.append_until_the_loop_writes(&event_loop);

    let id = TopicPartition::new(partition().topic, 100);
    let other = dir.create_log(id, TopicId::random(), LogConfig::default());
    let other = Observed::new(&other.unwrap(), |_| ());
    for _ in 0..50 {
        assert_eq!(other.append(&event_loop, 1), WRITER);
    }
    assert_eq!(DiskWatch::of(dir).count(9000), 9000);

    // This batch arrives during the stuck turn, whose thread must then call a writer.
    let batch = Spec::count(1).build();
    stuck.log.appender().append_as_leader(batch, 0, 0).unwrap();
    disk.wait();
    assert_eq!(
        stuck.threads.recv_timeout(Duration::from_secs(30)).unwrap(),
        WRITER
    );
    dir.close().unwrap();
    assert_eq!(DiskWatch::of(dir).count(0), 0);
}

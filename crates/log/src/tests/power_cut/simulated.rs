//! Replays the disk operations of the replication simulation on real logs, with power loss and full
//! disks (L-20, R-9, S-31, X-58).

use strandline_simulation::{DiskEvent, Entry, World};

use super::*;
use crate::sys::tests::full_disk::FullDisk;
use crate::{LeaderEpochs, RemoteStart};

/// The state of a replica that a power loss must preserve.
#[derive(Debug, Clone, Default)]
struct Expected {
    entries: Vec<Entry>,
    /// The log must keep the offsets below this one.
    flushed: usize,
    /// The first offset on the local disk. The tiered records start at half of it.
    local_start: usize,
}

struct Replica {
    log: Arc<Log>,
    dir: Arc<LogDir>,
    expected: Expected,
    /// Only the first restart simulates a full disk, because waiting for space slows the test.
    has_restarted: bool,
}

impl Replica {
    fn new(root: &Path) -> Self {
        let dir = open(root);
        let log = dir.create_log(partition("tiered"), TopicId::random(), config("tiered"));
        Self {
            log: log.unwrap(),
            dir,
            expected: Expected::default(),
            has_restarted: false,
        }
    }

    fn apply(mut self, event: &DiskEvent) -> Self {
        let Expected {
            entries, flushed, ..
        } = &mut self.expected;
        match event {
            DiskEvent::Append(entry) => {
                let mut batch = batch(&[("k".to_owned(), entry.value.to_string())]);
                batch.set_offset_and_epoch(entries.len() as Offset, entry.epoch);
                self.log.appender().append_as_follower(batch, 0).unwrap();
                entries.push(*entry);
            }
            DiskEvent::Flush(high_watermark) => {
                self.log.flusher().flush_appended().unwrap();
                self.log.set_high_watermark(*high_watermark as Offset);
                self.dir.checkpoint().unwrap();
                *flushed = entries.len();
            }
            DiskEvent::Truncate(end) => {
                entries.truncate(*end);
                *flushed = entries.len().min(*flushed);
                if (*end as Offset) < self.log.local_log_start_offset() {
                    self.recreate();
                } else {
                    self.log.truncator().truncate_to(*end as Offset).unwrap();
                }
            }
            DiskEvent::Recreate(tiered) => {
                entries.clone_from(tiered);
                self.recreate();
            }
            DiskEvent::Crash => return self.restart(),
        }
        self
    }

    /// Replaces the log with an empty one that starts after the expected records.
    fn recreate(&mut self) {
        let entries = &self.expected.entries;
        let mut epochs: Vec<_> = entries.iter().map(|entry| entry.epoch).zip(0..).collect();
        epochs.dedup_by_key(|(epoch, _)| *epoch);
        let start = RemoteStart {
            next_offset: entries.len() as Offset,
            log_start_offset: entries.len() as Offset / 2,
            leader_epochs: LeaderEpochs::new(epochs),
            producer_snapshot: bytes::Bytes::new(),
        };
        self.log.lifecycle().delete().unwrap();
        let name = partition("tiered");
        let id = self.log.topic_id();
        let config = config("tiered");
        let log = if entries.is_empty() {
            self.dir.create_log(name, id, config)
        } else {
            self.dir.create_log_at(name, id, config, &start)
        };
        self.log = log.unwrap();
        self.expected.flushed = entries.len();
        self.expected.local_start = entries.len();
    }

    fn restart(self) -> Self {
        while self.log.written_end_offset() < self.log.log_end_offset() {
            std::thread::yield_now();
        }
        let root = self.dir.path().to_path_buf();
        drop((self.log, self.dir));
        let dir = open(&root);
        let full = Mutex::new(None);
        let loaded = dir.load_logs(&|partition, _| {
            // The disk is full during the first attempt only.
            let mut full = full.lock();
            if full.take().is_none() && !self.has_restarted {
                *full = Some(FullDisk::below(&root.join(partition.to_string()), 0));
            }
            Some(config("tiered"))
        });
        let log = loaded.unwrap().logs.pop().expect("the log must load");
        assert_eq!(log.log_end_offset(), self.expected.entries.len() as Offset);
        Self {
            log,
            dir,
            expected: self.expected,
            has_restarted: true,
        }
    }
}

/// Checks that the log in `root` has the flushed records and no unexpected ones.
fn check_recovered(root: &Path, expected: &Expected) {
    std::fs::write(root.join("boot-id"), "another").unwrap();
    let dir = open(root);
    let Some(log) = load(&dir).pop() else {
        return assert_eq!(expected.flushed, 0, "the log is missing");
    };
    let allowed = expected.flushed..=expected.entries.len();
    let end = log.log_end_offset();
    assert!(
        allowed.contains(&(end as usize)),
        "the log ends at {end}, not in {allowed:?}"
    );
    if log.start().is_known() {
        assert_eq!(
            log.log_start_offset(),
            expected.local_start as Offset / 2,
            "wrong log start"
        );
    }
    let records = read(&log).0;
    assert_eq!(records.len(), end as usize - expected.local_start);
    for (offset, (_, value)) in records {
        let found = Entry {
            epoch: log.epochs().epoch_for_offset(offset).unwrap(),
            value: value.parse().unwrap(),
        };
        assert_eq!(found, expected.entries[offset as usize]);
    }
}

fn replay(events: &[DiskEvent], rng: &mut Rng) {
    let root = TempDir::new().unwrap();
    journal::begin(root.path());
    let mut replica = Replica::new(root.path());
    let mut cuts = Vec::new();
    for event in events {
        replica = replica.apply(event);
        if matches!(event, DiskEvent::Recreate(_)) || rng.below(10) == 0 {
            cuts.push((journal::position(root.path()), replica.expected.clone()));
        }
    }
    drop(replica);
    let ops = journal::end(root.path());
    for (at, expected) in cuts {
        let target = TempDir::new().unwrap();
        let disk = Disk::after_cut(&ops, at, &mut |end| rng.below(end));
        disk.write_to(root.path(), target.path()).unwrap();
        check_recovered(target.path(), &expected);
    }
}

#[test]
fn simulated_replicas_recover_their_logs() {
    strandline_simulation::for_each_seed(4, |seed| {
        for events in World::run(seed, |_| true).disk_events() {
            replay(events, &mut Rng(seed));
        }
    });
}

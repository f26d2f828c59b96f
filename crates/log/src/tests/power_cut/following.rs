//! Tests power loss on a follower that appends and truncates (L-20, L-23, R-9).

use super::*;

/// Epoch and value of each record, indexed by offset.
type Records = Vec<(i32, String)>;

struct Follower {
    log: Arc<Log>,
    root: std::path::PathBuf,
    rng: Rng,
    flushed: i64,
    /// All versions of the log's contents. Each truncation starts a new version.
    versions: Vec<Records>,
}

impl Follower {
    fn records(&mut self) -> &mut Records {
        self.versions.last_mut().unwrap()
    }

    fn step(&mut self) {
        match self.rng.below(10) {
            0..6 => self.append(),
            6 => {
                self.log.flusher().flush_appended().unwrap();
                self.promise(self.log.log_end_offset());
            }
            7 => self.log.local.dir().write_checkpoints().unwrap(),
            _ => self.truncate(),
        }
    }

    /// Records that all offsets below `end` must survive.
    fn promise(&mut self, end: i64) {
        self.flushed = end;
        journal::mark(&self.root, "flushed", end);
    }

    fn append(&mut self) {
        // A new leader's records can have a lower epoch than the truncated ones.
        let step = self.rng.below(5).saturating_sub(2) as i32;
        let epoch = self.records().last().map_or(0, |(epoch, _)| *epoch) + step;
        let version = self.versions.len();
        let end = self.records().len();
        let value = format!("{version}-{}", "x".repeat(self.rng.below(200)));
        let mut batch = batch(&[("k".to_owned(), value.clone())]);
        batch.set_offset_and_epoch(end as i64, epoch);
        self.log.appender().append_as_follower(batch, 0).unwrap();
        self.records().push((epoch, value));
    }

    fn truncate(&mut self) {
        let to = self.rng.below(self.versions.last().unwrap().len() + 1);
        self.promise(self.flushed.min(to as i64));
        assert_eq!(
            self.log.truncator().truncate_to(to as i64).unwrap(),
            to as i64
        );
        let mut records = self.versions.last().unwrap().clone();
        records.truncate(to);
        self.versions.push(records);
        journal::mark(&self.root, "version", self.versions.len() as i64 - 1);
    }
}

fn last_mark(ops: &[Op], name: &str) -> usize {
    let marks = ops.iter().rev().find_map(|op| match op {
        Op::Mark(what, value) if *what == name => Some(*value as usize),
        _ => None,
    });
    marks.unwrap_or(0)
}

#[test]
fn power_loss_never_mixes_truncated_and_new_records() {
    strandline_simulation::for_each_seed(8, |seed| {
        let root = TempDir::new().unwrap();
        journal::begin(root.path());
        let dir = open(root.path());
        let log = dir.create_log(partition("plain"), TopicId::random(), config("plain"));
        let mut follower = Follower {
            log: log.unwrap(),
            root: root.path().to_path_buf(),
            rng: Rng(seed),
            flushed: 0,
            versions: vec![Records::new()],
        };
        follower.append();
        follower.log.flusher().flush_appended().unwrap();
        dir.checkpoint().unwrap();
        follower.promise(1);
        for _ in 0..60 {
            follower.step();
        }
        let Follower {
            versions, mut rng, ..
        } = follower;
        drop(dir);
        let ops = journal::end(root.path());
        let begun = ops.iter().position(|op| matches!(op, Op::Mark(..)));
        let begun = begun.unwrap();
        for _ in 0..40 {
            let at = begun + 1 + rng.below(ops.len() - begun);
            let flushed = last_mark(&ops[..at], "flushed");
            let version = last_mark(&ops[..at], "version");
            let target = TempDir::new().unwrap();
            let disk = Disk::after_cut(&ops, at, &mut |end| rng.below(end));
            disk.write_to(root.path(), target.path()).unwrap();
            std::fs::write(target.path().join("boot-id"), "another").unwrap();
            let dir = open(target.path());
            let log = load(&dir).remove(0);
            let found = read(&log).0;
            let found = found.iter().map(|(offset, (_, value))| {
                (
                    log.epochs().epoch_for_offset(*offset).unwrap(),
                    value.clone(),
                )
            });
            let found: Records = found.collect();
            assert!(
                versions.iter().any(|records| records.starts_with(&found)),
                "seed {seed}, cut before {at}: {found:?}"
            );
            assert!(
                found.starts_with(&versions[version][..flushed]),
                "seed {seed}, cut before {at}: {flushed} were flushed, {found:?}"
            );
        }
    });
}

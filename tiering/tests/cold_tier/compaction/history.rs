//! Random histories of a compacted partition with transactions, failing requests and changing leaders.

use std::iter::repeat_n;
use std::sync::Arc;

use strandline_bucket::Bucket;
use strandline_bucket::testing::{Fault, FaultyStore, On};
use strandline_records::{Compression, Recompression, Record};
use strandline_simulation::{Random, for_each_seed};
use strandline_tiering::{CompactionOptions, Recompressed, SegmentSource};
use strandline_types::Offset;

use crate::keyed::{KeyedLog, RETENTION_MS, committed, decoded, options, state, tiered};
use crate::support::{Leader, expire_below, faulty, id, lead, small, tier};

struct World {
    random: Random,
    store: Arc<FaultyStore>,
    bucket: Arc<Bucket>,
    leader: Leader,
    log: KeyedLog,
    now_ms: i64,
    /// The position and the records of a consumer that reads a little after each step.
    slow: (Offset, Vec<Record>),
    failed_rounds: usize,
}

impl World {
    async fn step(&mut self) {
        match self.random.below(12) {
            0..=4 => {
                (0..=self.random.below(5)).for_each(|_| self.write());
                self.upload().await;
            }
            5 | 6 => self.round().await,
            7 | 8 => self.failing_round().await,
            9 => self.change_leader().await,
            10 => {
                // Only a consumer that ends within the retention of tombstones must see them all.
                self.finish_slow_read().await;
                self.now_ms += RETENTION_MS * 3 / 2;
            }
            _ => {
                self.finish_slow_read().await;
                let end = self.leader.view().end_offset().unwrap_or(0);
                let start = self.random.below(1 + end as usize / 4) as Offset;
                self.delete_objects(start).await;
                self.slow.0 = self.leader.view().log_start_offset();
            }
        }
        self.read_slowly().await;
        self.check().await;
    }

    fn write(&mut self) {
        let random = &mut self.random;
        let producer = Some(random.below(4) as i64).filter(|id| *id < 2);
        if let Some(id) =
            producer.filter(|id| self.log.open.contains_key(id) && random.below(3) > 0)
        {
            return self.log.end_transaction(id, random.below(2) == 0);
        }
        let rows: Vec<_> = (0..=random.below(3))
            .map(|_| (random.below(24), random.below(4) > 0))
            .collect();
        self.log.write(
            producer,
            [Compression::None, Compression::Lz4][random.below(2)],
            &rows,
        );
    }

    /// The range may end within a transaction.
    async fn upload(&mut self) {
        let from = self.leader.view().end_offset().unwrap_or(0);
        let stable = self.log.between(from..self.log.stable_end());
        let Some(last) = stable.iter().rev().nth(self.random.below(3)) else {
            return;
        };
        let source = self.log.source(from..last.header().next_offset());
        let source: Arc<dyn SegmentSource> = match self.random.below(3) {
            0 => Arc::new(Recompressed(
                source,
                Recompression {
                    max_batch_bytes: 600,
                    level: 1,
                },
            )),
            _ => Arc::new(source),
        };
        self.leader
            .upload(source, Offset::MAX, self.now_ms)
            .await
            .unwrap();
    }

    fn options(&mut self) -> CompactionOptions {
        CompactionOptions {
            object_bytes: 200 << self.random.below(5),
            memory_bytes: 128 << self.random.below(5),
            ..options(self.now_ms)
        }
    }

    async fn round(&mut self) {
        let options = self.options();
        if let Some(end) = self.leader.view().end_offset() {
            self.leader
                .compactor()
                .compact(end, &options, &|| true, self.log.epoch, self.now_ms)
                .await
                .unwrap();
        }
    }

    /// The round ends at any of its requests, before or after that takes effect.
    async fn failing_round(&mut self) {
        let (on, fault) = [
            (On::Put, Fault::Denied),
            (On::Put, Fault::After),
            (On::Get, Fault::Denied),
            (On::List, Fault::Denied),
        ][self.random.below(4)];
        let good = self.random.below(if on == On::Get { 40 } else { 8 });
        self.store.plan(
            on,
            "",
            repeat_n(None, good).chain(repeat_n(Some(fault), 100)),
        );
        let options = self.options();
        let round = self
            .leader
            .compactor()
            .compact(Offset::MAX, &options, &|| true, self.log.epoch, self.now_ms)
            .await;
        self.failed_rounds += usize::from(round.is_err());
        self.store.heal();
        if self.random.below(2) == 0 {
            self.elect().await;
        }
    }

    async fn elect(&mut self) -> Leader {
        self.log.epoch += 1;
        let next = lead(&tier(small(&self.bucket)), id(0), self.log.epoch).await;
        std::mem::replace(&mut self.leader, next)
    }

    /// The old leader runs a round, and the new one starts its own in the meantime.
    async fn change_leader(&mut self) {
        let epoch = self.log.epoch;
        let now_ms = self.now_ms;
        let options = self.options();
        let deposed = self.elect().await;
        let stale = deposed
            .compactor()
            .compact(Offset::MAX, &options, &|| true, epoch, now_ms);
        let current = async {
            for _ in 0..self.random.below(40) {
                strandline_env::spawn_blocking(|| ()).await.unwrap();
            }
            self.round().await;
        };
        let (stale, ()) = tokio::join!(stale, current);
        self.failed_rounds += usize::from(stale.is_err());
    }

    async fn delete_objects(&self, start: Offset) {
        self.leader
            .sweeper()
            .sweep(self.log.epoch, self.now_ms)
            .await
            .unwrap();
        self.leader
            .expire(self.now_ms, expire_below(start))
            .await
            .unwrap();
    }

    async fn read_slowly(&mut self) {
        let (records, next) = self.log.fetch(&self.leader, self.slow.0, 200).await;
        self.slow.0 = next;
        self.slow.1.extend(records);
    }

    async fn finish_slow_read(&mut self) {
        while self.slow.0 < self.log.stable_end() {
            self.read_slowly().await;
        }
        assert_eq!(
            state(&self.slow.1),
            state(&self.expected()),
            "a slow consumer"
        );
        self.slow = (self.leader.view().log_start_offset(), Vec::new());
    }

    fn expected(&self) -> Vec<Record> {
        let start = self.leader.view().log_start_offset();
        committed(
            &self.log.between(start..self.log.stable_end()),
            &self.log.aborted,
            start,
        )
    }

    async fn check(&self) -> Vec<Record> {
        let view = self.leader.view();
        let expected = self.expected();
        let mut at = view.log_start_offset();
        let mut found = Vec::new();
        while at < self.log.stable_end() {
            let (records, next) = self.log.fetch(&self.leader, at, 4000).await;
            found.extend(records);
            at = next;
        }
        assert_eq!(state(&found), state(&expected));
        let mut originals = expected.iter();
        assert!(
            found
                .iter()
                .all(|record| originals.any(|original| original == record))
        );
        if let Some(end) = view.end_offset() {
            assert_eq!(
                self.leader
                    .producers()
                    .state_at(end)
                    .await
                    .unwrap()
                    .unwrap()
                    .0,
                format!("snapshot {end}")
            );
        }
        found
    }

    /// In the end, the bucket has only the newest values and their markers.
    async fn settle(&mut self) {
        (0..2).for_each(|id| self.log.end_transaction(id, true));
        while self.leader.view().end_offset() < Some(self.log.end()) {
            self.upload().await;
        }
        for _ in 0..3 {
            self.round().await;
            self.now_ms += 2 * RETENTION_MS;
        }
        self.delete_objects(0).await;
        self.elect().await;
        let found = self.check().await;
        let view = self.leader.view();
        let (markers, data): (Vec<_>, Vec<_>) = tiered(&self.leader)
            .await
            .into_iter()
            .partition(|batch| batch.header().attributes.is_control());
        let stored = data
            .iter()
            .flat_map(decoded)
            .filter(|record| record.offset >= view.log_start_offset());
        assert_eq!(stored.count(), state(&found).len());
        // A transaction of each producer may begin below the log start.
        assert!(
            markers.len()
                <= 2 + data
                    .iter()
                    .filter(|batch| batch.header().attributes.is_transactional())
                    .count()
        );
        let mut objects = self.bucket.list("", None).await.unwrap();
        objects.retain(|object| !object.key.contains("/manifest/"));
        assert_eq!(
            objects.len(),
            view.segment_count() as usize + view.manifest().sealed.len()
        );
    }
}

// K-1, K-2, K-5, K-6
#[test]
fn random_histories_keep_the_newest_value_of_each_key() {
    let mut failed_rounds = 0;
    let mut lists = 0;
    let seeds = for_each_seed(12, |seed| {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .start_paused(true)
            .build()
            .unwrap();
        runtime.block_on(async {
            let (store, bucket) = faulty();
            let leader = lead(&tier(small(&bucket)), id(0), 0).await;
            let mut world = World {
                random: Random::new(seed),
                store,
                bucket,
                leader,
                log: KeyedLog::default(),
                now_ms: 0,
                slow: (0, Vec::new()),
                failed_rounds: 0,
            };
            for _ in 0..50 {
                world.step().await;
            }
            world.settle().await;
            failed_rounds += world.failed_rounds;
            lists += world.leader.view().manifest().sealed.len();
        });
    });
    assert!(
        seeds < 12 || failed_rounds > 20 && lists > 8,
        "{failed_rounds}, {lists}"
    );
}

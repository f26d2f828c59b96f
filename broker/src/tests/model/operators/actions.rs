//! Runs an operator's steps on the broker, and asks the oracle after each.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::ExitCode;

use clap::Parser;
use strandline_hosting::tier_state::local_retention;
use strandline_hosting::tiering::{self, leaving};
use strandline_hosting::{Obstacle, restore_task};
use strandline_log::{CleanerOptions, LogCleaner};
use strandline_records::{BatchBuilder, Compression};
use strandline_types::{Offset, TimestampType};
use tempfile::TempDir;

use crate::history::rewinds::AllCoordinators;
use crate::tests::model::check::{EVERYTHING, records_of};
use crate::tests::model::client::{Deadline, alterable};
use crate::tests::model::expected::ModelRecord;
use crate::tests::model::operators::oracle::{Oracle, Rules};
use crate::tests::model::operators::steps::{Changes, Start, Step, USED};
use crate::tests::model::plan::{TIERED, TOPICS};
use crate::tests::model::situations::{SETUP, world_of};
use crate::tests::model::world::{World, copy};

const TOPIC: i8 = 2;
const BROKER: i8 = 4;

#[derive(Debug, Parser)]
struct CommandLine {
    #[command(subcommand)]
    command: strandline_commands::Command,
}

/// A running history.
pub(super) struct Operator {
    world: World,
    oracles: [Oracle; TOPICS.len()],
    serial: u64,
    has_cut: bool,
    /// The topics whose chains the end of tiering may have emptied since the last cut.
    purged: BTreeSet<usize>,
    old_disk: Option<TempDir>,
    old_metadata: Option<TempDir>,
    events: BTreeSet<&'static str>,
}

impl Operator {
    pub(super) async fn new(start: Start) -> Self {
        let mut operator = Self {
            world: world_of(SETUP).await,
            oracles: Default::default(),
            serial: 0,
            has_cut: false,
            purged: BTreeSet::new(),
            old_disk: None,
            old_metadata: None,
            events: BTreeSet::new(),
        };
        let world = &operator.world;
        let window_ms = u32::from(start.has_undo_window) * 86_400_000;
        world
            .set_config(BROKER, "", "strandline.undo.window.ms", window_ms)
            .await;
        if !start.keeps_local_copies {
            world
                .set_config(BROKER, "", "log.local.retention.bytes", 0)
                .await;
        }
        let inherit = &[
            ("remote.storage.enable", None),
            ("retention.ms", None),
            ("local.retention.bytes", None),
        ];
        assert!(operator.alter(TOPIC, TOPICS[TIERED], inherit).await);
        operator
    }

    pub(super) async fn take(&mut self, step: &Step) {
        match *step {
            Step::Write { ref keys } => self.write(keys).await,
            Step::Maintenance => self.maintenance().await,
            Step::Cut => self.cut().await,
            Step::AlterTopic { topic, changes } => {
                self.alter(TOPIC, TOPICS[topic], changes).await;
            }
            Step::AlterDefaults { changes } => {
                self.alter(BROKER, "", changes).await;
            }
            Step::Restart { file, has_tier } => {
                self.world.file = file.into();
                self.world.has_tier = has_tier;
                self.world.restart().await;
            }
            Step::Kill => self.world.kill().await,
            Step::DeleteRecords { topic, part } => self.delete_records(topic, part).await,
            Step::Absence { hours } => {
                self.world.stop_for_changes().await;
                self.world.advance(hours * 3_600_000);
                self.world.start().await;
            }
            Step::Backup => {
                let dir = self.world.stop_for_changes().await;
                self.old_disk = Some(backup(&dir.join("log")));
                self.old_metadata = Some(backup(&dir.join("metadata")));
                self.world.start().await;
            }
            Step::EmptyDisk { returns } => self.empty_disk(returns).await,
            Step::OldDisk => {
                if let Some(old) = self.old_disk.take() {
                    self.put_back(&old, "log").await;
                    self.lose_disk("records outlived their disk");
                }
            }
            Step::OldMetadata => {
                if let Some(old) = self.old_metadata.take() {
                    self.put_back(&old, "metadata").await;
                }
            }
            Step::Recover => {
                self.world.stop_for_changes().await;
                self.command(&["metadata", "recover"]).await;
                self.world.start().await;
            }
            Step::Rebuild => self.rebuild().await,
        }
        self.restore().await;
        if matches!(step, Step::OldDisk) {
            // The first turn teaches an old log what the bucket has expired since.
            self.maintenance().await;
        }
        self.check().await;
    }

    /// Checks that the bucket alone has all records that have reached it.
    pub(super) async fn finish(mut self) -> BTreeSet<&'static str> {
        self.take(&Step::Maintenance).await;
        self.take(&Step::EmptyDisk { returns: false }).await;
        self.take(&Step::Write { keys: vec![0] }).await;
        self.take(&Step::Maintenance).await;
        self.world.stop().await;
        self.events
    }

    async fn restore(&self) {
        // If the settings no longer explain an emptied chain, the broker must take it for a loss.
        let is_unexplained = |topic: &usize| !Rules::of(&self.world, *topic).ends_tiering;
        if self.purged.iter().any(is_unexplained) {
            self.world.broker().replicas.consent_to_restore(true);
        }
        self.world.restore().await;
    }

    async fn write(&mut self, keys: &[u8]) {
        for (topic, key) in USED
            .iter()
            .flat_map(|topic| keys.iter().map(|key| (*topic, *key)))
        {
            self.serial += 1;
            let now_ms = self.world.now_ms();
            let value = self.serial.to_string();
            let mut builder = BatchBuilder::new(Compression::None, TimestampType::CreateTime, 0);
            builder
                .append(now_ms, Some(&[key]), Some(value.as_bytes()), &[])
                .unwrap();
            let batch = builder.build().unwrap();
            let (code, (offset, _)) = self.world.produce(9, None, topic, batch.to_bytes()).await;
            assert_eq!(code, 0);
            let record = records_of(&batch).remove(0);
            self.oracles[topic].add(ModelRecord { offset, ..record });
        }
    }

    /// Returns `true` if the broker has accepted the changes.
    async fn alter(&mut self, kind: i8, name: &str, changes: Changes) -> bool {
        let changes = changes
            .iter()
            .map(|&(name, value)| alterable(name, value))
            .collect();
        let is_accepted = self.world.alter(kind, name, changes).await.error_code == 0;
        if !is_accepted {
            self.events.insert("a change was refused");
        }
        is_accepted
    }

    async fn maintenance(&mut self) {
        self.world.advance(10);
        self.apply_rules();
        let world = &self.world;
        let now_ms = self.world.now_ms();
        for topic in USED {
            let partition = world.partition(topic);
            let io = &world.broker().io;
            partition.log.appender().roll(now_ms).unwrap();
            world.wait_until_sealed(topic);
            if Rules::of(world, topic).ends_tiering
                && !world.segment_objects(partition.log.topic_id()).is_empty()
            {
                self.purged.insert(topic);
            }
            for _ in 0..2 {
                while world.has_tier && tiering::take_one_turn(&partition, io).await.unwrap() {}
                for leaving in leaving::all(&world.broker().host()) {
                    leaving.step(&[]).unwrap();
                }
            }
            local_retention::apply(&partition, now_ms).unwrap();
            let view = partition.chain().get().map(|chain| chain.view());
            if let Some(tiered) =
                view.and_then(|view| Some(view.log_start_offset()..view.end_offset()?))
            {
                self.oracles[topic].note_chain(tiered);
            }
            let cleaning = io.run(move || {
                let cleaner = LogCleaner::new(CleanerOptions::default());
                let logs = [partition.log.clone()];
                while cleaner.clean_dirtiest(&logs, now_ms).report().is_some() {}
            });
            cleaning.await.unwrap();
        }
    }

    async fn cut(&mut self) {
        if !self.world.has_tier {
            return;
        }
        let cut = self.world.take_cut().await;
        for topic in USED {
            let (id, index) = self.world.partition(topic).identity();
            self.oracles[topic].note_cut(cut.log(id, index).unwrap().resume(0).offsets);
        }
        self.has_cut = true;
        self.purged.clear();
    }

    async fn delete_records(&mut self, topic: usize, part: u8) {
        let offsets = self.world.partition(topic).log.offsets();
        let span = offsets.high_watermark - offsets.log_start;
        let offset = offsets.log_start + span * i64::from(part) / i64::from(u8::MAX);
        if self.world.delete_records(topic, offset).await.0 == 0 {
            self.oracles[topic].delete_below(offset);
        }
    }

    async fn empty_disk(&mut self, returns: bool) {
        self.world.has_tier = true;
        let dir = self.world.stop_for_changes().await.join("log");
        let disk = backup(&dir);
        fs::remove_dir_all(dir).unwrap();
        self.world.start().await;
        let host = self.world.broker().host();
        restore_task::restore_waiting(
            &host,
            &AllCoordinators::of(self.world.broker()),
            &mut Default::default(),
        )
        .await;
        let waiting = host.replicas.waiting_for_restore();
        assert!(host.replicas.led().is_empty(), "H-3");
        assert!(
            waiting
                .iter()
                .all(|partition| partition.1 == Obstacle::Consent),
            "{waiting:?}"
        );
        if returns {
            self.put_back(&disk, "log").await;
            self.events.insert("an emptied disk returned");
        } else {
            host.replicas.consent_to_restore(false);
            self.old_disk = Some(disk);
            self.lose_disk("records outlived their disk");
        }
    }

    async fn put_back(&mut self, old: &TempDir, name: &str) {
        self.world.has_tier = true;
        let dir = self.world.stop_for_changes().await.join(name);
        fs::remove_dir_all(&dir).unwrap();
        copy(old.path(), &dir);
        self.world.start().await;
    }

    async fn rebuild(&mut self) {
        if !self.has_cut {
            return;
        }
        if !self.world.has_tier {
            self.world.has_tier = true;
            self.world.restart().await;
        }
        fs::remove_dir_all(self.world.stop_for_changes().await).unwrap();
        // A rebuild refuses a shorter default retention than the cluster's.
        self.world
            .file
            .retain(|line| !line.starts_with("log.retention.ms"));
        self.world.file.push("log.retention.ms=-1");
        let url = self.world.store_url();
        let mut words = vec!["rebuild", "--from", &url];
        words.extend((!self.purged.is_empty()).then_some("--accept-loss"));
        self.command(&words).await;
        self.old_disk = None;
        self.old_metadata = None;
        self.world.start().await;
        self.lose_disk("records outlived a rebuild");
    }

    /// Runs a command with the settings of the stopped broker.
    async fn command(&self, words: &[&str]) {
        let words = ["strandline"].iter().chain(words).map(ToString::to_string);
        let settings = self
            .world
            .settings()
            .into_iter()
            .map(|setting| format!("--set={setting}"));
        let command = CommandLine::parse_from(words.chain(settings)).command;
        let exit = strandline_env::spawn_blocking(|| strandline_commands::run(command));
        assert_eq!(exit.await.unwrap(), ExitCode::SUCCESS);
    }

    fn lose_disk(&mut self, event: &'static str) {
        for oracle in &mut self.oracles {
            self.events.extend(oracle.lose_disk().then_some(event));
        }
    }

    fn apply_rules(&mut self) {
        for topic in USED {
            let local_start = self.world.partition(topic).log.local_log_start_offset();
            let rules = Rules::of(&self.world, topic);
            self.oracles[topic].apply(rules, local_start, self.world.now_ms());
        }
    }

    async fn check(&mut self) {
        self.apply_rules();
        for topic in USED {
            let offsets = self.world.partition(topic).log.offsets();
            let read = self.read(topic, offsets.log_start).await;
            let is_cold = read
                .first()
                .is_some_and(|record| record.offset < offsets.local_log_start);
            if is_cold && !Rules::of(&self.world, topic).is_tiered {
                self.events
                    .insert("a record was read from the bucket while tiering was off");
            }
            // The tiered records must return with the cold tier.
            let from = if self.world.has_tier {
                0
            } else {
                offsets.local_log_start
            };
            if self.oracles[topic].check(TOPICS[topic], from, read) {
                self.events.insert("a record was removed for a reason");
            }
        }
    }

    async fn read(&self, topic: usize, mut at: Offset) -> Vec<ModelRecord> {
        let mut records = Vec::new();
        let deadline = Deadline::begin();
        let offsets = self.world.partition(topic).log.offsets();
        let config = self.world.partition(topic).config();
        // K-3: even a local record of a tiered topic can need the manifest first.
        let may_wait_below = if config.remote_storage_enable {
            offsets.high_watermark
        } else {
            offsets.local_log_start
        };
        loop {
            let fetched = self.world.fetch(topic, false, at, EVERYTHING).await;
            assert_eq!(fetched.code, 0, "read of {} at {at}", TOPICS[topic]);
            let all = fetched.batches.iter().flat_map(records_of);
            records.extend(all.filter(|record| record.offset >= at));
            match fetched.batches.last() {
                Some(last) => at = last.header().next_offset(),
                // A fetch may be empty while a chunk is loading from the bucket.
                None if at < may_wait_below => assert!(!deadline.is_over(), "nothing at {at}"),
                None => return records,
            }
        }
    }
}

fn backup(dir: &Path) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    copy(dir, folder.path());
    folder
}

//! Tracks the replicas that may lack committed records, or have some that the cluster lacks.
//! Rules: H-3, H-5.
//!
//! A replica is *settled* once it has caught up with a leader, or was compared with the bucket.
//!
//! **Crash safety**: each log directory stores the risk before the broker registers, and keeps it
//! until all replicas are settled. A restart in between therefore ends no wait.

use std::collections::HashSet;
use std::path::PathBuf;

use parking_lot::{Mutex, MutexGuard};
use strandline_log::{Log, LogDir, LogError};
use strandline_metadata::Image;
use strandline_types::{BrokerId, TopicId, TopicPartition};

use crate::disks::log_dirs::LogDirs;

type Key = (TopicId, i32);

/// What happened to the log directories. Each variant includes the earlier ones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum LossRisk {
    #[default]
    None,
    /// Logs may be shorter than they were.
    Short,
    /// The cluster has continued without these logs, so they may have records that it lacks.
    Returned,
    /// A directory is gone, and may only be unmounted.
    Emptied,
}

const NAMES: [(LossRisk, &str); 4] = [
    (LossRisk::None, "settled"),
    (LossRisk::Short, "short"),
    (LossRisk::Returned, "returned"),
    (LossRisk::Emptied, "emptied"),
];

/// This broker's unsettled replicas.
#[derive(Debug, Default)]
pub struct UnsettledReplicas {
    state: Mutex<State>,
    /// Orders the writes to the directories. It is separate, so that a hanging disk blocks no reader.
    writing: Mutex<()>,
}

#[derive(Debug, Default)]
struct State {
    risk: LossRisk,
    /// The quorum's generation when the directories were last settled.
    settled_in: u64,
    generation: u64,
    unsettled: HashSet<Key>,
    /// The directories whose logs were not known to be whole at the start.
    incomplete_dirs: Vec<PathBuf>,
    /// The replicas whose records are already set aside.
    saved: HashSet<Key>,
    accepts_loss: bool,
    /// Whether the cluster has ever used a bucket.
    has_bucket: bool,
}

/// The broker's previous run, as the metadata and the bucket know it.
#[derive(Debug, Clone, Copy)]
pub struct PreviousRun {
    /// Its broker epoch.
    pub epoch: Option<i64>,
    /// Whether it stopped cleanly.
    pub has_ended: bool,
}

impl UnsettledReplicas {
    /// Examines the directories before the broker registers, and stores the result in them. With
    /// `has_instance_disks`, a directory that is gone never returns. Blocks.
    pub fn assess(
        dirs: &LogDirs,
        image: &Image,
        node_id: BrokerId,
        previous: PreviousRun,
        has_instance_disks: bool,
    ) -> Self {
        let used = || dirs.all().iter().filter(|dir| dir.last_broker_epoch() >= 0);
        let stored = || used().map(|dir| read(dir));
        let generation = image.generation();
        let settled_in = stored().map(|stored| stored.1).min().unwrap_or(generation);
        let mut risk = stored().map(|stored| stored.0).max().unwrap_or_default();
        if settled_in != generation
            || used().any(|dir| Some(dir.last_broker_epoch()) < previous.epoch)
        {
            risk = risk.max(LossRisk::Returned);
        }
        let are_all_unsettled = risk != LossRisk::None;
        let intact = dirs.all().iter();
        let intact: Vec<_> = intact
            .filter(|dir| is_complete(dir, previous.epoch, previous.has_ended))
            .collect();
        let mut unsettled = HashSet::new();
        for topic in image.topics().iter() {
            let own = (0..)
                .zip(topic.partitions())
                .filter(|entry| entry.1.replicas.contains(&node_id));
            for (index, _) in own {
                let log = dirs.log(
                    &TopicPartition::new(topic.name().clone(), index),
                    topic.id(),
                );
                let is_intact =
                    log.is_some_and(|log| intact.iter().any(|dir| log.is_in(dir.path())));
                if are_all_unsettled || !is_intact {
                    unsettled.insert((topic.id(), index));
                }
            }
        }
        if image.bucket().is_some() && has_lost_directory(dirs, image, node_id) {
            risk = LossRisk::Emptied;
        }
        if has_instance_disks {
            risk = risk.min(LossRisk::Returned);
        }
        let mut state = State {
            risk: risk.max(LossRisk::Short),
            settled_in,
            generation,
            unsettled,
            incomplete_dirs: (dirs.all().iter())
                .filter(|dir| {
                    are_all_unsettled || !is_complete(dir, previous.epoch, previous.has_ended)
                })
                .map(|dir| dir.path().to_owned())
                .collect(),
            has_bucket: image.bucket().is_some(),
            ..State::default()
        };
        if state.unsettled.is_empty() {
            state.risk = LossRisk::None;
            state.settled_in = generation;
        }
        store(dirs, state.risk, state.settled_in);
        Self {
            state: Mutex::new(state),
            writing: Mutex::default(),
        }
    }

    pub(crate) fn has_any(&self) -> bool {
        self.state.lock().risk != LossRisk::None
    }

    pub(crate) fn contains(&self, key: Key) -> bool {
        self.state.lock().unsettled.contains(&key)
    }

    /// Returns `true` if the log's directory was not known to be whole at the start.
    pub(crate) fn was_incomplete(&self, log: &Log) -> bool {
        let dirs = self.state.lock().incomplete_dirs.clone();
        dirs.iter().any(|dir| log.is_in(dir))
    }

    /// Returns `true` if the replica's place in the ISR proves nothing, because the quorum was
    /// recovered from older metadata.
    pub(crate) fn distrusts_isr(&self, key: Key) -> bool {
        let state = self.state.lock();
        state.settled_in != state.generation && state.unsettled.contains(&key)
    }

    /// Returns `true` if the replica's log, where it is missing or empty, may be on an absent disk.
    pub(crate) fn may_be_unmounted(&self, key: Key) -> bool {
        let state = self.state.lock();
        state.risk == LossRisk::Emptied && state.unsettled.contains(&key)
    }

    /// Returns `true` if the cluster's bucket may have records that the replica has lost.
    pub(crate) fn may_be_saved(&self, key: Key) -> bool {
        let state = self.state.lock();
        state.has_bucket && state.unsettled.contains(&key)
    }

    /// Returns `true` if any of the replica's records may be committed, and exist only here.
    pub(crate) fn may_be_unique(&self, key: Key) -> bool {
        let state = self.state.lock();
        state.risk >= LossRisk::Returned
            && state.unsettled.contains(&key)
            && !state.saved.contains(&key)
    }

    pub(crate) fn note_saved(&self, key: Key) {
        self.state.lock().saved.insert(key);
    }

    pub(crate) fn accepts_loss(&self) -> bool {
        self.state.lock().accepts_loss
    }

    /// Keeps the bucket from replacing a log that is set aside, until an operator agrees. Blocks.
    pub fn await_consent(&self, dirs: &LogDirs) {
        let _writing = self.writing.lock();
        let mut state = self.state.lock();
        state.risk = LossRisk::Emptied;
        store_unlocked(dirs, state);
    }

    /// Stops waiting for absent disks. Blocks.
    pub(crate) fn consent(&self, dirs: &LogDirs, accepts_loss: bool) {
        let _writing = self.writing.lock();
        let mut state = self.state.lock();
        state.accepts_loss |= accepts_loss && state.risk != LossRisk::None;
        if state.risk == LossRisk::Emptied {
            state.risk = LossRisk::Returned;
            store_unlocked(dirs, state);
        }
    }

    /// Adds a replica whose log is about to be filled from the bucket. Blocks.
    pub(crate) fn add(&self, dirs: &LogDirs, key: Key) {
        let _writing = self.writing.lock();
        let mut state = self.state.lock();
        state.unsettled.insert(key);
        if state.risk == LossRisk::None {
            state.risk = LossRisk::Short;
            store_unlocked(dirs, state);
        }
    }

    pub(crate) fn remove(&self, key: Key) {
        self.state.lock().unsettled.remove(&key);
    }

    /// Removes the replicas that are settled by now, and with the last one the stored risk. Blocks.
    pub(crate) fn settle(&self, dirs: &LogDirs, is_settled: impl Fn(Key) -> bool) {
        // The test takes the locks of partitions, whose holders may ask for this state.
        let keys: Vec<_> = self.state.lock().unsettled.iter().copied().collect();
        let settled: HashSet<_> = keys.into_iter().filter(|key| is_settled(*key)).collect();
        let _writing = self.writing.lock();
        let mut state = self.state.lock();
        state.unsettled.retain(|key| !settled.contains(key));
        if state.unsettled.is_empty() && state.risk != LossRisk::None {
            let generation = state.generation;
            *state = State {
                settled_in: generation,
                generation,
                ..State::default()
            };
            store_unlocked(dirs, state);
        }
    }
}

/// Records that a directory has all records of the quorum's `generation`. Blocks.
pub fn note_settled(dir: &LogDir, generation: u64) -> Result<(), LogError> {
    write(dir, LossRisk::None, generation)
}

/// Returns `true` if the directory cannot have lost records since the broker's last run.
pub(crate) fn is_complete(dir: &LogDir, last_epoch: Option<i64>, has_ended: bool) -> bool {
    // If the last run shut down cleanly but the directory does not show that, the directory is a
    // snapshot taken during that run.
    let knows_end = !has_ended || dir.was_closed_cleanly();
    dir.is_complete(last_epoch) && knows_end
}

/// Returns `true` if a directory of the last registration is absent, and no used one replaces it.
fn has_lost_directory(dirs: &LogDirs, image: &Image, node_id: BrokerId) -> bool {
    let has_new = dirs.all().iter().any(|dir| dir.last_broker_epoch() < 0);
    let Some(broker) = image.cluster().broker(node_id) else {
        return has_new;
    };
    let is_here = |id| {
        let id = TopicId(id).to_string();
        dirs.all().iter().any(|dir| dir.directory_id() == id)
    };
    let has_fewer = dirs.all().len() < broker.log_dirs.len();
    (has_new || has_fewer) && !broker.log_dirs.iter().copied().all(is_here)
}

fn read(dir: &LogDir) -> (LossRisk, u64) {
    let Some(text) = dir.standing() else {
        return (LossRisk::None, 0);
    };
    let (name, generation) = text.split_once(' ').unwrap_or_default();
    let risk = NAMES
        .iter()
        .find(|entry| entry.1 == name)
        .map(|entry| entry.0);
    (
        risk.unwrap_or(LossRisk::Short),
        generation.trim().parse().unwrap_or(0),
    )
}

fn write(dir: &LogDir, risk: LossRisk, generation: u64) -> Result<(), LogError> {
    match read(dir) == (risk, generation) {
        true => Ok(()),
        false => dir.set_standing(&format!("{} {generation}", NAMES[risk as usize].1)),
    }
}

fn store_unlocked(dirs: &LogDirs, state: MutexGuard<'_, State>) {
    let risk = state.risk;
    let generation = state.settled_in;
    drop(state);
    store(dirs, risk, generation);
}

fn store(dirs: &LogDirs, risk: LossRisk, generation: u64) {
    for dir in dirs.online() {
        match write(dir, risk, generation) {
            Ok(()) | Err(LogError::Closed) => {}
            Err(error) => {
                let dir = dir.path().display();
                tracing::warn!(%dir, %error, "cannot record which logs must be compared with the bucket");
            }
        }
    }
}

//! The work of keeping a local copy of each small compacted chain on every replica. Rules: K-7.
//!
//! A follower learns the chain's version from its leader, so it reads the bucket only after a change.

use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use strandline_log::COPIES_FOLDER;
use strandline_partition::work::{Key, Kind, Need, Outcome, Room};
use strandline_tiering::{ChainCopy, ChainFacts, TieringError};
use strandline_types::{BrokerId, Offset};

use crate::host::Host;
use crate::partition::Partition;
use crate::partition::copies::Held;
use crate::peers::{Answer, Question};
use crate::reads::cleaned;
use crate::suspicion;
use crate::work::scheduler::{Job, Scan, Work};

/// The objects of a larger chain are not copied.
const MAX_CHAIN_BYTES: u64 = 32 << 20;
/// All copies take at most this much, and a fiftieth of the smallest disk. The smallest chains go first.
const MAX_BYTES: u64 = 1 << 30;
const DISK_DIVISOR: u64 = 50;
const PARALLEL: usize = 8;

/// [`ChainFacts`] as they travel between brokers.
pub(crate) type Facts = (u32, Offset, Offset, u64);

/// The copy that a job must make.
#[derive(Clone, Copy)]
struct Wanted {
    facts: ChainFacts,
    /// When this version was the newest.
    at_ms: i64,
    with_objects: bool,
}

pub(crate) struct Copying {
    host: Host,
    /// The directories on the disks. `None` until they were loaded.
    folders: Option<HashMap<PathBuf, Option<Key>>>,
}

impl Copying {
    pub(crate) fn new(host: &Host) -> Self {
        let host = host.clone();
        let folders = None;
        Self { host, folders }
    }

    /// Removes the copies of partitions that are gone, or may not use them again. Returns the budget.
    async fn tidy(&mut self, partitions: &[Arc<Partition>]) -> Option<u64> {
        let host = self.host.clone();
        let copies = &self.host.replicas.broker_context().copies;
        if self.folders.is_none() {
            self.folders = Some(self.host.io.run(move || load(&host)).await.ok()?);
        }
        let folders = self.folders.as_mut()?;
        let is_live = |partition: &&Arc<Partition>| {
            copies
                .get(partition.identity())
                .is_none_or(|held| !held.is_outdated || cleaned::is_recent_copy(partition, &held))
        };
        let needed: HashSet<_> = partitions
            .iter()
            .filter(is_live)
            .map(|partition| folder_of(partition))
            .collect();
        // A partition that waits for its restore comes back.
        let waits = |key: Key| {
            self.host.replicas.is_assigned(key) && self.host.replicas.hosted_by_id(key).is_none()
        };
        let unused: Vec<_> = folders
            .extract_if(|path, key| !needed.contains(path) && !key.is_some_and(waits))
            .collect();
        for key in unused.iter().filter_map(|folder| folder.1) {
            copies.any(key).inspect(|held| copies.discard(key, held));
        }
        folders.extend(
            partitions
                .iter()
                .map(|partition| (folder_of(partition), Some(partition.identity()))),
        );
        if partitions.is_empty() && unused.is_empty() {
            return None;
        }
        let dirs = Arc::clone(&self.host.log_dirs);
        let on_disk = move || {
            for (path, _) in unused {
                // The next start removes what is left.
                let _ = std::fs::remove_dir_all(path);
            }
            let disk = dirs
                .online()
                .filter_map(|directory| Some(directory.space()?.0))
                .min();
            disk.map_or(MAX_BYTES, |bytes| MAX_BYTES.min(bytes / DISK_DIVISOR))
        };
        self.host.io.run(on_disk).await.ok()
    }

    /// Returns the newest version of each chain that this broker or the leader knows.
    async fn versions(&self, partitions: &[Arc<Partition>]) -> HashMap<Key, ChainFacts> {
        let mut known = HashMap::new();
        let mut asked = HashMap::<BrokerId, Vec<Key>>::new();
        for partition in partitions {
            let leader = partition.replica().followed_leader();
            match leader {
                Some((id, _)) => asked.entry(id).or_default().push(partition.identity()),
                None => {
                    known.extend(of_chain(partition).map(|facts| (partition.identity(), facts)))
                }
            }
        }
        let peer_brokers = self
            .host
            .replicas
            .broker_context()
            .health
            .peer_brokers
            .get();
        let ask = async |(id, keys): (BrokerId, Vec<Key>)| match peer_brokers?
            .ask(id, Question::Chains(keys.clone()))
            .await
        {
            Ok(Answer::Chains(facts)) => Some(keys.into_iter().zip(facts)),
            _ => None,
        };
        for (key, facts) in join_all(asked.into_iter().map(ask))
            .await
            .into_iter()
            .flatten()
            .flatten()
        {
            known.extend(facts.map(|(version, cleaned_end, end, bytes)| {
                (
                    key,
                    ChainFacts {
                        version,
                        cleaned_end,
                        end,
                        bytes,
                    },
                )
            }));
        }
        known
    }
}

impl Work for Copying {
    const KIND: Kind = Kind::Copy;
    const FAILURE: &'static str = "cannot copy a compacted chain to the disk, will try again";

    fn room(&mut self) -> Room {
        Room::of(PARALLEL)
    }

    fn interval(&self) -> Option<Duration> {
        Some(Duration::from_secs(1))
    }

    async fn scan(&mut self) -> Scan {
        let mut partitions = self.host.replicas.compacted_in_bucket();
        let mut scan = Scan {
            checked: partitions.len(),
            due: Vec::new(),
        };
        partitions.retain(|partition| partition.may_have_cleaned_chain());
        let Some(mut budget) = self.tidy(&partitions).await else {
            return scan;
        };
        let now_ms = self.host.clock.now_ms();
        let versions = self.versions(&partitions).await;
        let facts = |partition: &Partition| versions.get(&partition.identity()).copied();
        partitions.sort_by_key(|partition| facts(partition).map(|chain| chain.bytes));
        for partition in partitions {
            let held = observe(&partition, facts(&partition), now_ms);
            let Some(facts) = facts(&partition).or(held.as_ref().map(|held| held.copy.facts))
            else {
                continue;
            };
            let fits = (1..=MAX_CHAIN_BYTES.min(budget)).contains(&facts.bytes);
            budget -= facts.bytes * u64::from(fits);
            let is_due = held.is_none_or(|held| {
                let is_unsaved = held.confirmed_ms - held.saved_ms
                    > cleaned::slack_ms(&partition.config()).max(60_000) / 4;
                is_unsaved
                    || versions.contains_key(&partition.identity())
                        && (held.is_outdated || held.copy.has_objects() != fits)
            });
            if is_due && !partition.log.disk().is_full() {
                let wanted = Wanted {
                    facts,
                    at_ms: now_ms,
                    with_objects: fits,
                };
                partition.remember(Kind::Copy, Some(Arc::new(wanted)));
                scan.due.push((partition, Need::default()));
            }
        }
        scan
    }

    fn start(&mut self, Job { partition, .. }: Job) -> BoxFuture<'static, Outcome> {
        let host = self.host.clone();
        Box::pin(async move {
            let wanted = partition
                .remember(Kind::Copy, None)
                .and_then(|memory| memory.downcast::<Wanted>().ok());
            let Some(wanted) = wanted else {
                return Outcome::SKIPPED;
            };
            let renewed = renew(&host, &partition, *wanted).await;
            // The scan that has removed a deleted partition's copy may have run before these writes.
            if !host.replicas.is_assigned(partition.identity()) {
                let copies = &partition.broker_context.copies;
                let folder = folder_of(&partition);
                copies
                    .any(partition.identity())
                    .inspect(|held| copies.discard(partition.identity(), held));
                let _ = host.io.run(move || std::fs::remove_dir_all(folder)).await;
            }
            match renewed {
                Ok(()) => Outcome::DONE,
                Err(error) => {
                    suspicion::suspect_object(&partition, &error);
                    tracing::debug!(partition = %partition.id, %error, "cannot copy the chain yet");
                    // Tiering reports an outage, and the log directory a bad disk.
                    Outcome::failed("", false)
                }
            }
        })
    }
}

/// Returns the version of each chain that this broker leads, as far as it knows it.
pub(crate) fn answer(host: &Host, keys: &[Key]) -> Vec<Option<Facts>> {
    let facts = |key: &Key| {
        let partition = host.replicas.by_id(key.0, key.1).ok()?;
        let held = partition.broker_context.copies.get(*key);
        let held = held.filter(|held| {
            held.led_since
                .is_some_and(|epoch| partition.has_led_since(epoch))
        });
        let facts = of_chain(&partition).or(held.map(|held| held.copy.facts))?;
        Some((facts.version, facts.cleaned_end, facts.end, facts.bytes))
    };
    keys.iter().map(facts).collect()
}

fn of_chain(partition: &Partition) -> Option<ChainFacts> {
    partition.term_epoch()?;
    Some(ChainFacts::of(partition.chain().get()?.view().manifest()))
}

/// Records what the newest version says about the copy, and returns that.
fn observe(partition: &Partition, newest: Option<ChainFacts>, now_ms: i64) -> Option<Held> {
    let copies = &partition.broker_context.copies;
    let key = partition.identity();
    let monotonic_ms = partition.clock.monotonic_ms();
    let slack_ms = cleaned::slack_ms(&partition.config());
    if let Some(newest) = newest {
        copies.delays_round(key, newest, slack_ms, monotonic_ms);
    }
    let is_recent = cleaned::is_recent_copy(partition, &copies.get(key)?);
    let epoch = partition.term_epoch();
    copies.change(key, |held| {
        held.is_outdated = newest.map_or(held.is_outdated, |newest| newest != held.copy.facts);
        if newest.is_some() && !held.is_outdated {
            held.confirmed_ms = now_ms;
            held.unconfirmed_since_ms = None;
        } else {
            held.unconfirmed_since_ms.get_or_insert(monotonic_ms);
            if epoch.is_some() && is_recent && !held.is_outdated {
                held.confirmed_ms = now_ms;
                held.led_since = epoch;
            }
        }
        held.clone()
    })
}

async fn renew(host: &Host, partition: &Partition, wanted: Wanted) -> Result<(), TieringError> {
    let Wanted {
        facts,
        at_ms,
        with_objects,
    } = wanted;
    let copies = &partition.broker_context.copies;
    let key = partition.identity();
    let folder = folder_of(partition);
    let save = async |copy: Arc<ChainCopy>, at_ms| {
        let saved = host.io.run(move || copy.save(at_ms).map(|()| copy)).await;
        Ok::<_, TieringError>(saved.map_err(|_| TieringError::Cancelled)??)
    };
    let keep = |copy: Arc<ChainCopy>| {
        let unconfirmed_since_ms = None;
        let led_since = None;
        let is_outdated = false;
        copies.set(
            key,
            Held {
                copy,
                confirmed_ms: at_ms,
                saved_ms: at_ms,
                unconfirmed_since_ms,
                is_outdated,
                led_since,
            },
        );
    };
    let held = copies.get(key);
    let is_same = held.as_ref().is_some_and(|held| held.copy.facts == facts);
    if let Some(held) = held
        .as_ref()
        .filter(|held| is_same && (with_objects || !held.copy.has_objects()))
    {
        if held.confirmed_ms != held.saved_ms {
            save(Arc::clone(&held.copy), held.confirmed_ms).await?;
            copies.change(key, |stored| stored.saved_ms = held.confirmed_ms);
        }
        if held.copy.has_objects() == with_objects {
            return Ok(());
        }
    } else if !with_objects || held.is_none() {
        // The facts need no store, and let the log serve the later records.
        keep(save(Arc::new(ChainCopy::of_facts(&folder, facts)), at_ms).await?);
    }
    if with_objects {
        let remote = partition.chain().open().await?;
        if ChainFacts::of(remote.view().manifest()) != facts && partition.term_epoch().is_none() {
            remote.chain().refresh().await?;
        }
        keep(Arc::new(remote.copy_to(&folder, at_ms).await?));
    }
    Ok(())
}

fn folder_of(partition: &Partition) -> PathBuf {
    let (id, index) = partition.identity();
    partition
        .log
        .log_dir()
        .join(COPIES_FOLDER)
        .join(format!("{id}.{index}"))
}

/// Loads the copies of the last run, and returns their directories. Blocks.
fn load(host: &Host) -> HashMap<PathBuf, Option<Key>> {
    let key_of = |path: &Path| {
        let (id, index) = path.file_name()?.to_str()?.split_once('.')?;
        let key = (id.parse().ok()?, index.parse().ok()?);
        let (copy, confirmed_ms) = ChainCopy::load(path)?;
        let held = Held {
            copy: Arc::new(copy),
            confirmed_ms,
            saved_ms: confirmed_ms,
            unconfirmed_since_ms: Some(host.clock.monotonic_ms()),
            is_outdated: false,
            led_since: None,
        };
        host.replicas.broker_context().copies.set(key, held);
        Some(key)
    };
    let listed = host
        .log_dirs
        .online()
        .filter_map(|directory| std::fs::read_dir(directory.path().join(COPIES_FOLDER)).ok());
    listed
        .flatten()
        .flatten()
        .map(|entry| (entry.path(), key_of(&entry.path())))
        .collect()
}

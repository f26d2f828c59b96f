//! The order of the steps of `strandline rebuild`.

use std::collections::HashSet;
use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use prometheus_client::registry::Registry;
use strandline_bucket::{Bucket, bucket_options};
use strandline_config::{BrokerConfig, LiveConfig};
use strandline_cut::stored_image::default_retention;
use strandline_cut::{
    Cut, CutError, CutStore, Discovered, Heartbeat, KeptCuts, LivenessCheck, ObjectId, Voters,
};
use strandline_env::{Clock, random_uuid};
use strandline_hosting::LogDirs;
use strandline_hosting::disks::unsettled_replicas::note_settled;
use strandline_log::{LogDirOptions, TailBudget};
use strandline_metadata::{
    BucketRecord, Reading, create_from_image, dynamic_configs, new_cluster_id, retired,
};
use strandline_tiering::{CopyMark, LastRun, RemoteTier, RemoteTierOptions};
use strandline_types::BrokerId;
use uuid::Uuid;

use crate::exit::{Output, format_error};
use crate::liveness;
use crate::progress::ProgressDisplay;
use crate::rebuild::error::RebuildError;
use crate::rebuild::logs::LogWriter;
use crate::rebuild::metadata::Changes;
use crate::rebuild::options::RebuildOptions;
use crate::rebuild::plan::{Plan, Planner};
use crate::rebuild::report::{Progress, print};
use crate::rebuild::source::{self, Source};
use crate::rebuild::target::Target;
use crate::rebuild::transactions::{Point, Transactions};
use crate::rebuild::{access, steps, summary};

const TAIL_BYTES: usize = 16 << 20;

/// Why [`rebuild_at_start`] has failed.
#[derive(Debug)]
pub enum NotRebuilt {
    /// The node's settings have another meaning in the cluster. Nothing was changed.
    OlderCluster,
    /// Any other cause, as text for the operator.
    Failed(String),
}

/// Rebuilds a lost cluster on a node with instance disks, which then starts. It accepts no loss.
pub fn rebuild_at_start(config: BrokerConfig, cluster: Option<String>) -> Result<(), NotRebuilt> {
    let options = RebuildOptions {
        from: config.store_url.clone(),
        cluster,
        // The node has the same settings as before its loss.
        ignore_acls: true,
        ..RebuildOptions::default()
    };
    let rebuild = || {
        let target = Target::open(&config)?;
        if target.copy_id().is_some() {
            return Err(RebuildError::Refused(
                "a rebuild with --as-copy has not finished: run it again".to_owned(),
            ));
        }
        run_in(target, config, &options)
    };
    rebuild()
        .map(|output| {
            print(
                output
                    .text
                    .split(" Start it with")
                    .next()
                    .unwrap_or_default(),
            )
        })
        .map_err(|error| match error {
            RebuildError::OlderCluster => NotRebuilt::OlderCluster,
            error => NotRebuilt::Failed(format_error(&error)),
        })
}

/// Rebuilds a cluster on this node. Prints the plan first, and returns the rest of the report.
pub(crate) fn run(config: BrokerConfig, options: &RebuildOptions) -> Result<Output, RebuildError> {
    check_node(&config)?;
    run_in(Target::open(&config)?, config, options)
}

fn run_in(
    mut target: Target,
    config: BrokerConfig,
    options: &RebuildOptions,
) -> Result<Output, RebuildError> {
    let runtime = tokio::runtime::Runtime::new().map_err(RebuildError::Runtime)?;
    let text = runtime.block_on(async {
        let clock = Clock::system();
        let settings = bucket_options(&config, &clock);
        let rebuild = Rebuild {
            bucket: Bucket::open_existing(&config.store_url, settings, &mut Registry::default())?,
            node_id: BrokerId(config.settings.node_id),
            live: LiveConfig::new(config),
            progress: Progress::default(),
            options,
            clock,
        };
        let display = ProgressDisplay::new();
        let result = tokio::select! {
            result = rebuild.run(&mut target) => result,
            never = display.show(|_| rebuild.progress.line(), &rebuild.clock) => never,
        };
        display.end();
        result
    })?;
    Ok(Output {
        text,
        has_problems: false,
    })
}

fn check_node(config: &BrokerConfig) -> Result<(), RebuildError> {
    let is_voter = config
        .voters
        .iter()
        .any(|voter| voter.node_id.0 == config.settings.node_id);
    let why = if !config.settings.is_broker() || config.is_in_cluster() && !is_voter {
        "the node gets both the records and the metadata, so it must be a broker and one of controller.quorum.voters"
    } else if !config.settings.remote_log_storage_system_enable {
        "the node needs the bucket: set remote.log.storage.system.enable=true"
    } else {
        return Ok(());
    };
    Err(RebuildError::Refused(why.to_owned()))
}

struct Rebuild<'a> {
    options: &'a RebuildOptions,
    bucket: Arc<Bucket>,
    live: LiveConfig,
    node_id: BrokerId,
    clock: Clock,
    progress: Progress,
}

impl Rebuild<'_> {
    async fn run(&self, target: &mut Target) -> Result<String, RebuildError> {
        self.progress.begin("listing the bucket", 0);
        let own_id = self.live.get().strandline.cluster_id.clone();
        let wanted = self
            .options
            .cluster
            .as_deref()
            .or(own_id.as_deref().filter(|_| !self.options.as_copy));
        let old_id = source::choose_cluster(&self.bucket, wanted).await?;
        if wanted.is_none() {
            source::name_skipped_copies(&self.bucket, &old_id).await?;
        }
        let cut_store = CutStore::new(Arc::clone(&self.bucket), &old_id);
        let old_tier = self.tier(&old_id)?;
        // This fails for an unfinished copy of a bucket.
        old_tier.find_identity().await?;
        let new_id = self.new_id(&old_id, own_id, target).await?;
        self.bucket.probe().await?;
        let discovered = cut_store.discover().await?;
        if !self.options.as_copy {
            self.progress
                .begin("checking that the cluster has stopped", 0);
            if !liveness::has_stopped(&LivenessCheck::take(&cut_store, &discovered.runs).await?)
                .await?
            {
                return Err(RebuildError::Refused(
                    "the cluster is still alive and writes to the bucket: nothing was changed. Stop all its brokers first, or use --as-copy to \
                     create a second cluster".to_owned(),
                ));
            }
        }
        let source = source::read(&cut_store, &old_id, self.options.cut, &self.live.get()).await?;
        if retired::reading(&source.image) == Reading::Older
            && !self.live.get().older_cluster_objections.is_empty()
        {
            return Err(RebuildError::OlderCluster);
        }
        self.live
            .set_dynamic(dynamic_configs(&source.image, self.node_id));
        let (mut plan, mut lost) = self
            .plan(&cut_store, &source, &old_tier, &discovered)
            .await?;
        target.begin(self.options.as_copy.then_some(&new_id))?;
        let damaged = steps::download(
            &cut_store,
            &source.cut,
            &plan,
            target.spool(),
            &self.progress,
        )
        .await?;
        if !damaged.is_empty() {
            lost.extend(damaged);
            plan.partitions
                .iter_mut()
                .for_each(|partition| partition.lay_out(&lost));
            print(&summary::partitions(
                &source,
                plan.partitions
                    .iter()
                    .filter(|partition| partition.layout.is_damaged),
            ));
            self.check_damage(&source, &plan)?;
        }
        steps::split_segments(&mut plan, target.spool(), &lost).await?;
        let bucket_id = random_uuid();
        if self.options.as_copy {
            self.mark_copy(&new_id, old_id).await?;
        } else {
            claim(&cut_store, &source, bucket_id, &self.live.get()).await?;
        }
        let tier = self.tier(&new_id)?;
        tier.replace_identity(bucket_id).await?;
        let copy = self.options.as_copy.then_some(&tier);
        steps::take_chains(&mut plan, copy, &lost, self.clock.now_ms(), &self.progress).await?;
        self.finish(&source, &plan, &discovered, &new_id, bucket_id, target)
            .await
    }

    /// Writes the node's directories for the cluster and the bucket with these ids, and releases them.
    async fn finish(
        &self,
        source: &Source,
        plan: &Plan,
        discovered: &Discovered,
        cluster_id: &str,
        bucket_id: Uuid,
        target: &Target,
    ) -> Result<String, RebuildError> {
        let tier = self.tier(cluster_id)?;
        let brokers = self.brokers();
        let epochs = discovered
            .runs
            .iter()
            .filter_map(|found| Some(found.run?.broker_epoch));
        let changes = Changes {
            cluster_id,
            bucket: BucketRecord {
                id: bucket_id,
                url: self.live.get().store_url.clone(),
            },
            node_id: self.node_id,
            brokers: &brokers,
            now_ms: self.clock.now_ms(),
            rebuilds: source.cut.rebuilds.saturating_add(1),
            seen_offset: epochs.fold(source.cut.metadata_offset, i64::max),
            epochs: plan
                .partitions
                .iter()
                .map(|partition| {
                    (
                        (partition.topic_id, partition.id.partition),
                        partition.epoch,
                    )
                })
                .collect(),
        };
        let text = self.write_node(source, plan, &changes, target).await?;
        if tier
            .find_identity()
            .await?
            .is_none_or(|identity| identity.id != bucket_id)
        {
            return Err(RebuildError::Refused("another rebuild of this cluster has started in the meantime, and replaces this one".to_owned()));
        }
        tier.note_run(LastRun {
            broker_epoch: changes.offset(),
            has_ended: true,
        })
        .await?;
        target.finish()?;
        Ok(text)
    }

    /// Marks the copy, and gives it a heartbeat whose timeout protects it until its broker writes one.
    async fn mark_copy(&self, copy_id: &str, source_id: String) -> Result<(), RebuildError> {
        let source = Some(source_id);
        CopyMark::Copy { source }
            .write(&self.bucket, copy_id)
            .await?;
        self.tier(copy_id)?.separate_tables().await?;
        let heartbeat = Heartbeat {
            timeout_ms: self.live.get().heartbeat_timeout_ms(),
            cut: 0,
            confirmed_ms: 0,
            writer: None,
        };
        let cut_store = CutStore::new(Arc::clone(&self.bucket), copy_id);
        Ok(cut_store.beat(heartbeat, &Voters::default()).await?)
    }

    fn tier(&self, cluster_id: &str) -> Result<RemoteTier, RebuildError> {
        let bucket = Arc::clone(&self.bucket);
        let cache_dir = self.live.get().cache_dir.clone();
        let mut options = RemoteTierOptions::new(bucket, cluster_id, self.node_id, cache_dir);
        options.cache_disk_bytes = Some(0);
        Ok(RemoteTier::open(options, &mut Registry::default())?)
    }

    /// Returns the id of the rebuilt cluster. `own_id` is `strandline.cluster.id`.
    async fn new_id(
        &self,
        old_id: &str,
        own_id: Option<String>,
        target: &Target,
    ) -> Result<String, RebuildError> {
        let refuse = |text: String| Err(RebuildError::Refused(text));
        if !self.options.as_copy {
            return match own_id.filter(|id| id != old_id) {
                Some(id) => refuse(format!(
                    "strandline.cluster.id is {id}, but the cluster is {old_id}"
                )),
                None => Ok(old_id.to_owned()),
            };
        }
        let id = own_id
            .or(target.copy_id().map(str::to_owned))
            .unwrap_or_else(new_cluster_id);
        let has_run = !CutStore::new(Arc::clone(&self.bucket), &id)
            .numbers()
            .await?
            .is_empty();
        if has_run
            || target.copy_id() != Some(&id) && self.tier(&id)?.find_identity().await?.is_some()
        {
            return refuse(format!(
                "the bucket already holds cluster {id}: give the copy another strandline.cluster.id, or none"
            ));
        }
        Ok(id)
    }

    /// Makes and prints the plan. Also returns the cut's missing objects.
    async fn plan(
        &self,
        cut_store: &CutStore,
        source: &Source,
        tier: &RemoteTier,
        discovered: &Discovered,
    ) -> Result<(Plan, HashSet<ObjectId>), RebuildError> {
        let config = self.live.get();
        if !self.options.ignore_acls {
            access::check_authorizer(&source.image, &config)?;
        }
        let own = default_retention(&config);
        let old = source.cut.retention;
        if own.is_shorter_than(old) {
            return Err(RebuildError::Refused(format!(
                "this node's default retention is shorter than the cluster's, and would delete its records: set log.retention.ms={} and \
                 log.retention.bytes={} on all nodes",
                old.ms, old.bytes
            )));
        }
        let mut lost: HashSet<_> = source.cut.objects.keys().copied().collect();
        for id in cut_store.list_objects().await? {
            lost.remove(&id);
        }
        let planner = Planner {
            source,
            tier,
            config: &config,
            progress: &self.progress,
        };
        let mut plan = planner.plan(&discovered.partitions, &lost).await?;
        plan.notes.extend(
            lost.iter()
                .map(|id| format!("'{}' is missing", cut_store.object_key(*id))),
        );
        let kept = KeptCuts(cut_store).numbers().await?;
        if self
            .options
            .cut
            .is_some_and(|number| kept.contains(&number))
        {
            plan.start_from_kept_cut(self.options.as_copy, &lost);
        }
        for number in kept
            .into_iter()
            .filter(|number| *number != source.cut.number)
        {
            plan.notes.push(format!("cut {number} is kept because it has records that later cuts lack: --cut {number} starts from it"));
        }
        let without_producers = steps::check_producers(cut_store, &plan).await?;
        plan.is_damaged |= !without_producers.is_empty();
        plan.notes.extend(without_producers);
        print(&summary::plan(source, &plan));
        self.check_damage(source, &plan)?;
        Ok((plan, lost))
    }

    fn check_damage(&self, source: &Source, plan: &Plan) -> Result<(), RebuildError> {
        let is_damaged = !source.damage.is_empty()
            || plan.is_damaged
            || plan
                .partitions
                .iter()
                .any(|partition| partition.layout.is_damaged);
        if is_damaged && !self.options.accept_loss {
            return Err(RebuildError::Refused(
                "objects are damaged, missing or left out, as listed above: the bucket was not changed. Restore them, or add --accept-loss to continue \
                 without them".to_owned(),
            ));
        }
        Ok(())
    }

    fn brokers(&self) -> Vec<BrokerId> {
        let mut ids: Vec<_> = self.options.brokers.iter().copied().map(BrokerId).collect();
        ids.sort();
        ids.dedup();
        if self.live.get().is_in_cluster() {
            ids
        } else {
            vec![self.node_id]
        }
    }

    /// Writes the logs and the metadata. Returns the rest of the report.
    async fn write_node(
        &self,
        source: &Source,
        plan: &Plan,
        changes: &Changes<'_>,
        target: &Target,
    ) -> Result<String, RebuildError> {
        let config = self.live.get();
        let options = LogDirOptions::new(
            changes.cluster_id,
            self.node_id,
            TailBudget::new(TAIL_BYTES),
        );
        let dirs = LogDirs::open(&config.log_dirs, &options)?;
        if let Some(path) = dirs.lost().next() {
            return Err(RebuildError::Refused(format!(
                "cannot open the log directory {}",
                path.display()
            )));
        }
        let incomplete = plan
            .partitions
            .iter()
            .filter(|partition| partition.is_incomplete());
        let incomplete = incomplete.map(|partition| {
            let point = Point {
                ms: partition.recovery_point_ms(source.cut.taken_ms),
                is_cut: partition.is_from_earlier_cut(),
            };
            (partition.id.clone(), point)
        });
        let writer = Arc::new(LogWriter {
            dirs,
            spool: target.spool().to_owned(),
            clock: self.clock.clone(),
            transactions: RwLock::new(Transactions::new(source.cut.taken_ms, incomplete.collect())),
            ends: Mutex::default(),
            notes: Mutex::default(),
        });
        steps::write_logs(plan, &writer, &self.live, &self.progress).await?;
        self.progress.begin("flushing the logs", 0);
        let image = changes.apply(&plan.image)?;
        for dir in writer.dirs.all() {
            note_settled(dir, image.generation())?;
            // The node reports these logs as complete, so that it can lead without waiting for other replicas.
            dir.begin_run(changes.offset(), true)?;
            dir.close()?;
        }
        let offset = changes.offset().cast_unsigned();
        create_from_image(&config.metadata_log_dir, self.node_id, &image, offset).await?;
        let mut text = summary::transactions(&writer.transactions.read());
        text.extend(
            writer
                .notes
                .lock()
                .iter()
                .map(|note| format!("Note: {note}\n")),
        );
        text += &summary::warnings(plan, &image);
        let others = if config.is_in_cluster() {
            " When it is ready, start the other nodes with empty directories."
        } else {
            ""
        };
        Ok(format!(
            "{text}Node {} now holds cluster {}, with {} partition(s). Start it with strandline.store.url={}.{others}",
            self.node_id,
            changes.cluster_id,
            plan.partitions.len(),
            config.store_url
        ))
    }
}

/// Continues the cuts under a new bucket id, which stops the old cluster's cut coordinator.
async fn claim(
    cut_store: &CutStore,
    source: &Source,
    bucket_id: Uuid,
    config: &BrokerConfig,
) -> Result<(), RebuildError> {
    let mut metadata = source.cut.metadata;
    if let Some(skipped) = &source.skipped {
        KeptCuts(cut_store).add(skipped).await?; // H-4
        // Replay brokers and a repeated rebuild take the users and ACLs from this cut.
        metadata = source::save_metadata(cut_store, source, config).await?;
    }
    let cut = Cut {
        number: source.newest + 1,
        rebuilds: source.cut.rebuilds.saturating_add(1),
        bucket_id,
        metadata,
        ..source.cut.clone()
    };
    match cut_store.commit(&cut).await {
        Err(CutError::Outpaced(_)) => Err(RebuildError::Refused(
            "the cluster is still alive, or another rebuild has begun: there is a newer cut"
                .to_owned(),
        )),
        committed => Ok(committed?),
    }
}

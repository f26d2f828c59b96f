//! The calls of the operator's commands. Any broker takes them, unless a comment names the leader.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use strandline_balancer::messages::Report;
use strandline_config::units::spell_duration;
use strandline_types::{BrokerId, UndoKey};

use crate::history::{
    DeletionOutlook, KeptCut, Rewinds, TakenCut, Undoable, Upload, Uploading, Waiting,
};
use crate::import;
use crate::index::{IndexRequest, Reach};
use crate::tables::{RepairTable, Repairing, StateQuery, StateRequest, TableCost};

/// How long a broker may wait for the controller during a call about the balancer, in ms.
pub const BALANCER_TIMEOUT_MS: i32 = 10_000;

crate::calls! {
    /// Lists what can be undone, of one topic or of all.
    pub ListUndo(Option<String>) -> Vec<Undoable>, "undelete_list";
    /// Says what could be undone after this topic's deletion.
    pub PreviewDeletion(String) -> DeletionOutlook, "deletion_preview";
    /// Undoes a change.
    pub Undelete(Undo) -> (), "undelete";
    /// Makes a change final.
    pub Purge(UndoKey) -> (), "purge";
    /// Lists the partitions that wait for a restore.
    pub ListWaiting -> Vec<Waiting>, "restore_list";
    /// Lets those partitions continue from the bucket.
    pub Restore(RestoreConsent) -> (), "restore";
    /// Lists the finished rewinds whose stamp is above this one.
    pub ListRewinds(i64) -> Rewinds, "rewind_list";
    /// Moves the partitions that wait for these brokers to running ones. Returns them.
    pub Abandon(LostBrokers) -> Vec<Waiting>, "restore_gone";
    /// Like [`Undelete`], but first deletes the topic that has the name.
    pub Replace(Undo) -> (), "undelete_replace";
    /// Lists the topics for which this broker accepts records that are past their retention, with their age in ms.
    pub ListLateTopics -> BTreeMap<String, i64>, "late_topic_list";
    /// Lists the topics that have too few replicas.
    pub ListFragileTopics -> FragileTopics, "fragile_topic_list";
    /// Says what ACLs hide from the caller.
    pub DescribeView -> View, "view";
    /// Tests new connections between the nodes, and returns one line for each cause of a failure.
    pub SurveyLinks -> Vec<String>, "link_survey";
    /// Takes a cut.
    pub TakeCut -> TakenCut, "cut";
    /// Lists the kept cuts.
    pub ListKeptCuts -> Vec<KeptCut>, "cut_list";
    /// Removes a kept cut.
    pub PurgeCut(u64) -> (), "cut_purge";
    /// Makes the leader upload records now.
    pub StartUpload(Upload) -> Vec<Uploading>, "upload";
    /// Asks the leader for the progress of such an upload.
    pub DescribeUpload(Upload) -> Vec<Uploading>, "upload_status";
    /// Asks the leader how far the search index of each partition reaches.
    pub DescribeIndex(IndexRequest) -> Vec<Reach>, "index_status";
    /// Makes the leader check and repair a table.
    pub StartRepair(RepairTable) -> Vec<Repairing>, "repair_table";
    /// Asks the leader for the progress of such a repair.
    pub DescribeRepair(RepairTable) -> Vec<Repairing>, "repair_table_status";
    /// Asks the leader for the query of a table's current state.
    pub CurrentState(StateRequest) -> Vec<StateQuery>, "current_state";
    /// Estimates the fees of a topic's table, if it has one.
    pub EstimateTable(String) -> Option<TableCost>, "table_cost";
    /// Estimates the fees that a `max.compaction.lag.ms` causes, if they are worth a mention.
    pub EstimateLag(Lag) -> Option<LagCost>, "lag_cost";
    /// Executes a subcommand of `strandline import`.
    pub Import(Box<import::Command>) -> import::Report, "import";

    /// Moves all replicas off the broker. Repeating it is safe, as for the next three.
    pub Drain(BrokerId) -> (), "drain";
    /// Ends the broker's drain.
    pub Undrain(BrokerId) -> (), "undrain";
    /// Requests that the cluster is balanced.
    pub Balance -> (), "balance";
    /// Withdraws that request.
    pub CancelBalance -> (), "balance_cancel";
    /// Returns the plan for the current drains.
    pub PlanDrain -> Report, "drain_plan";
    /// Returns the plan that balances the cluster.
    pub PlanBalance -> Report, "balance_plan";
}

/// The content of [`Undelete`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Undo {
    /// The change.
    pub key: UndoKey,
    /// The name of a restored topic.
    pub name: String,
    /// Whether the topic may return without records that a broker still has to save in a cut.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accepts_loss: bool,
}

/// The reply to [`ListFragileTopics`].
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct FragileTopics {
    /// The topics that take no writes with `acks=all` while one broker is stopped.
    pub blocked_by_a_stop: BTreeSet<String>,
    /// The topics with a partition that has fewer replicas than intended.
    pub lacking_replicas: BTreeSet<String>,
    /// The replicated topics that can acknowledge a write with one copy.
    #[serde(default)]
    pub acknowledging_one_copy: BTreeSet<String>,
    /// The topics that lose their own `min.insync.replicas=1` when the metadata's level is raised.
    #[serde(default)]
    pub with_lowered_minimum: BTreeSet<String>,
}

/// The reply to [`DescribeView`]. It names no resource.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct View {
    /// Whether a topic exists that the caller may not describe, apart from the internal ones.
    pub hides_topics: bool,
    /// The same for the internal topics.
    pub hides_internal_topics: bool,
    /// Whether the caller may describe every possible topic, including the deleted ones.
    pub may_describe_all_topics: bool,
    /// Whether its list of groups has every group.
    pub may_list_all_groups: bool,
    /// Whether it may describe every possible transactional id.
    pub may_describe_all_transactions: bool,
    /// `None` without Describe on the cluster.
    pub hidden: Option<PartitionCounts>,
}

/// The state of the partitions of some topics.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct PartitionCounts {
    /// The topics, without the internal ones.
    pub topics: usize,
    /// Their partitions, and those of the internal topics.
    pub partitions: usize,
    /// The partitions without a leader.
    pub offline: usize,
    /// Those with a replica that is not in sync.
    pub under_replicated: usize,
    /// Those that are offline or under-replicated.
    pub faulty: usize,
    /// Those that are offline, or under-replicated and below `min.insync.replicas`.
    pub under_min_isr: usize,
    /// The number of leaders, by broker id.
    pub leaders: BTreeMap<i32, usize>,
    /// The number of replicas, by broker id.
    pub replicas: BTreeMap<i32, usize>,
}

/// The content of [`Abandon`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LostBrokers {
    /// The brokers that will never return.
    pub brokers: Vec<BrokerId>,
    /// Whether to change nothing.
    pub is_dry_run: bool,
}

/// The content of [`Restore`].
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct RestoreConsent {
    /// Whether the partitions may do without damaged or missing objects.
    pub accepts_loss: bool,
}

/// The content of [`EstimateLag`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Lag {
    /// The current one of this topic.
    OfTopic(String),
    /// This default of the brokers in ms, for the topics that inherit it.
    Default(i64),
}

/// The monthly fees for the requests that a lag demands, if each partition gets a few records all the time.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LagCost {
    /// The lag in ms.
    pub lag_ms: i64,
    /// For one partition, in the currency of the broker's price list.
    pub fees_per_partition: f64,
    /// The number of compacted partitions that have this lag.
    pub partitions: usize,
    /// Says whose prices these are.
    pub prices: String,
}

impl std::fmt::Display for LagCost {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "a max.compaction.lag.ms of {} costs about ${:.2} a month in requests for {} compacted partition{} (${:.2} per partition) if each gets records all the time. A longer lag lowers that. The estimate uses {}",
            spell_duration(self.lag_ms),
            self.fees_per_partition * self.partitions as f64,
            self.partitions,
            if self.partitions == 1 { "" } else { "s" },
            self.fees_per_partition,
            self.prices
        )
    }
}

//! Hands out the broker's budget for the work that only `segment.ms` asks for. Rules: K-8.
//!
//! `strandline_partition::tiering::budget` has the rules.

use std::sync::Arc;

use strandline_config::TableFormat;
use strandline_partition::tiering as plan;
use strandline_partition::tiering::budget::Consequences;
use strandline_partition::work::{Kind, Store};

use crate::partition::Partition;
use crate::partition::broker_context::BrokerContext;
use crate::tier_state::snapshot;

/// Gives one of the `waiting` partitions a grant, if the budget allows it, and starts its work.
pub(super) fn give_next(context: &BrokerContext, waiting: &[Arc<Partition>]) -> Option<()> {
    // The grants of a whole outage would otherwise be used at once.
    if context.pressures().store == Store::Down {
        return None;
    }
    let with_grants = waiting.iter().filter_map(|partition| {
        let grants = partition.replica().term()?.tiering.grants;
        Some((partition, grants))
    });
    let now = snapshot::now(&waiting.first()?.clock);
    let budget = *context.budget.lock();
    let partition = budget.choose(with_grants, now.monotonic_ms)?;
    let with_upload = plan::wants_granted_upload(&snapshot::current(partition, now)?, now);
    let config = partition.config();
    let after = Consequences {
        is_compacted: config.cleanup_policy.compact,
        has_table: config.strandline_table_format != TableFormat::None,
        followers: partition.others_in_sync().len(),
    };
    partition.with_progress(partition.term_epoch()?, |progress| {
        let mut budget = context.budget.lock();
        budget.grant(&mut progress.grants, with_upload, after, now.monotonic_ms);
    })?;
    partition.ask_for(match with_upload {
        true => Kind::Tiering,
        false => Kind::Compaction,
    });
    Some(())
}

//! Lists this broker's disks and faults.

use std::collections::HashSet;

use strandline_cut_writer::unprotected_topics;
use strandline_hosting::tier_state::lag;
use strandline_hosting::{PartitionError, health, late_topics, repair};
use strandline_reports::health::Disk;
use strandline_types::TopicPartition;

use crate::backend::Node;
use crate::reports::messages::{Loss, RefusedTlsFiles, Status};

/// Uploads that fail for a shorter time need no operator.
const MIN_FAILING_MS: i64 = 60_000;

/// May block on a disk.
pub(crate) fn measure(node: &Node, started_ms: i64) -> Status {
    let host = &node.host;
    let verdict = health::verdict(&node.host);
    let open = host.log_dirs.all().iter().map(|dir| {
        let is_hanging = verdict
            .dirs
            .iter()
            .any(|checked| checked.is_hanging && checked.path == dir.path());
        let faults = [
            ("offline", dir.is_offline()),
            ("hanging", is_hanging),
            ("full", dir.is_full()),
        ];
        let space = if is_hanging { None } else { dir.usage() };
        (
            dir.path(),
            space,
            faults.iter().find(|fault| fault.1).map(|fault| fault.0),
        )
    });
    let lost = host
        .log_dirs
        .lost()
        .map(|path| (path, None, Some("offline")));
    let disks = open.chain(lost).map(|(path, space, fault)| Disk {
        path: path.display().to_string(),
        total_bytes: space.map(|(used, free)| used + free),
        free_bytes: space.map(|space| space.1),
        fault: fault.map(str::to_owned),
    });
    let now_ms = host.clock.now_ms();
    let waiting = host.replicas.waiting_for_restore().into_iter();
    let waiting = HashSet::from_iter(waiting.map(|(id, _)| id));
    let damage = repair::findings(host);
    let recovery = node.backend.recovery();
    let unprotected = unprotected_topics(host, recovery.point_ms.unwrap_or(started_ms));
    let losses = unprotected.into_iter().map(|(topic, loss)| Loss {
        topic,
        reason: loss.exposure.name().to_owned(),
        records: loss.records,
        since_ms: loss.since_ms,
        delays_recovery_point: loss.exposure.delays_recovery_point(),
    });
    let store_fault = node.backend.store_fault();
    let refused = node.backend.refused_tls_files().into_iter();
    let refused_tls_files = Vec::from_iter(refused.map(|files| RefusedTlsFiles {
        listener: files.listener,
        cause: files.cause,
        is_lockout: files.lockout.is_some(),
    }));
    let mut status = Status {
        losses: losses.collect(),
        has_refused_tls_files: !refused_tls_files.is_empty(),
        refused_tls_files,
        exposed_listeners: node.backend.exposed_listeners(),
        key_set_faults: node.backend.key_set_faults(),
        damaged_on_disk: damage.on_disk,
        damaged_in_bucket: damage.in_bucket,
        scrubbed_ms: damage.scrubbed_ms,
        import_lag_ms: node.backend.import_lag_ms(),
        late_topics: late_topics(&host.replicas).into_keys().collect(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        started_ms,
        disks: disks.collect(),
        recovery,
        is_store_failing: store_fault.is_some(),
        store_fault,
        is_store_watched: true,
        failing_partitions: 0,
        is_unreachable: verdict.is_unreachable,
        is_metadata_log_hanging: node.metadata.is_log_hanging(),
        unserved_partitions: 0,
        offline_partitions: Vec::new(),
        failed_logs: 0,
        are_dead_letters_failing: node.backend.are_dead_letters_failing(),
        overdue_partitions: 0,
        partitions_to_restore: waiting.len(),
        logs_set_aside: host.log_dirs.strays().folders,
    };
    for partition in host
        .replicas
        .led()
        .iter()
        .filter(|partition| partition.check_online().is_ok())
    {
        if partition.config().remote_storage_enable {
            status.overdue_partitions +=
                usize::from(lag::is_overdue(partition, lag::tier_lag(partition, now_ms)));
            status.failing_partitions += usize::from(lag::failing_ms(partition) > MIN_FAILING_MS);
        }
    }
    add_unserved(&mut status, node, &waiting);
    status
}

/// Asks for each partition that this broker should lead, as a client's request would.
fn add_unserved(status: &mut Status, node: &Node, waiting: &HashSet<TopicPartition>) {
    for topic in node.metadata.image().topics().iter() {
        let all = topic.partitions().iter().zip(0..);
        for (_, index) in all.filter(|(partition, _)| partition.leader == Some(node.id)) {
            let found = node.host.replicas.by_id(topic.id(), index);
            let Err(error) = found.and_then(|partition| partition.check_online()) else {
                continue;
            };
            let has_failed = matches!(error, PartitionError::Storage);
            status.unserved_partitions += 1;
            status.failed_logs += usize::from(has_failed);
            if has_failed || waiting.contains(&TopicPartition::new(topic.name().clone(), index)) {
                status.offline_partitions.push((topic.id(), index));
            }
        }
    }
}

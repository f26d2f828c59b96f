//! Runs the replication simulation.

use strandline_bucket::BucketErrorKind;
use strandline_config::{BrokerConfig, Machine, Overrides, Sources, TopicConfig, TopicKind};
use strandline_metadata::RequestError;
use strandline_simulation::{ShortSegments, StartFault, World, default_settings, for_each_seed};

/// Applies the broker's real retry rules to a simulated fault.
fn retries(fault: StartFault) -> bool {
    match fault {
        StartFault::ControllerSilent => RequestError::Timeout.is_undecided(),
        StartFault::ControllerReplaced => RequestError::Unavailable(String::new()).is_undecided(),
        StartFault::ClockSkew => {
            let response = "status code: 403 Forbidden: <Code>RequestTimeTooSkewed</Code>";
            BucketErrorKind::from_response(response).is_some_and(BucketErrorKind::is_retriable)
        }
    }
}

#[test]
fn no_committed_record_is_lost() {
    let mut totals = [0; 5];
    let histories = for_each_seed(1000, |seed| {
        for (total, count) in totals.iter_mut().zip(World::run(seed, retries).counts()) {
            *total += count as u64;
        }
    });
    // The partition must make progress despite the faults.
    let [committed, acknowledged, tiered, expired, in_cuts] = totals.map(|total| total / histories);
    assert!(
        committed > 20 && acknowledged > 10 && tiered > 20 && expired > 5 && in_cuts > 20,
        "too little progress in {histories} runs: {totals:?}"
    );
}

// H-3: in this history, a stale replica whose last epoch is later than that of the cut's records leads.
#[test]
fn a_later_epoch_does_not_replace_the_records_of_a_cut() {
    assert!(World::run(5125, retries).counts()[0] > 0);
}

// K-8
#[test]
fn short_segments_share_a_budget_that_delays_nothing_else() {
    for_each_seed(6, |seed| {
        for partitions in [1, 12, 100] {
            let run = ShortSegments::run(seed, partitions);
            let is_prompt = partitions > 1 || (1..=30_000).contains(&run.longest_wait_ms);
            assert!(
                (20..=40).contains(&run.most_requests_per_minute)
                    && is_prompt
                    && run.unfairness <= 1
                    && run.longest_overrun_ms <= 1000,
                "{partitions} partitions: {run:?}"
            );
        }
    });
}

#[test]
fn the_simulated_defaults_are_those_of_a_new_cluster() {
    let machine = Machine {
        memory_bytes: 16 << 30,
        processors: 2,
        disk_total_bytes: &|_| 1 << 40,
        host_name: "box".into(),
        current_dir: "/data".into(),
    };
    let loaded = BrokerConfig::load(&Sources::default(), &machine).unwrap();
    let broker = loaded.config;
    let topic = TopicConfig::resolve(&Overrides::default(), &broker, TopicKind::User).unwrap();
    let ours = default_settings();
    assert_eq!(
        (ours.remote_storage_enable, ours.is_cheap, ours.is_deleting),
        (
            topic.remote_storage_enable,
            topic.strandline_tier_cheap_defaults_enable,
            topic.cleanup_policy.delete
        )
    );
    for (name, simulated, real) in [
        ("segment.ms", ours.segment_ms, topic.segment_ms),
        ("retention.ms", ours.retention_ms, topic.retention_ms),
        (
            "retention.bytes",
            ours.retention_bytes,
            topic.retention_bytes,
        ),
        (
            "local.retention.ms",
            ours.local_retention_ms,
            topic.local_retention_ms,
        ),
        (
            "local.retention.bytes",
            ours.local_retention_bytes,
            topic.local_retention_bytes,
        ),
        (
            "remote.copy.lag.ms",
            ours.remote_copy_lag_ms,
            topic.remote_copy_lag_ms,
        ),
        (
            "remote.copy.lag.bytes",
            ours.remote_copy_lag_bytes,
            topic.remote_copy_lag_bytes,
        ),
        (
            "the upload delay",
            ours.max_delay_ms,
            topic.strandline_tier_max_delay_ms,
        ),
        (
            "the sweeps",
            ours.sweep_interval_ms,
            broker.strandline.tier_sweep_interval_ms,
        ),
        (
            "the retention checks",
            ours.retention_check_interval_ms,
            broker.settings.log_retention_check_interval_ms,
        ),
    ] {
        assert_eq!(simulated, real, "{name}");
    }
}

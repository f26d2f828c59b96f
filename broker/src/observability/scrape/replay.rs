//! The metrics of a replay broker.

use strandline_telemetry::Page;

use crate::broker::Broker;

pub(super) fn write(page: &mut Page, broker: &Broker) {
    let Some(replay) = broker.replay() else {
        return;
    };
    let status = replay.status();
    page.gauge(
        &["strandline_replay_cut"],
        "Number of the source's cut that this replay broker serves",
        status.cut,
    );
    if status.cut > 0 {
        let lag_ms = broker
            .clock
            .now_ms()
            .saturating_sub(status.confirmed_ms)
            .max(0);
        page.gauge(
            &["strandline_replay_lag_seconds"],
            "Time since the source last confirmed that this cut was current",
            lag_ms as f64 / 1000.0,
        );
    }
    page.gauge(
        &["strandline_replay_store_silence_seconds"],
        "Time since the store last responded to a poll",
        broker.clock.since(status.contact).as_secs_f64(),
    );
    page.gauge(
        &["strandline_replay_open_partitions"],
        "Partitions of the source that clients have used in the last ten minutes",
        replay.open_partitions(),
    );
}

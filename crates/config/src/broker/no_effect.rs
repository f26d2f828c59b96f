//! The settings that Kafka can change at runtime, but that have no meaning in Strandline.
//!
//! The broker validates, stores and describes them, so that tools can manage them. This table must
//! hold no security setting, because an operator would rely on its effect.

use crate::def::{Setting, boolean, int, list, long};
use crate::group::consumer::CONSUMER_OVERRIDES;
use crate::group::share::SHARE_OVERRIDES;

const THREADS: &str = "Has no effect. Strandline does not have this thread pool.";
const BUFFER: &str = "Has no effect. Strandline does not have this buffer.";
const GROUPS: &str = "Has no effect. Strandline has no streams groups.";

const fn ignored(setting: Setting, doc: &'static str) -> Setting {
    Setting {
        dynamic: true,
        doc,
        ..setting
    }
}

/// One row per setting, sorted by name.
#[rustfmt::skip]
pub(crate) const NO_EFFECT: &[Setting] = &[
    ignored(boolean("follower.fetch.last.tiered.offset.enable", "false").keeps_data(), "Has no effect. A new replica always starts after the last tiered record."),
    ignored(boolean("group.consumer.assignor.offload.enable", "true").default_of(CONSUMER_OVERRIDES), THREADS),
    ignored(int("group.coordinator.cached.buffer.max.bytes", "1048588").at_least(524_288).keeps_data(), BUFFER),
    ignored(int("group.share.assignment.interval.ms", "1000").between(0, 15_000).default_of(SHARE_OVERRIDES), "Has no effect. A share group is assigned without a delay."),
    ignored(boolean("group.share.assignor.offload.enable", "true").default_of(SHARE_OVERRIDES), THREADS),
    ignored(int("group.streams.assignment.interval.ms", "1000").between(0, 15_000).keeps_data(), GROUPS),
    ignored(boolean("group.streams.assignor.offload.enable", "true").keeps_data(), GROUPS),
    ignored(list("metric.reporters", "org.apache.kafka.common.metrics.JmxReporter").keeps_data(), "Has no effect. Strandline runs no Java classes. Read its metrics from the HTTP listener."),
    ignored(int("num.io.threads", "8").at_least(1).keeps_data(), THREADS),
    ignored(int("num.network.threads", "3").at_least(1).keeps_data(), THREADS),
    ignored(int("num.replica.fetchers", "1").at_least(1).keeps_data(), THREADS),
    ignored(long("remote.log.index.file.cache.total.size.bytes", "1073741824").at_least(1).keeps_data(), "Has no effect. Strandline keeps no index files of tiered segments."),
    ignored(int("remote.log.manager.expiration.thread.pool.size", "10").at_least(1).keeps_data(), THREADS),
    ignored(int("remote.log.manager.follower.thread.pool.size", "2").at_least(1).keeps_data(), THREADS),
    ignored(int("remote.log.reader.threads", "10").at_least(1).keeps_data(), THREADS),
    ignored(int("share.coordinator.cached.buffer.max.bytes", "1048588").at_least(524_288).keeps_data(), BUFFER),
];

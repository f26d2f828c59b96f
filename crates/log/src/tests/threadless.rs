//! A directory without threads, and a `LocalLog` without a `Log`. A test builds only the parts that it
//! needs, and decides when the writer runs.

use std::path::Path;
use std::sync::{Arc, Weak};

use strandline_env::Clock;
use strandline_types::{TopicId, TopicName, TopicPartition};

use crate::config::LogConfig;
use crate::dir::DirShared;
use crate::local_log::LocalLog;
use crate::log::Log;
use crate::log_parts::LogParts;
use crate::partition_metadata;
use crate::reserve::DiskReserve;
use crate::tail::TailBudget;

pub(crate) fn dir(path: &Path) -> Arc<DirShared> {
    let reserve = DiskReserve::open(path, 0);
    DirShared::new(
        path.into(),
        TailBudget::new(1 << 20),
        16,
        reserve,
        Clock::system(),
    )
}

/// Creates an empty log in the log directory at `path`.
pub(crate) fn local_log(path: &Path, config: LogConfig) -> Arc<LocalLog> {
    let partition = TopicPartition::new(TopicName::new("t").unwrap(), 0);
    let topic_id = TopicId::random();
    let folder = path.join(partition.to_string());
    std::fs::create_dir(&folder).unwrap();
    partition_metadata::write(&folder, topic_id).unwrap();
    let parts = LogParts::empty(partition, topic_id, folder.into(), config, 0);
    Arc::new(LocalLog::new(parts, &dir(path), Weak::<Log>::new()))
}

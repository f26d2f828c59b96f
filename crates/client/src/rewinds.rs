//! Reads which partitions have continued from an earlier end, as all partitions of a restored topic do.

use std::time::Duration;

use strandline_calls::commands::ListRewinds;
use strandline_calls::history::{Rewinds, Rewound};

use crate::calls::try_ask;
use crate::client::Client;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The partitions of a topic that has just been restored.
#[derive(Debug, Default)]
pub struct Loading {
    /// Those that serve again.
    pub rewound: Vec<Rewound>,
    /// Whether these are all.
    pub is_done: bool,
}

/// Sorts the rewinds, so that the many partitions of the internal topics do not hide the others.
pub fn sorted(mut rewinds: Rewinds) -> Rewinds {
    rewinds.partitions.sort_by_key(|rewound| {
        (
            rewound.topic.starts_with("__"),
            rewound.topic.clone(),
            rewound.partition,
        )
    });
    rewinds
        .torn
        .sort_by_key(|torn| (torn.topic.clone(), torn.partition));
    rewinds
}

/// Waits until all partitions of a topic have a rewind after `stamp`, or until `max_wait` has passed.
/// The topic is restored, so a failure only leaves its losses unknown.
pub async fn await_topic(
    client: &impl Client,
    topic: &str,
    stamp: i64,
    max_wait: Duration,
) -> Loading {
    let clock = client.clock();
    let began = clock.instant();
    let mut loading = Loading::default();
    while !loading.is_done && clock.since(began) < max_wait {
        clock.sleep(POLL_INTERVAL).await;
        if let Some(rewinds) = try_ask(client, &ListRewinds(stamp)).await {
            loading.rewound = sorted(rewinds).partitions;
            loading.rewound.retain(|rewound| rewound.topic == topic);
        }
        if let Ok(leaders) = client.leaders(topic).await {
            loading.is_done = loading.rewound.len() >= leaders.len();
        }
    }
    loading
}

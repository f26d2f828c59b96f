//! Decides which broker to ask next, and when metadata is stale, without I/O.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strandline_config::HostPort;
use strandline_types::TopicId;

/// Adding partitions causes no error, so only the age can reveal it.
const MAX_AGE: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(crate) struct Routes {
    bootstrap: Vec<HostPort>,
    pub(crate) brokers: BTreeMap<i32, HostPort>,
    /// The addresses for requests that any broker serves, best first.
    pub(crate) candidates: Vec<HostPort>,
    /// Whether any broker has ever responded.
    pub(crate) has_connected: bool,
    /// The leader of each partition by topic, and when it was read.
    leaders: BTreeMap<String, (Arc<[i32]>, Instant)>,
    /// The id that each pinned topic must keep.
    pub(crate) pinned: BTreeMap<String, TopicId>,
}

impl Routes {
    pub(crate) fn new(bootstrap: Vec<HostPort>) -> Self {
        Self {
            candidates: bootstrap.clone(),
            bootstrap,
            ..Self::default()
        }
    }

    /// Replaces the brokers. The bootstrap servers remain candidates, because all brokers may move.
    pub(crate) fn set_brokers(&mut self, brokers: BTreeMap<i32, HostPort>) {
        // A broker that is starting may know none.
        if brokers.is_empty() {
            return;
        }
        self.candidates.retain(|candidate| {
            self.bootstrap
                .iter()
                .chain(brokers.values())
                .any(|known| known == candidate)
        });
        for address in brokers.values() {
            if !self.candidates.contains(address) {
                self.candidates.push(address.clone());
            }
        }
        self.brokers = brokers;
    }

    /// Returns another broker that advertises the address of this one.
    pub(crate) fn sharing(&self, id: i32, address: &HostPort) -> Option<i32> {
        let mut all = self.brokers.iter();
        let found = all.find(|(other, at)| **other != id && at.canonical() == address.canonical());
        found.map(|(other, _)| *other)
    }

    /// Makes an address the first candidate. Those before it have been slower, and become the last.
    pub(crate) fn prefer(&mut self, address: &HostPort) {
        let at = self
            .candidates
            .iter()
            .position(|candidate| candidate == address);
        self.candidates.rotate_left(at.unwrap_or(0));
    }

    /// Makes an address the last candidate.
    pub(crate) fn avoid(&mut self, address: &HostPort) {
        self.candidates
            .sort_by_key(|candidate| candidate == address);
    }

    /// Forgets the leaders, and the broker that named them, whose metadata may be stale.
    pub(crate) fn refresh(&mut self) {
        self.leaders.clear();
        if let Some(first) = self.candidates.first().cloned() {
            self.avoid(&first);
        }
    }

    /// Returns `None` if the topic's metadata must be read again.
    pub(crate) fn leaders(&self, topic: &str, now: Instant) -> Option<Arc<[i32]>> {
        let (leaders, read) = self.leaders.get(topic)?;
        (now.duration_since(*read) < MAX_AGE).then(|| Arc::clone(leaders))
    }

    pub(crate) fn set_leaders(&mut self, topic: &str, leaders: Arc<[i32]>, now: Instant) {
        self.leaders.insert(topic.to_owned(), (leaders, now));
    }
}

#[cfg(test)]
mod tests {
    use strandline_env::Clock;

    use super::*;

    fn at(port: u16) -> HostPort {
        HostPort {
            host: "broker".to_owned(),
            port,
        }
    }

    fn ports(routes: &Routes) -> Vec<u16> {
        routes
            .candidates
            .iter()
            .map(|candidate| candidate.port)
            .collect()
    }

    #[test]
    fn slow_and_failed_brokers_are_asked_last() {
        let mut routes = Routes::new(vec![at(1), at(2), at(3)]);
        routes.prefer(&at(2));
        assert_eq!(ports(&routes), [2, 3, 1]);
        routes.avoid(&at(3));
        assert_eq!(ports(&routes), [2, 1, 3]);
        routes.refresh();
        assert_eq!(ports(&routes), [1, 3, 2]);
    }

    #[test]
    fn only_bootstrap_servers_outlast_their_brokers() {
        let mut routes = Routes::new(vec![at(1)]);
        routes.set_brokers([(1, at(1)), (2, at(2))].into());
        assert_eq!(ports(&routes), [1, 2]);
        routes.set_brokers([(2, at(3))].into());
        routes.set_brokers(BTreeMap::new());
        assert_eq!(ports(&routes), [1, 3]);
    }

    #[test]
    fn leaders_expire_by_age_and_at_a_refresh() {
        let mut routes = Routes::default();
        let now = Clock::system().instant();
        routes.set_leaders("t", [1].into(), now);
        assert!(routes.leaders("t", now + MAX_AGE / 2).is_some());
        assert!(routes.leaders("t", now + MAX_AGE).is_none());
        routes.refresh();
        assert!(routes.leaders("t", now).is_none());
    }
}

//! The limits on reads from the bucket: per broker, per user and per consumer group (F-63).

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, RandomState};

use strandline_config::{BrokerConfig, NamedRates};
use strandline_security::{FairShares, Ledger, Rate};

/// The broker's budgets may be saved for this long, in ms.
const SHARED_BURST_MS: f64 = 1000.0;

/// What a limit counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Unit {
    Bytes,
    /// Reads of one partition.
    Requests,
}

impl Unit {
    pub(super) const ALL: [Self; 2] = [Self::Bytes, Self::Requests];

    /// Returns the label in the metrics.
    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Bytes => "remote_byte_rate",
            Self::Requests => "remote_request_rate",
        }
    }
}

/// The sender of a fetch.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reader<'a> {
    pub(super) user: &'a str,
    pub(super) client_id: &'a str,
    /// The limited groups that the fetch belongs to.
    pub(super) groups: &'a [String],
}

/// The limits in the settings. The arrays are indexed by [`Unit`].
#[derive(Debug)]
pub(super) struct RemoteLimits {
    shared: [Option<Rate>; 2],
    users: [NamedRates; 2],
    groups: [NamedRates; 2],
    burst_ms: f64,
}

impl RemoteLimits {
    pub(super) fn new(config: &BrokerConfig) -> Self {
        let kafka = &config.settings;
        let own = &config.strandline;
        let shared = |limit: i64| {
            (limit < i64::MAX).then_some(Rate {
                per_second: limit as f64,
                burst_ms: SHARED_BURST_MS,
            })
        };
        // The settings were validated when they were read.
        let named = |text: &str| NamedRates::parse(text).unwrap_or_default();
        Self {
            shared: [
                shared(kafka.remote_log_manager_fetch_max_bytes_per_second),
                shared(own.remote_fetch_max_requests_per_second),
            ],
            users: [
                named(&own.remote_fetch_user_bytes_per_second),
                named(&own.remote_fetch_user_requests_per_second),
            ],
            groups: [
                named(&own.remote_fetch_group_bytes_per_second),
                named(&own.remote_fetch_group_requests_per_second),
            ],
            burst_ms: config.quota_burst_ms(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        let mut named = self.users.iter().chain(&self.groups);
        self.shared == [None; 2] && named.all(|rates| rates.names().next().is_none())
    }

    /// Returns `true` if a limit may apply to a user's reads.
    pub(super) fn may_limit(&self, user: &str) -> bool {
        self.shared != [None; 2]
            || self.users.iter().any(|rates| rates.of(user).is_some())
            || !self.groups().is_empty()
    }

    /// Returns the groups that have a limit.
    pub(super) fn groups(&self) -> BTreeSet<&str> {
        self.groups.iter().flat_map(NamedRates::names).collect()
    }

    /// Returns the bytes that a reader may save, or `usize::MAX` without a limit.
    pub(super) fn burst_bytes(&self, reader: Reader<'_>) -> usize {
        let own = self.own(Unit::Bytes, reader).map(|(_, rate)| rate);
        let rates = own.chain(self.shared[Unit::Bytes as usize]);
        let bursts = rates.map(|rate| (rate.per_second * rate.burst_ms / 1000.0) as usize);
        bursts.min().unwrap_or(usize::MAX)
    }

    /// Returns the owners and rates of the limits of a reader's user and groups.
    fn own<'a>(
        &'a self,
        unit: Unit,
        reader: Reader<'a>,
    ) -> impl Iterator<Item = (Owner<'a>, Rate)> {
        let users = &self.users[unit as usize];
        let groups = &self.groups[unit as usize];
        let of_groups = reader.groups.iter();
        let of_groups = of_groups.map(|group| (Owner::Group(group), groups.of(group)));
        let all = of_groups.chain([(Owner::User(reader.user), users.of(reader.user))]);
        let burst_ms = self.burst_ms;
        all.filter_map(move |(owner, limit)| {
            limit.map(|per_second| {
                (
                    owner,
                    Rate {
                        per_second,
                        burst_ms,
                    },
                )
            })
        })
    }
}

/// The clients that share an allowance.
#[derive(Debug, Hash)]
enum Owner<'a> {
    User(&'a str),
    Group(&'a str),
    ClientId(&'a str),
}

/// The recent reads of all clients of this broker.
#[derive(Debug, Default)]
pub(super) struct RemoteUse {
    hasher: RandomState,
    ledger: Ledger,
    shares: [FairShares; 2],
}

impl RemoteUse {
    /// Adds to a reader's use. Returns the time until it is within all its limits again, in ms.
    pub(super) fn charge(
        &mut self,
        limits: &RemoteLimits,
        reader: Reader<'_>,
        unit: Unit,
        amount: f64,
        now_ms: i64,
    ) -> i64 {
        let mut wait_ms = 0;
        for (owner, rate) in limits.own(unit, reader) {
            let allowance = self.ledger.of(self.hasher.hash_one((unit, owner)));
            wait_ms = wait_ms.max(allowance.charge(amount, rate, now_ms));
        }
        if let Some(rate) = limits.shared[unit as usize] {
            // A group has one part of its user's share, however many members it has.
            let group = reader.groups.first();
            let part = group.map_or(Owner::ClientId(reader.client_id), |id| Owner::Group(id));
            let key = (
                self.hasher.hash_one(reader.user),
                self.hasher.hash_one(part),
            );
            wait_ms = wait_ms.max(self.shares[unit as usize].charge(key, amount, rate, now_ms));
        }
        wait_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // F-63
    #[test]
    fn members_share_the_allowance_of_their_group_and_each_user_has_its_own() {
        let bytes = |text| [NamedRates::parse(text).unwrap(), NamedRates::default()];
        let limits = RemoteLimits {
            shared: [None; 2],
            users: bytes("*:1000"),
            groups: bytes("a:100"),
            burst_ms: 1000.0,
        };
        let mut used = RemoteUse::default();
        let group = ["a".to_owned()];
        let mut read = |user, groups, unit, amount| {
            let reader = Reader {
                user,
                client_id: user,
                groups,
            };
            let wait_ms = used.charge(&limits, reader, unit, amount, 0);
            (wait_ms, limits.burst_bytes(reader))
        };
        assert_eq!(read("b", &group[..], Unit::Bytes, 100.0), (0, 100));
        assert_eq!(read("c", &group[..], Unit::Bytes, 50.0), (500, 100));
        assert_eq!(read("c", &group[..], Unit::Requests, 1e6), (0, 100));
        // This user has the name of the group.
        assert_eq!(read("a", &[], Unit::Bytes, 1000.0), (0, 1000));
        assert_eq!(read("b", &[], Unit::Bytes, 1000.0), (100, 1000));
    }
}

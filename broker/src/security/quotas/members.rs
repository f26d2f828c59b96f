//! The members of the groups that have a quota. A Fetch request names no group, so the broker
//! recognizes a member by its client id, its address and its assigned partitions.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;

use strandline_group_coordinator::{GroupState, assigned_partitions};
use strandline_types::TopicPartition;

/// A member as its coordinator describes it: client id, client host and assignment.
pub(crate) type Described<'a> = (&'a str, &'a str, &'a [u8]);

/// The last known members, by group and client id.
#[derive(Debug, Default)]
pub(super) struct Members(BTreeMap<String, HashMap<String, Vec<Member>>>);

#[derive(Debug)]
struct Member {
    address: IpAddr,
    partitions: BTreeMap<String, BTreeSet<i32>>,
}

impl Members {
    /// Replaces the members of a group. A rebalancing group shows no assignments although its
    /// members may keep reading, so its previous members remain.
    pub(super) fn update<'a>(
        &mut self,
        group: &str,
        state: &str,
        described: impl Iterator<Item = Described<'a>>,
    ) {
        let rebalancing = [
            GroupState::PreparingRebalance,
            GroupState::CompletingRebalance,
        ];
        if rebalancing.iter().any(|each| each.as_str() == state) {
            return;
        }
        let mut members: HashMap<_, Vec<_>> = HashMap::new();
        for (client_id, host, assignment) in described {
            let address = host.trim_start_matches('/').parse::<IpAddr>();
            if let Ok(address) = address
                && let Some(partitions) = assigned_partitions(assignment)
            {
                let address = address.to_canonical();
                let same_id = members.entry(client_id.to_owned()).or_default();
                same_id.push(Member {
                    address,
                    partitions,
                });
            }
        }
        self.0.insert(group.to_owned(), members);
    }

    /// Forgets all other groups.
    pub(super) fn retain(&mut self, groups: &BTreeSet<&str>) {
        self.0.retain(|group, _| groups.contains(group.as_str()));
    }

    pub(super) fn count(&self) -> usize {
        self.0
            .values()
            .flat_map(HashMap::values)
            .map(Vec::len)
            .sum()
    }

    /// Returns the groups that have assigned one of the partitions to this client.
    pub(super) fn groups_of(
        &self,
        client_id: &str,
        address: IpAddr,
        partitions: &[&TopicPartition],
    ) -> Vec<String> {
        let is_reader = |member: &Member| {
            let is_assigned = |id: &&TopicPartition| {
                let indexes = member.partitions.get(id.topic.as_str());
                indexes.is_some_and(|indexes| indexes.contains(&id.partition))
            };
            member.address == address.to_canonical() && partitions.iter().any(is_assigned)
        };
        let groups = self.0.iter();
        groups
            .filter(|(_, members)| members.get(client_id).into_iter().flatten().any(is_reader))
            .map(|(group, _)| group.clone())
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use strandline_types::TopicName;

    use super::*;

    /// Has partition 3 of topic `t`.
    const MEMBER: Described<'_> = (
        "app",
        "/::ffff:10.0.0.1",
        b"\0\0\0\0\0\x01\0\x01t\0\0\0\x01\0\0\0\x03",
    );

    fn groups(members: &Members, client_id: &str, host: u8, topic: &str, partition: i32) -> String {
        let topic = TopicName::new(topic).unwrap();
        let id = TopicPartition { topic, partition };
        members
            .groups_of(client_id, [10, 0, 0, host].into(), &[&id])
            .concat()
    }

    #[test]
    fn client_id_address_and_partition_must_all_match() {
        let mut members = Members::default();
        members.update("g", "Stable", [MEMBER].into_iter());
        assert_eq!(groups(&members, "app", 1, "t", 3), "g");
        assert_eq!(groups(&members, "other", 1, "t", 3), "");
        assert_eq!(groups(&members, "app", 2, "t", 3), "");
        assert_eq!(groups(&members, "app", 1, "u", 3), "");
        assert_eq!(groups(&members, "app", 1, "t", 4), "");
        members.update("h", "Stable", [MEMBER].into_iter());
        assert_eq!(groups(&members, "app", 1, "t", 3), "gh");
    }

    #[test]
    fn members_remain_during_a_rebalance_but_not_without_a_quota() {
        let mut members = Members::default();
        for group in ["f", "g", "h"] {
            members.update(group, "Stable", [MEMBER].into_iter());
        }
        members.update("f", "Empty", [].into_iter());
        members.update("g", "PreparingRebalance", [].into_iter());
        members.retain(&["f", "g"].into());
        assert_eq!(groups(&members, "app", 1, "t", 3), "g");
        assert_eq!(members.count(), 1);
    }
}

//! Reads a group's members and offsets from its coordinator, for both group protocols.

use std::collections::BTreeMap;

use strandline_coordinator::partition_for_key;
use strandline_group_coordinator::assigned_partitions;
use strandline_types::{BrokerId, CONSUMER_OFFSETS_TOPIC};
use strandline_wire::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, OffsetFetchRequest,
};
use strandline_wire::{ErrorCode, StrBytes};

use crate::error::{ErrorKind, Result, check, unavailable};
use crate::kafka::client::{Client, Retry, only, string};
use crate::model::groups::{Member, Position};

pub(crate) struct GroupState {
    pub(crate) coordinator: BrokerId,
    pub(crate) state: String,
    pub(crate) members: Vec<Member>,
    /// The partitions that have an offset or an owner, without their lag.
    pub(crate) positions: BTreeMap<(String, i32), Position>,
}

impl GroupState {
    pub(crate) async fn read(client: &Client, name: &str) -> Result<Self> {
        let mut retry = Retry::default();
        loop {
            match Box::pin(Self::read_once(client, name)).await {
                Err(error) => retry.after(error, &client.node.host.clock).await?,
                group => return group,
            }
        }
    }

    async fn read_once(client: &Client, name: &str) -> Result<Self> {
        let (title, image) = (format!("group {name}"), client.node.metadata.image());
        let unknown = || ErrorKind::NotFound.with(format!("{title} does not exist"));
        let topic = image
            .topics()
            .by_name(CONSUMER_OFFSETS_TOPIC)
            .ok_or_else(unknown)?;
        let partition = topic.partition(partition_for_key(name, topic.partitions().len() as i32));
        let coordinator = partition
            .and_then(|it| it.leader)
            .ok_or_else(|| unavailable(format!("{title} has no coordinator")))?;
        let mut group = Self {
            coordinator,
            state: String::new(),
            members: Vec::new(),
            positions: BTreeMap::new(),
        };
        group.read_members(client, name, &title).await?;
        if group.state == "Dead" {
            return Err(unknown());
        }
        let request = OffsetFetchRequest::default()
            .with_group_id(string(name).into())
            .with_topics(None);
        let response = client.send(coordinator, 7, &request).await?;
        check(&title, response.error_code, None)?;
        for topic in &response.topics {
            for it in topic
                .partitions
                .iter()
                .filter(|it| it.committed_offset >= 0)
            {
                group.position(&topic.name, it.partition_index).offset = Some(it.committed_offset);
            }
        }
        Ok(group)
    }

    async fn read_members(&mut self, client: &Client, name: &str, title: &str) -> Result<()> {
        let request =
            ConsumerGroupDescribeRequest::default().with_group_ids(vec![string(name).into()]);
        let group = only(client.send(self.coordinator, 0, &request).await?.groups)?;
        if !matches!(
            ErrorCode::from_code(group.error_code),
            Some(
                ErrorCode::GroupIdNotFound
                    | ErrorCode::InvalidGroupId
                    | ErrorCode::UnsupportedVersion
            )
        ) {
            check(title, group.error_code, group.error_message.as_deref())?;
            self.state = group.group_state.to_string();
            for it in &group.members {
                let topics = it.assignment.topic_partitions.iter();
                let owned = topics.flat_map(|topic| {
                    topic
                        .partitions
                        .iter()
                        .map(|index| (topic.topic_name.as_str(), *index))
                });
                self.add_member(
                    [&it.member_id, &it.client_id, &it.client_host],
                    owned.collect(),
                );
            }
            return Ok(());
        }
        let request = DescribeGroupsRequest::default().with_groups(vec![string(name).into()]);
        let group = only(client.send(self.coordinator, 5, &request).await?.groups)?;
        check(title, group.error_code, None)?;
        self.state = group.group_state.to_string();
        for it in &group.members {
            let topics = assigned_partitions(&it.member_assignment)
                .filter(|_| &*group.protocol_type == "consumer");
            let owned = topics
                .iter()
                .flatten()
                .flat_map(|(topic, indexes)| indexes.iter().map(|index| (topic.as_str(), *index)));
            self.add_member(
                [&it.member_id, &it.client_id, &it.client_host],
                owned.collect(),
            );
        }
        Ok(())
    }

    fn add_member(&mut self, names: [&StrBytes; 3], owned: Vec<(&str, i32)>) {
        let [id, client_id, host] = names.map(|it| strandline_security::short_name(it).to_owned());
        for &(topic, index) in &owned {
            self.position(topic, index).client_id = Some(client_id.clone());
        }
        self.members.push(Member {
            id,
            client_id,
            host,
            partitions: owned.len(),
        });
    }

    fn position(&mut self, topic: &str, partition: i32) -> &mut Position {
        let new = || Position {
            topic: topic.to_owned(),
            partition,
            offset: None,
            end: None,
            lag: None,
            lag_ms: None,
            client_id: None,
        };
        self.positions
            .entry((topic.to_owned(), partition))
            .or_insert_with(new)
    }
}

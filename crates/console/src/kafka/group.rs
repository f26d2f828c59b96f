//! Reads a group's members and offsets from its coordinator, for all types of groups.

use std::collections::BTreeMap;

use strandline_coordinator::partition_for_key;
use strandline_group_coordinator::assigned_partitions;
use strandline_node::features;
use strandline_types::{BrokerId, CONSUMER_OFFSETS_TOPIC};
use strandline_wire::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use strandline_wire::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, DescribeShareGroupOffsetsRequest,
    OffsetFetchRequest, ShareGroupDescribeRequest,
};
use strandline_wire::{ErrorCode, StrBytes};

use crate::error::{ErrorKind, Result, check, unavailable};
use crate::kafka::client::{Client, Retry, only, string};
use crate::model::groups::{Member, Position};

pub(crate) struct GroupState {
    pub(crate) coordinator: BrokerId,
    pub(crate) is_share: bool,
    pub(crate) state: String,
    pub(crate) members: Vec<Member>,
    /// The partitions that have an offset or a member. Only a share group's have their lag.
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
            is_share: false,
            state: String::new(),
            members: Vec::new(),
            positions: BTreeMap::new(),
        };
        group.read_members(client, name, &title).await?;
        if group.state != "Dead" {
            group.read_offsets(client, name, &title).await?;
        } else if group.read_share_members(client, name, &title).await? {
            group.read_start_offsets(client, name, &title).await?;
        } else {
            return Err(unknown());
        }
        Ok(group)
    }

    async fn read_offsets(&mut self, client: &Client, name: &str, title: &str) -> Result<()> {
        let request = OffsetFetchRequest::default()
            .with_group_id(string(name).into())
            .with_topics(None);
        let response = client.send(self.coordinator, 7, &request).await?;
        check(title, response.error_code, None)?;
        for topic in &response.topics {
            for it in topic
                .partitions
                .iter()
                .filter(|it| it.committed_offset >= 0)
            {
                let at = self.position(&topic.name, it.partition_index);
                (at.is_started, at.offset) = (true, Some(it.committed_offset));
            }
        }
        Ok(())
    }

    async fn read_start_offsets(&mut self, client: &Client, name: &str, title: &str) -> Result<()> {
        let group = DescribeShareGroupOffsetsRequestGroup::default()
            .with_group_id(string(name).into())
            .with_topics(None);
        let request = DescribeShareGroupOffsetsRequest::default().with_groups(vec![group]);
        let group = only(client.send(self.coordinator, 1, &request).await?.groups)?;
        check(title, group.error_code, group.error_message.as_deref())?;
        for topic in &group.topics {
            for it in &topic.partitions {
                let at = self.position(&topic.topic_name, it.partition_index);
                at.is_started = it.error_code != 0 || it.start_offset >= 0;
                if at.is_started && it.error_code == 0 {
                    (at.offset, at.lag) = (Some(it.start_offset), (it.lag >= 0).then_some(it.lag));
                }
            }
        }
        Ok(())
    }

    /// Returns `false` unless it is a share group.
    async fn read_share_members(
        &mut self,
        client: &Client,
        name: &str,
        title: &str,
    ) -> Result<bool> {
        // The coordinator may be too old for the request.
        if features::require_share_groups(&client.node.metadata.image()).is_err() {
            return Ok(false);
        }
        let request =
            ShareGroupDescribeRequest::default().with_group_ids(vec![string(name).into()]);
        let group = only(client.send(self.coordinator, 1, &request).await?.groups)?;
        if is_absent(group.error_code) {
            return Ok(false);
        }
        check(title, group.error_code, group.error_message.as_deref())?;
        (self.is_share, self.state) = (true, group.group_state.to_string());
        for it in &group.members {
            let topics = it.assignment.topic_partitions.iter();
            self.add_member(
                [&it.member_id, &it.client_id, &it.client_host],
                topics.map(|it| (it.topic_name.as_str(), &it.partitions)),
            );
        }
        Ok(true)
    }

    async fn read_members(&mut self, client: &Client, name: &str, title: &str) -> Result<()> {
        let request =
            ConsumerGroupDescribeRequest::default().with_group_ids(vec![string(name).into()]);
        let group = only(client.send(self.coordinator, 0, &request).await?.groups)?;
        if !is_absent(group.error_code) {
            check(title, group.error_code, group.error_message.as_deref())?;
            self.state = group.group_state.to_string();
            for it in &group.members {
                let topics = it.assignment.topic_partitions.iter();
                self.add_member(
                    [&it.member_id, &it.client_id, &it.client_host],
                    topics.map(|it| (it.topic_name.as_str(), &it.partitions)),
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
            self.add_member(
                [&it.member_id, &it.client_id, &it.client_host],
                topics.iter().flatten().map(|it| (it.0.as_str(), it.1)),
            );
        }
        Ok(())
    }

    fn add_member<'a>(
        &mut self,
        names: [&StrBytes; 3],
        assigned: impl Iterator<Item = (&'a str, impl IntoIterator<Item = &'a i32>)>,
    ) {
        let [id, client_id, host] = names.map(|it| strandline_security::short_name(it).to_owned());
        let (owner, mut partitions) = ((!self.is_share).then(|| client_id.clone()), 0);
        for (topic, indexes) in assigned {
            for index in indexes {
                let at = self.position(topic, *index);
                at.client_id.clone_from(&owner);
                at.members += 1;
                partitions += 1;
            }
        }
        self.members.push(Member {
            id,
            client_id,
            host,
            partitions,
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
            members: 0,
            is_started: false,
        };
        self.positions
            .entry((topic.to_owned(), partition))
            .or_insert_with(new)
    }
}

/// Returns `true` if the code says that no group of the requested type has the id.
fn is_absent(code: i16) -> bool {
    // A replay broker refuses share groups with the last of these.
    matches!(
        ErrorCode::from_code(code),
        Some(
            ErrorCode::GroupIdNotFound
                | ErrorCode::InvalidGroupId
                | ErrorCode::UnsupportedVersion
                | ErrorCode::PolicyViolation
        )
    )
}

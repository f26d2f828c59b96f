//! The member that sends a ShareFetch or a ShareAcknowledge, and its acknowledgements.

use std::sync::Arc;
use std::time::{Duration, Instant};

use strandline_config::ShareGroupConfig;
use strandline_coordinator::MAX_TEXT_BYTES;
use strandline_hosting::Partition;
use strandline_metadata::features::require_share_groups;
use strandline_share::{
    AcknowledgeError, Acknowledgements, Limits, Member, PartitionId, StateError, Ticket,
};
use strandline_types::AclOperation::Read;
use strandline_wire::ErrorCode;

use crate::api::context::RequestContext;
use crate::error_codes::{self, Failure};
use crate::share::queue::{Closed, Queue};
use crate::share::settings;

/// How long a request waits for the share coordinator. Clients time out after 10 s or more.
pub(super) const SAVE_TIMEOUT: Duration = Duration::from_secs(8);
/// Kafka's limit, which fits a UUID.
const MAX_MEMBER_ID_BYTES: usize = 36;

/// The result of acknowledgements that may not be saved yet. It is `None` if there were none.
pub(super) type Applied = Result<Option<(Arc<Queue>, Ticket)>, Failure>;

/// A request's member, with its group's settings.
#[derive(Debug)]
pub(super) struct ShareMember<'a> {
    pub(super) context: &'a RequestContext,
    pub(super) id: Member,
    pub(super) settings: ShareGroupConfig,
    pub(super) limits: Limits,
}

impl<'a> ShareMember<'a> {
    pub(super) fn new(
        context: &'a RequestContext,
        group_id: Option<&str>,
        member_id: Option<&str>,
    ) -> Result<Self, Failure> {
        let image = context.broker.image();
        require_share_groups(&image)
            .map_err(|why| (ErrorCode::UnsupportedVersion, why.to_owned()))?;
        let checked = |name: &str, id: Option<&str>, max: usize| match id {
            Some(id) if (1..=max).contains(&id.len()) => Ok(Arc::from(id)),
            _ => Err((
                ErrorCode::InvalidRequest,
                format!("the {name} id must have 1 to {max} bytes"),
            )),
        };
        let id = Member {
            group_id: checked("group", group_id, MAX_TEXT_BYTES)?,
            member_id: checked("member", member_id, MAX_MEMBER_ID_BYTES)?,
        };
        let settings = settings::of_group(&context.broker.config, &image, &id.group_id);
        Ok(Self {
            context,
            id,
            limits: settings::limits(&settings),
            settings,
        })
    }

    /// Returns a partition that this broker leads and the client may read.
    pub(super) fn partition(&self, id: PartitionId) -> Result<Arc<Partition>, ErrorCode> {
        let (topic_id, index) = id;
        self.context.require_for_records(Read, "", topic_id.0)?;
        self.context
            .broker
            .replicas
            .by_id(topic_id, index)
            .map_err(error_codes::for_partition)
    }

    pub(super) fn acknowledge(
        &self,
        id: PartitionId,
        parsed: Result<Acknowledgements, AcknowledgeError>,
    ) -> Applied {
        self.partition(id).map_err(|code| (code, String::new()))?;
        let all = parsed.map_err(error_codes::for_acknowledgement)?;
        let Some(first) = all.first_offset() else {
            return Ok(None);
        };
        let broker = &self.context.broker;
        let applied = broker.queues.get(&self.id.group_id, id).and_then(|queue| {
            let ticket = queue.with(|machine| {
                machine.limits = self.limits;
                machine.acknowledge(&self.id.member_id, &all, broker.clock.monotonic_ms())
            })?;
            Some(ticket.map(|ticket| Some((queue, ticket))))
        });
        applied
            .unwrap_or(Err(AcknowledgeError::NotHeld(first)))
            .map_err(error_codes::for_acknowledgement)
    }

    /// Waits until the client may be told that its acknowledgements have succeeded.
    pub(super) async fn confirm(&self, applied: Applied, deadline: Instant) -> Result<(), Failure> {
        let Some((queue, ticket)) = applied? else {
            return Ok(());
        };
        self.until_saved(&queue, ticket, deadline)
            .await
            .map_err(error_codes::for_closed_queue)
    }

    pub(super) async fn until_saved(
        &self,
        queue: &Queue,
        ticket: Ticket,
        deadline: Instant,
    ) -> Result<(), Closed> {
        let saved = self
            .context
            .broker
            .clock
            .timeout_at(deadline, queue.until_saved(ticket))
            .await;
        saved.map_err(|_| StateError::Unavailable)?
    }
}

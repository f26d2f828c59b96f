//! The partitions of a fetch that may wait. After a wait, it reads only those that have changed. Rules: F-6, F-8.

use std::sync::Arc;

use strandline_fetch_session::{ActivePartition, FetchContext, Interest, Watch};
use strandline_wire::ErrorCode;

use crate::api::context::RequestContext;
use crate::api::records::fetch::limits::Limits;
use crate::api::records::fetch::partition_read::RequestedPartition;
use crate::api::records::fetch::pass::Outcomes;
use crate::api::records::fetch::resolve::resolve;

/// The partitions that a fetch reads and watches.
#[derive(Debug)]
pub(super) struct Polled {
    pub(super) session: FetchContext,
    pub(super) watch: Arc<Watch>,
    /// The active partitions of an incremental fetch, or all partitions of a full one.
    pub(super) wanted: Vec<RequestedPartition>,
}

impl Polled {
    /// Finds and authorizes the partitions. A `rejection` of the sender applies to all of them.
    pub(super) fn new(
        context: &RequestContext,
        session: FetchContext,
        partitions: Vec<ActivePartition>,
        limits: &Limits,
        rejection: Option<ErrorCode>,
    ) -> Self {
        let watch = session.watch().unwrap_or_else(|| {
            let watch = Arc::clone(&context.shared.fetch_watch);
            // These changes concern the connection's previous fetch.
            watch.take_changed();
            watch
        });
        Self {
            session,
            watch,
            wanted: resolve(context, partitions, limits, rejection),
        }
    }

    /// Returns `true` if the fetch has no partition that could end a wait.
    pub(super) fn has_nothing(&self) -> bool {
        self.wanted.is_empty() && !self.session.is_incremental()
    }

    /// Lets the partitions that the next pass reads wake this fetch. Call this before the pass, or a
    /// change in between is lost.
    pub(super) fn subscribe(&self, interest: impl Fn(&RequestedPartition) -> Interest) {
        for wanted in &self.wanted {
            if let Ok(partition) = &wanted.partition
                && wanted.idle_at.is_none()
            {
                partition.watch(&self.watch, wanted.token, interest(wanted));
            }
        }
    }

    /// Prepares the pass after a wait, from the results of the pass before it.
    pub(super) fn refresh(&mut self, context: &RequestContext, limits: &Limits, last: Outcomes) {
        if self.session.is_incremental() {
            let partitions = self.session.refresh(&last.by_token);
            self.wanted = resolve(context, partitions, limits, None);
            return;
        }
        for (wanted, idle_at) in self.wanted.iter_mut().zip(last.idle_at) {
            wanted.idle_at = idle_at;
        }
        for token in self.watch.take_changed() {
            let position = usize::try_from(token).unwrap_or(usize::MAX);
            if let Some(wanted) = self.wanted.get_mut(position) {
                wanted.idle_at = None;
            }
        }
    }
}

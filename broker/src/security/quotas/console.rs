//! The quota state of the console's users, which have no Kafka connection to hold it.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strandline_console::CLIENT_ID;
use strandline_types::Principal;
use strandline_wire::Api;

use crate::security::quotas::accounts::Quotas;
use crate::security::quotas::meter::Meter;
use crate::security::quotas::session::QuotaSession;

/// Above this number, the sessions without a pause are forgotten.
const MAX_SESSIONS: usize = 1000;

/// Each user counts as three connections, so that a throttled scan or record blocks no other screen.
#[derive(Debug, Default)]
pub(crate) struct ConsoleQuotas(Mutex<HashMap<(Principal, [bool; 2]), QuotaSession>>);

impl ConsoleQuotas {
    /// Returns the request's meter if a quota applies, or fails with the rest of the user's pause.
    pub(crate) fn meter(
        &self,
        quotas: &Arc<Quotas>,
        principal: &Principal,
        api: Api,
    ) -> Result<Option<Arc<Meter>>, Duration> {
        let (meter, muted_until) = self.look_up(quotas, principal, api);
        muted_until.map_or(Ok(meter), |end| {
            Err(end.saturating_duration_since(quotas.clock.instant()))
        })
    }

    /// Charges the thread time of work outside the handlers, and returns the user's pause.
    pub(crate) fn charge(
        &self,
        quotas: &Arc<Quotas>,
        principal: &Principal,
        busy: Duration,
    ) -> Option<Duration> {
        if !busy.is_zero() {
            let meter = self.look_up(quotas, principal, Api::Metadata).0?;
            meter.add_time(busy);
            meter.throttle_time_ms();
        }
        self.meter(quotas, principal, Api::Metadata).err()
    }

    fn look_up(
        &self,
        quotas: &Arc<Quotas>,
        principal: &Principal,
        api: Api,
    ) -> (Option<Arc<Meter>>, Option<Instant>) {
        let mut sessions = self.0.lock();
        if sessions.len() > MAX_SESSIONS {
            sessions.retain(|_, session| session.muted_until().is_some());
        }
        let session = sessions
            .entry((principal.clone(), [api == Api::Fetch, api == Api::Produce]))
            .or_default();
        (
            session.meter_of(quotas, principal, api, CLIENT_ID),
            session.muted_until(),
        )
    }
}

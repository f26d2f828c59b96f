//! The quota state of one connection.

use std::sync::Arc;
use std::time::Instant;

use strandline_metadata::QuotaKey;
use strandline_types::Principal;
use strandline_wire::{Api, RequestHeader};

use crate::security::quotas::accounts::{Accounts, Quotas};
use crate::security::quotas::meter::{Meter, Pauses};

/// The quota state of a connection. It is empty until the cluster has a quota.
#[derive(Debug, Default)]
pub(crate) struct QuotaSession {
    /// The accounts of the previous request.
    accounts: Option<Arc<Accounts>>,
    pauses: Option<Arc<Pauses>>,
}

impl QuotaSession {
    /// Returns the meter of a request, or `None` if no quota applies to it.
    pub(crate) fn meter(
        &mut self,
        quotas: &Arc<Quotas>,
        principal: &Principal,
        header: &RequestHeader,
    ) -> Option<Arc<Meter>> {
        let client_id = header.client_id.as_deref().unwrap_or_default();
        self.meter_of(quotas, principal, header.api.api, client_id)
    }

    pub(super) fn meter_of(
        &mut self,
        quotas: &Arc<Quotas>,
        principal: &Principal,
        api: Api,
        client_id: &str,
    ) -> Option<Arc<Meter>> {
        let rules = quotas.rules()?;
        // The first ApiVersions may precede the login, so its user is unknown.
        let is_greeting = self.pauses.is_none() && api == Api::ApiVersions;
        let pauses = self.pauses.get_or_insert_default();
        if is_greeting || pauses.is_broker() {
            return None;
        }
        self.accounts
            .take_if(|known| !known.are_for(&rules, client_id));
        let look_up = || Arc::new(Accounts::new(quotas, rules, principal.name(), client_id));
        let accounts = self.accounts.get_or_insert_with(look_up);
        let is_limited =
            accounts.limits_remote || QuotaKey::ALL.iter().any(|key| accounts.limits(*key));
        is_limited.then(|| Arc::new(Meter::new(Arc::clone(accounts), Arc::clone(pauses))))
    }

    /// Returns the end of the connection's throttle time, unless it has passed or its quota is removed.
    pub(crate) fn muted_until(&self) -> Option<Instant> {
        self.pauses.as_ref()?.muted_until(self.accounts.as_ref()?)
    }
}

//! Rejects the requests of a broker process that a newer one has replaced. Rule: R-21.

use strandline_types::BrokerId;

use crate::error::RequestError;
use crate::image::{BrokerImage, Image};

/// Returns the broker if it is registered with this epoch.
pub(crate) fn check_epoch(
    image: &Image,
    broker_id: BrokerId,
    given: i64,
) -> Result<&BrokerImage, RequestError> {
    let broker = image.cluster().broker(broker_id);
    let broker = broker.ok_or(RequestError::BrokerIdNotRegistered(broker_id.0))?;
    if broker.epoch == given {
        Ok(broker)
    } else {
        Err(RequestError::StaleBrokerEpoch {
            given,
            current: broker.epoch,
        })
    }
}

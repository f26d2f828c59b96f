//! Chooses the version of a request.

use strandline_wire::messages::api_versions_response::ApiVersion;
use strandline_wire::{Api, served};

use crate::admin::client::AdminError;

/// Returns the newest version of an API that both the commands and the broker support.
pub(super) fn choose(key: i16, offered: &[ApiVersion]) -> Result<i16, AdminError> {
    let api = served(key).ok_or(AdminError::Unsupported("this request"))?;
    // Older versions lack a field that the commands need. Newer ones replace such a field, for
    // example a topic's name by its id.
    let (min, max) = match api.api {
        Api::Produce | Api::Fetch => (api.min, 12),
        Api::Metadata => (4, 12),
        Api::ListOffsets | Api::OffsetCommit => (2, 9),
        Api::OffsetFetch => (2, 7),
        Api::FindCoordinator => (0, 3),
        Api::DescribeGroups | Api::DeleteTopics => (api.min, 5),
        Api::CreateTopics => (5, 7),
        Api::ApiVersions | Api::DescribeLogDirs | Api::InitProducerId => (api.min, 4),
        _ => (api.min, api.max),
    };
    let offer = offered.iter().find(|it| it.api_key == key);
    let shared = offer.filter(|it| it.min_version <= max && it.max_version >= min);
    shared
        .map(|it| it.max_version.min(max))
        .ok_or(AdminError::Unsupported(api.name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_shared_version_is_chosen() {
        let fetch = |min, max| {
            let offer = ApiVersion::default().with_api_key(1);
            choose(1, &[offer.with_min_version(min).with_max_version(max)]).ok()
        };
        assert_eq!([fetch(0, 7), fetch(4, 18)], [Some(7), Some(12)]);
        assert_eq!([fetch(0, 3), fetch(13, 18)], [None, None]);
        assert!(matches!(
            choose(1, &[]),
            Err(AdminError::Unsupported("Fetch"))
        ));
    }
}

//! Chooses the version of a request, without I/O.

use std::ops::RangeInclusive;

use strandline_wire::messages::api_versions_response::ApiVersion;
use strandline_wire::{Api, ServedApi, served};

use crate::client::RequestMode;
use crate::error::{Error, Result};

/// The first version of OffsetCommit with topic ids.
pub(crate) const COMMIT_BY_ID_VERSION: i16 = 10;

/// Returns the oldest version of an API that a user of the client accepts, or `None` if it must not
/// send that API.
pub type Oldest = fn(Api) -> Option<i16>;

/// Returns an API, and the versions in which its requests can be sent. The console uses the newest
/// one without asking, so the previous release must serve it.
pub fn usable(key: i16, mode: RequestMode) -> Result<(&'static ServedApi, RangeInclusive<i16>)> {
    let api = served(key).ok_or(Error::Unsupported("this request"))?;
    // Older versions lack a field that the callers need. Newer ones replace such a field, for
    // example a topic's name by its id.
    let range = match api.api {
        Api::Fetch if mode == RequestMode::ById => api.min..=13,
        Api::DeleteTopics if mode == RequestMode::ById => 6..=6,
        Api::OffsetCommit if mode == RequestMode::ById => 2..=COMMIT_BY_ID_VERSION,
        Api::Produce | Api::Fetch => api.min..=12,
        Api::Metadata => 4..=12,
        Api::ListOffsets | Api::OffsetCommit => 2..=9,
        Api::OffsetFetch => 2..=7,
        Api::FindCoordinator | Api::SyncGroup | Api::Heartbeat => 0..=3,
        Api::JoinGroup => 2..=5,
        Api::LeaveGroup | Api::DeleteGroups => 0..=2,
        Api::WriteTxnMarkers => 1..=1,
        Api::DescribeGroups | Api::DeleteTopics => api.min..=5,
        Api::ApiVersions => 3..=4,
        Api::UpdateFeatures | Api::ElectLeaders => 1..=2,
        Api::CreateTopics => 5..=7,
        Api::DescribeLogDirs | Api::InitProducerId => api.min..=4,
        Api::ConsumerGroupDescribe | Api::AlterPartitionReassignments => 0..=0,
        _ => api.min..=api.max,
    };
    Ok((api, range))
}

/// Returns the newest version that the client, its user and the broker all accept.
pub(crate) fn choose(
    key: i16,
    mode: RequestMode,
    oldest: Oldest,
    offered: &[ApiVersion],
) -> Result<i16> {
    let (api, range) = usable(key, mode)?;
    let offer = offered.iter().find(|offer| offer.api_key == key);
    let shared = offer.zip(oldest(api.api)).and_then(|(offer, oldest)| {
        let newest = offer.max_version.min(*range.end());
        (newest >= offer.min_version.max(oldest).max(*range.start())).then_some(newest)
    });
    shared.ok_or(Error::Unsupported(api.name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fetch(min: i16, max: i16, mode: RequestMode, oldest: Oldest) -> Option<i16> {
        let offer = ApiVersion::default()
            .with_api_key(1)
            .with_min_version(min)
            .with_max_version(max);
        choose(1, mode, oldest, &[offer]).ok()
    }

    #[test]
    fn the_newest_shared_version_is_chosen() {
        let by_name = |min, max| fetch(min, max, RequestMode::Plain, |_| Some(0));
        assert_eq!([by_name(0, 7), by_name(4, 18)], [Some(7), Some(12)]);
        assert_eq!([by_name(0, 3), by_name(13, 18)], [None, None]);
        assert_eq!(fetch(4, 18, RequestMode::ById, |_| Some(0)), Some(13));
        let absent = choose(1, RequestMode::Plain, |_| Some(0), &[]);
        assert!(matches!(absent, Err(Error::Unsupported("Fetch"))));
    }

    #[test]
    fn a_user_can_rule_out_old_versions_and_whole_apis() {
        assert_eq!(fetch(0, 9, RequestMode::Plain, |_| Some(9)), Some(9));
        assert_eq!(fetch(0, 8, RequestMode::Plain, |_| Some(9)), None);
        assert_eq!(fetch(0, 18, RequestMode::Plain, |_| None), None);
    }
}

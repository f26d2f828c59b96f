//! The heartbeat, which shows other processes that the cluster is still alive.

use bytes::Bytes;
use strandline_types::{BrokerId, VoterAddress};

use crate::error::CutError;
use crate::store::CutStore;

const NAME: &str = "heartbeat";
const MEMBER: &str = "voter=";
const REMOVED: &str = "removed=";
/// The timeout of a cluster with default settings, for a heartbeat that is missing or damaged.
pub(crate) const DEFAULT_TIMEOUT_MS: i64 = 71_000;

/// The last sign of life of the cut coordinator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Heartbeat {
    /// The cluster counts as lost if the next heartbeat takes longer than this.
    pub timeout_ms: i64,
    /// The newest cut, or 0 if the broker does not know it.
    pub cut: u64,
    /// Nothing had changed between that cut and this time, in ms since the Unix epoch.
    pub confirmed_ms: i64,
    /// `None` if an earlier release wrote the heartbeat.
    pub writer: Option<Writer>,
}

/// The run of a broker that wrote a heartbeat.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Writer {
    /// Its `node.id`.
    pub broker_id: i32,
    /// Its broker epoch.
    pub broker_epoch: i64,
    /// The generation of its quorum.
    pub generation: u64,
    /// A hash of its host, its address and its directory.
    pub place: u32,
    /// Its quorum has committed this number before. 0 below metadata level 4.
    pub number: u64,
}

/// The metadata quorum at the time of a heartbeat.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Voters {
    /// Its members. Empty if they are unknown.
    pub members: Vec<BrokerId>,
    /// The other voters in the writer's settings.
    pub removed: Vec<VoterAddress>,
}

impl CutStore {
    /// Replaces the heartbeat. It must have a writer if there are `voters`.
    pub async fn beat(&self, beat: Heartbeat, voters: &Voters) -> Result<(), CutError> {
        let writer = beat.writer.map_or_else(String::new, |writer| {
            format!(
                " {} {} {} {} {}",
                writer.broker_id,
                writer.broker_epoch,
                writer.generation,
                writer.place,
                writer.number
            )
        });
        let mut text = format!(
            "{} {} {}{writer}",
            beat.timeout_ms, beat.cut, beat.confirmed_ms
        );
        text.extend(voters.members.iter().map(|id| format!(" {MEMBER}{id}")));
        text.extend((voters.removed.iter()).map(|voter| format!(" {REMOVED}{voter}")));
        Ok(self.bucket.put(&self.key(NAME), Bytes::from(text)).await?)
    }

    /// Returns the voters that the heartbeat names.
    pub async fn voters(&self) -> Result<Voters, CutError> {
        match self.bucket.get(&self.key(NAME)).await {
            Ok(bytes) => Ok(parse_voters(&bytes).unwrap_or_default()),
            Err(error) if error.is_not_found() => Ok(Voters::default()),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the heartbeat and when it was written, by the store's clock. The heartbeat is `None`
    /// if it is damaged.
    pub async fn heartbeat(&self) -> Result<Option<(Option<Heartbeat>, i64)>, CutError> {
        match self.bucket.get_with_info(&self.key(NAME)).await {
            Ok((bytes, info)) => Ok(Some((parse(&bytes), info.last_modified_ms))),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the time by the store's clock, in ms since the Unix epoch. Writes a temporary object.
    pub async fn store_time_ms(&self) -> Result<i64, CutError> {
        let key = format!("probe/clock-{}", strandline_env::random_uuid());
        self.bucket.put(&key, Bytes::new()).await?;
        let written = self.bucket.head(&key).await?;
        self.bucket.delete_many(&[key]).await?;
        Ok(written.last_modified_ms)
    }
}

/// Returns `true` if `own` was written after `other` had expired. Both are results of [`CutStore::heartbeat`].
pub(crate) fn has_outlived(
    own: Option<(Option<Heartbeat>, i64)>,
    other: Option<(Option<Heartbeat>, i64)>,
) -> bool {
    own.zip(other)
        .is_some_and(|((_, own_ms), (beat, other_ms))| {
            let timeout_ms = beat.map_or(DEFAULT_TIMEOUT_MS, |beat| beat.timeout_ms);
            own_ms > other_ms.saturating_add(timeout_ms)
        })
}

fn parse(bytes: &[u8]) -> Option<Heartbeat> {
    let mut numbers = std::str::from_utf8(bytes).ok()?.split(' ');
    Some(Heartbeat {
        timeout_ms: numbers.next()?.parse().ok()?,
        cut: numbers.next()?.parse().ok()?,
        confirmed_ms: numbers.next()?.parse().ok()?,
        writer: parse_writer(numbers),
    })
}

fn parse_voters(bytes: &[u8]) -> Option<Voters> {
    let mut voters = Voters::default();
    for word in std::str::from_utf8(bytes).ok()?.split(' ') {
        if let Some(id) = word.strip_prefix(MEMBER) {
            voters.members.push(BrokerId(id.parse().ok()?));
        } else if let Some(voter) = word.strip_prefix(REMOVED) {
            voters.removed.push(voter.parse().ok()?);
        }
    }
    Some(voters)
}

fn parse_writer<'a>(mut numbers: impl Iterator<Item = &'a str>) -> Option<Writer> {
    Some(Writer {
        broker_id: numbers.next()?.parse().ok()?,
        broker_epoch: numbers.next()?.parse().ok()?,
        generation: numbers.next()?.parse().ok()?,
        place: numbers.next()?.parse().ok()?,
        number: numbers.next().map_or(Some(0), |text| text.parse().ok())?,
    })
}

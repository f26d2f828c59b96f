//! The pull protocol, through which observers fetch committed entries or a full image. See
//! `docs/formats/controller-protocol.md`.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use openraft::EntryPayload;

use crate::codec::{DecodeError, Reader, Writer};
use crate::delta::Delta;
use crate::error::OpenError;
use crate::image::Image;
use crate::peers::PULL;
use crate::raft::encoding::{decode_entry, encode_entry};
use crate::raft::eraser::LiveFiles;
use crate::raft::snapshot::{self, SnapshotStore};
use crate::raft::types::{LeaderId, LogId, SnapshotMeta};
use crate::raft::{Leadership, RaftNode};

/// How long a voter waits for new entries before it responds to a pull.
pub(crate) const PULL_WAIT: Duration = Duration::from_secs(1);

/// Maximum size of the entries in one response.
const MAX_BYTES: usize = 4 * 1024 * 1024;

const ENTRIES: u8 = 1;
const IMAGE: u8 = 2;

/// Encodes a request for the entries committed after `image`.
pub(crate) fn pull_request(image: &Image) -> Bytes {
    let mut out = Writer::default();
    out.u8(PULL);
    out.varint(image.offset());
    out.uvarint(image.generation());
    out.out.into()
}

/// A leader reported by a voter. Newer leaders compare as greater.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct KnownLeader {
    /// How many times the quorum was recovered from a surviving voter.
    pub(crate) generation: u64,
    /// The leader's raft term.
    pub(crate) term: u64,
    /// The `host:port` of the leader's controller listener.
    pub(crate) address: String,
}

/// The result of a pull.
#[derive(Debug, Default)]
pub(crate) struct Pulled {
    /// The leader, if the voter knows one.
    pub(crate) leader: Option<KnownLeader>,
    /// The next image; `None` if nothing changed.
    pub(crate) image: Option<Image>,
}

/// An error for a pull response that the observer cannot apply.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PullError {
    /// The response or one of its entries is malformed.
    #[error(transparent)]
    Decode(#[from] DecodeError),
    /// The image is damaged, has a newer format, or belongs to another cluster.
    #[error(transparent)]
    Image(#[from] OpenError),
}

/// Decodes a pull response and applies it to `image`, which must be the image that was passed to
/// [`pull_request`].
pub(crate) fn apply_pull_response(response: &[u8], image: &Image) -> Result<Pulled, PullError> {
    // A voter that is starting sends an empty response until it has opened its log.
    if response.is_empty() {
        return Ok(Pulled::default());
    }
    let mut from = Reader::new(response);
    let address = from.opt_str()?.map(str::to_owned);
    let generation = from.uvarint()?;
    let term = from.uvarint()?;
    let leader = address.map(|address| KnownLeader {
        generation,
        term,
        address,
    });
    let next = match from.u8()? {
        ENTRIES => apply_entries(&mut from, image)?,
        IMAGE => {
            let bytes = from.bytes()?;
            let place = Path::new("the image of a voter");
            let (_, sent) = snapshot::decode(bytes, place, image.cluster_id())?;
            let place = |image: &Image| (image.generation(), image.offset());
            (place(&sent) > place(image)).then_some(sent)
        }
        value => {
            return Err(PullError::Decode(DecodeError::value(
                "a pull response",
                value,
            )));
        }
    };
    Ok(Pulled {
        leader,
        image: next,
    })
}

fn apply_entries(from: &mut Reader<'_>, image: &Image) -> Result<Option<Image>, DecodeError> {
    let mut delta = Delta::new(image);
    let mut offset = image.offset();
    let mut epoch = image.epoch();
    for _ in 0..from.count()? {
        let entry = decode_entry(from.bytes()?)?;
        let index = i64::try_from(entry.log_id.index).map_err(|_| DecodeError::Overflow)?;
        if index != offset + 1 {
            return Err(DecodeError::value(
                "the sequence of entries",
                entry.log_id.index,
            ));
        }
        if let EntryPayload::Normal(batch) = &entry.payload {
            // Skip an inconsistent entry, as the voters did.
            let _ = delta.replay_all(&batch.0);
        }
        offset = index;
        epoch = entry.log_id.leader_id.term;
    }
    Ok((offset > image.offset()).then(|| delta.finish(offset, epoch)))
}

impl RaftNode {
    /// Handles a [`pull_request`]. Waits up to [`PULL_WAIT`] if there are no new entries.
    pub(crate) fn handle_pull(
        &self,
        request: Bytes,
    ) -> BoxFuture<'_, Result<Vec<u8>, DecodeError>> {
        Box::pin(async move {
            let mut from = Reader::new(&request);
            let after = from.varint()?;
            let generation = from.uvarint()?;
            let mut images = self.subscribe();
            let has_changed = |_: &Arc<Image>| {
                let image = self.applied_image();
                image.offset() > after || image.generation() != generation
            };
            let _ = self
                .peers
                .clock
                .timeout(PULL_WAIT, images.wait_for(has_changed))
                .await;
            // The log may differ from the committed entries after the applied ones.
            let image = self.applied_image();
            let mut out = Writer::default();
            out.opt_str(
                match self.raft_leadership() {
                    Leadership::Here(_) => self.own_address(),
                    Leadership::At(address) => Some(address),
                    Leadership::Unknown => None,
                }
                .as_deref(),
            );
            out.uvarint(image.generation());
            out.uvarint(self.term());
            let entries = if image.generation() == generation {
                self.entries_after(after, image.offset())
            } else {
                None
            };
            match entries {
                Some(entries) => {
                    out.u8(ENTRIES);
                    out.len(entries.len());
                    for entry in entries {
                        out.bytes(&entry);
                    }
                }
                None => {
                    out.u8(IMAGE);
                    out.bytes(&encode_image(&image));
                }
            }
            Ok(out.out)
        })
    }

    /// Returns the committed entries in `after + 1..=end`, up to the size limit. Returns `None` if
    /// some were already purged.
    fn entries_after(&self, after: i64, end: i64) -> Option<Vec<Vec<u8>>> {
        let first = u64::try_from(after.checked_add(1)?).ok()?;
        let Ok(last) = u64::try_from(end) else {
            return Some(Vec::new());
        };
        if first > last {
            return Some(Vec::new());
        }
        let entries = self.store.read(first..=last, MAX_BYTES).ok()?;
        let is_whole = entries
            .first()
            .is_some_and(|entry| entry.log_id.index == first);
        is_whole.then(|| entries.iter().map(encode_entry).collect())
    }
}

/// Encodes an image as a snapshot without a membership.
fn encode_image(image: &Image) -> Vec<u8> {
    snapshot::encode(&meta_of(image), image)
}

fn meta_of(image: &Image) -> SnapshotMeta {
    let leader_id = LeaderId {
        term: image.epoch(),
        node_id: 0,
    };
    SnapshotMeta {
        last_log_id: u64::try_from(image.offset())
            .ok()
            .map(|index| LogId { leader_id, index }),
        ..SnapshotMeta::default()
    }
}

/// Stores an observer's image on disk.
#[derive(Debug)]
pub(crate) struct ImageStore {
    snapshots: Arc<SnapshotStore>,
    /// Generation and offset of the image on disk.
    stored: (u64, i64),
    /// Whether the node has been a voter. An observer's image would keep it from voting again.
    has_log: bool,
}

impl ImageStore {
    /// Opens the store in a metadata directory, and reads the image in it.
    pub(crate) fn open(dir: &Path, cluster_id: &str) -> Result<(Self, Image), OpenError> {
        let path = dir.join("snapshots");
        strandline_env::files::create_folders(&path).map_err(OpenError::io("create", &path))?;
        let (snapshots, found) = SnapshotStore::open(&path, cluster_id)?;
        let image = found.map_or_else(|| Image::empty(cluster_id), |(_, image)| image);
        let store = Self {
            snapshots: Arc::new(snapshots),
            stored: (image.generation(), image.offset()),
            has_log: dir.join("log").is_dir(),
        };
        Ok((store, image))
    }

    pub(crate) fn files(&self) -> LiveFiles {
        LiveFiles {
            log: None,
            snapshots: Arc::clone(&self.snapshots),
        }
    }

    /// Writes `image` if it is at least `entries` entries ahead of the stored image, or if its
    /// generation differs.
    pub(crate) async fn save(&mut self, image: &Arc<Image>, entries: i64) -> io::Result<()> {
        let (generation, offset) = self.stored;
        if self.has_log
            || generation == image.generation() && image.offset() < offset.saturating_add(entries)
        {
            return Ok(());
        }
        let snapshots = Arc::clone(&self.snapshots);
        let latest = Arc::clone(image);
        let write = move || snapshots.put(&meta_of(&latest), &encode_image(&latest));
        let written = strandline_env::spawn_blocking(write).await;
        written.map_err(io::Error::other)??;
        self.stored = (image.generation(), image.offset());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_empty_response_of_a_starting_voter_changes_nothing() {
        let pulled = apply_pull_response(&[], &Image::empty("cluster")).unwrap();
        assert!(pulled.leader.is_none() && pulled.image.is_none());
    }

    #[test]
    fn a_truncated_response_is_an_error() {
        // No leader, generation 0, term 1, and no entries.
        let whole = [0, 0, 1, ENTRIES, 0];
        let image = Image::empty("cluster");
        apply_pull_response(&whole, &image).unwrap();
        for length in 1..whole.len() {
            let error = apply_pull_response(&whole[..length], &image).unwrap_err();
            assert_eq!(error.to_string(), "the input ends inside a value");
        }
    }
}

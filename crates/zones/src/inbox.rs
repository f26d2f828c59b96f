//! A follower's side of one connection: makes the offers, and opens the envelopes. Rules: Z-1, Z-6.
//!
//! **Cancellation**: the stream is lost while an envelope is being opened, so the next offer begins a new one.

use bytes::Bytes;
use strandline_env::Pool;
use strandline_types::BrokerId;

use crate::compression::Decompressor;
use crate::envelope::{Content, Envelope, Offer};
use crate::error::TransferError;
use crate::fall_back::Failures;
use crate::packing::{INLINE_BYTES, unpack};
use crate::parcels::Parcels;

/// What a fetcher remembers between two responses.
#[derive(Debug, Default)]
pub struct Inbox {
    stream: Decompressor,
    failures: Failures,
    /// Whether the next response must contain its records.
    needs_bytes: bool,
}

impl Inbox {
    /// Returns the offer for the next request. `parcels` is `None` for the first fetcher.
    pub fn offer(&mut self, parcels: Option<&Parcels>) -> Offer {
        Offer {
            stream_position: Some(self.stream.position()),
            has_parcels: !std::mem::take(&mut self.needs_bytes)
                && parcels.is_some_and(Parcels::is_on),
        }
    }

    /// Ends the stream. Call this if a response may have been lost.
    pub fn reset(&mut self) {
        self.stream = Decompressor::default();
    }

    /// Returns the response in an envelope from `leader`. After an error, the response is lost.
    pub async fn open(
        &mut self,
        envelope: Bytes,
        leader: BrokerId,
        parcels: Option<&Parcels>,
        cpu: &Pool,
    ) -> Result<Bytes, TransferError> {
        let stream = std::mem::take(&mut self.stream);
        let envelope = Envelope::decode(envelope)?;
        let (response, stream) = match (envelope.content.clone(), parcels) {
            (Content::Inline(payload), _) => {
                unpack_on(cpu, envelope, vec![payload], stream).await?
            }
            (Content::Parcels(_), None) => {
                return Err(TransferError::Invalid("its encoding was not offered"));
            }
            (Content::Parcels(pieces), Some(parcels)) => {
                self.needs_bytes = true;
                // The response exists twice while it is unpacked.
                let room = parcels
                    .room_to_download(2 * envelope.plain_bytes as usize)
                    .await;
                let _room = room.ok_or(TransferError::NoRoom)?;
                let receive = async {
                    let (pieces, is_slow) = parcels.download(leader, &pieces).await?;
                    Ok((unpack_on(cpu, envelope, pieces, stream).await?, is_slow))
                };
                let result: Result<_, TransferError> = receive.await;
                parcels.note(
                    "download",
                    result.as_ref().map(|received| received.1),
                    &mut self.failures,
                );
                self.needs_bytes = result.is_err();
                result?.0
            }
        };
        self.stream = stream;
        Ok(response)
    }

    /// Returns `true` if the last error came from a parcel, and says nothing about the leader.
    pub fn has_lost_parcel(&self) -> bool {
        self.needs_bytes
    }
}

async fn unpack_on(
    cpu: &Pool,
    envelope: Envelope,
    pieces: Vec<Bytes>,
    mut stream: Decompressor,
) -> Result<(Bytes, Decompressor), TransferError> {
    // Unpacking is about four times as quick as packing.
    let is_small = envelope.plain_bytes as usize <= 4 * INLINE_BYTES;
    let work = move || Ok((unpack(&envelope, pieces, &mut stream)?, stream));
    if is_small {
        work()
    } else {
        cpu.run(work).await?
    }
}

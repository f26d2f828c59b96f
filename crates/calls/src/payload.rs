//! Encodes the content of calls and of replies: as JSON, or as bytes that pass unchanged.

use std::net::SocketAddr;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use serde::Serialize;
use serde::de::DeserializeOwned;
use strandline_types::Principal;

/// The content of a call or a reply.
pub trait Payload: Sized {
    /// Returns its bytes.
    fn encode(&self) -> Bytes;

    /// Returns `None` if the bytes are malformed.
    fn decode(content: Bytes) -> Option<Self>;
}

impl<T: Serialize + DeserializeOwned> Payload for T {
    fn encode(&self) -> Bytes {
        // These types always encode. The receiver would reject an empty content.
        serde_json::to_vec(self).unwrap_or_default().into()
    }

    fn decode(content: Bytes) -> Option<Self> {
        serde_json::from_slice(&content).ok()
    }
}

/// Content that its owner has encoded.
#[derive(Debug, Clone)]
pub struct Raw(pub Bytes);

impl Payload for Raw {
    fn encode(&self) -> Bytes {
        self.0.clone()
    }

    fn decode(content: Bytes) -> Option<Self> {
        Some(Self(content))
    }
}

/// A Kafka request of a console's user.
#[derive(Debug, Clone)]
pub struct UserRequest {
    /// The user.
    pub principal: Principal,
    /// The user's address.
    pub peer: SocketAddr,
    /// The request without its length prefix.
    pub frame: Bytes,
}

impl Payload for UserRequest {
    fn encode(&self) -> Bytes {
        let caller = format!("{} {}", self.peer, self.principal.name());
        join_caller(caller.as_bytes(), &self.frame)
    }

    fn decode(content: Bytes) -> Option<Self> {
        let (caller, frame) = split_caller(content)?;
        let (peer, user) = str::from_utf8(&caller).ok()?.split_once(' ')?;
        Some(Self {
            principal: Principal::user(user),
            peer: peer.parse().ok()?,
            frame,
        })
    }
}

pub(super) fn join_caller(caller: &[u8], frame: &[u8]) -> Bytes {
    let mut content = BytesMut::with_capacity(4 + caller.len() + frame.len());
    content.put_u32(caller.len() as u32);
    content.put_slice(caller);
    content.put_slice(frame);
    content.freeze()
}

/// Returns the caller and the frame.
pub(super) fn split_caller(mut content: Bytes) -> Option<(Bytes, Bytes)> {
    let length = content.try_get_u32().ok()? as usize;
    (length <= content.len()).then(|| (content.split_to(length), content))
}

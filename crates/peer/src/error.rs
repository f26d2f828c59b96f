//! The errors of peer calls and the result of a reachability probe.

/// Why a call returned no response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PeerError {
    /// Nothing listens at the address: the process is gone. The request was not sent.
    #[error("connection refused: nothing listens at the address")]
    ConnectionRefused,
    /// No connection could be opened. The request was not sent.
    #[error("cannot connect: {0}")]
    Unreachable(String),
    /// One of the two nodes rejected the handshake for the given reason. The request was not sent.
    #[error("connection rejected: {0}")]
    Rejected(String),
    /// The request was sent, but no response arrived. The connection ended, the call timed out, or
    /// the service failed.
    #[error("no response: {0}")]
    Lost(String),
    /// The request is larger than one of the two nodes allows. It was not sent.
    #[error("the request has {bytes} bytes, and the limit is {limit}")]
    TooLarge {
        /// Size of the request in bytes.
        bytes: usize,
        /// The smaller limit of the two nodes, in bytes.
        limit: usize,
    },
    /// The call timed out before the request was sent. A timeout after sending is reported as
    /// [`PeerError::Lost`].
    #[error("timed out before the request could be sent")]
    Timeout,
}

impl PeerError {
    /// Returns `true` if the other node may have executed the request.
    pub fn may_have_happened(&self) -> bool {
        match self {
            Self::Lost(_) => true,
            Self::ConnectionRefused
            | Self::Unreachable(_)
            | Self::Rejected(_)
            | Self::TooLarge { .. }
            | Self::Timeout => false,
        }
    }
}

/// The result of probing an address with a new TCP connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reachability {
    /// A process accepts connections. It may still reject the handshake.
    Listening,
    /// The operating system refused the connection: no process listens at the port.
    Refused,
    /// The probe timed out or the address is unreachable. The process may still be running.
    Silent,
}

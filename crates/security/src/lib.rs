//! Security logic that needs no sockets: key stores, TLS settings and client principals.
//!
//! [`TlsContexts`] holds one [`TlsContext`] for each listener that uses TLS. A context provides the
//! current `rustls` configuration for a new connection, and turns a client's certificate into a
//! principal. Errors, log lines and `Debug` output never contain a password or a key.

mod tls;

pub use tls::context::TlsContext;
pub use tls::contexts::TlsContexts;
pub use tls::error::{HandshakeError, StoreError, TlsError};

//! The credentials with which an import reads its source.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The encoded TLS settings and login for the source, or an empty text. `Debug` hides it.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceAccess(pub String);

impl SourceAccess {
    /// Replaces each byte of former credentials in a file. The record then reads as one without them.
    pub const ERASED: u8 = b'#';
}

impl fmt::Debug for SourceAccess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

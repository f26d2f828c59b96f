//! A leader's part in a cut of the recovery catalogue; see `docs/formats/recovery-catalogue.md`.

pub(crate) mod busy;
pub(crate) mod captured;
pub(crate) mod error;
mod source;
pub(crate) mod tail;
pub(crate) mod unprotected;

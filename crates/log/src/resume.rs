//! Resume points, which let the start after a kill read only the ends of the logs (L-28).
//!
//! A killed process loses nothing that it has written. So the broker saves what a recovery would have
//! found up to a written position of each log, and the next start continues there. A resume point says
//! nothing about flushes, and is void after a reboot. See docs/formats/resume-points.md.

pub(crate) mod file;
pub(crate) mod point;
pub(crate) mod saver;
pub(crate) mod schedule;

//! Stores a large state of the producers apart from the segment objects. Rules: S-31.
//!
//! The state at the end of a segment is a stack of *layers*, in which later ones override earlier ones.
//! The segment object has the top layer, which includes all open transactions. The other layers are
//! *parts*: objects of their own, which many segments share and which retention does not remove.

pub(crate) mod layer;
pub(crate) mod plan;

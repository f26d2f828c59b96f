//! The I/O of leaders and followers. `strandline_replication` makes the decisions.

pub mod damage;
pub(crate) mod divergence;
pub(crate) mod follower;
pub(crate) mod leader;
mod set_aside;
pub(crate) mod throttles;

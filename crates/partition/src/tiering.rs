//! The decisions of tiering, their inputs and their results. Start with `plan.rs`.

pub mod budget;
pub mod disk;
pub mod leaving;
mod plan;
mod progress;
pub mod sealed;
mod state;
mod step;

pub use plan::{
    droppable_end, is_due, is_gap_expected, is_upload_due, missing_offsets, must_expire_first,
    next_step, wants_grant, wants_granted_upload,
};
pub use progress::{Position, Progress, SweepStage};
pub use state::{ChainState, LogState, Settings, State, Untiered};
pub use step::{Expiry, Obstacle, Step, Turn, Upload};

//! The trait through which the runtime drives the group and transaction coordinators.

use std::fmt;

use crate::effect::{AppendError, AppendToken, Effects};
use crate::timers::Now;

/// A coordinator state machine. The caller appends the returned records, reports the result of each
/// append, and calls `on_tick` at the returned deadline.
pub trait Machine: fmt::Debug + Send + 'static {
    /// The response type.
    type Reply: Send + 'static;
    /// Work for the caller other than appends and responses, such as writing transaction markers.
    type Action: Send + 'static;

    /// Returns true from the end of loading until the coordinator is unloaded.
    fn is_active(&self) -> bool;
    /// Fails all pending requests after this broker lost leadership of the partition.
    fn unload(&mut self) -> Effects<Self::Reply>;
    /// Handles all timers that are due.
    fn on_tick(&mut self, now: Now) -> Effects<Self::Reply>;
    /// Handles the result of an append.
    fn on_append_result(
        &mut self,
        token: AppendToken,
        result: Result<(), AppendError>,
        now: Now,
    ) -> Effects<Self::Reply>;
    /// Handles an append that timed out. Its result may still arrive.
    fn on_append_timeout(&mut self, token: AppendToken, now: Now) -> Effects<Self::Reply>;
    /// Takes the work that earlier calls queued for the caller.
    fn take_actions(&mut self) -> Vec<Self::Action>;
}

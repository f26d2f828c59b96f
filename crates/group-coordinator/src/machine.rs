//! Implements the runtime's `Machine` trait for the group coordinator.

use strandline_coordinator::{AppendError, AppendToken, Machine, Now};

use crate::reply::{Effects, Reply};
use crate::shard::GroupShard;
use crate::share::StateOrder;

impl Machine for GroupShard {
    type Reply = Reply;
    type Order = StateOrder;

    fn is_active(&self) -> bool {
        Self::is_active(self)
    }

    fn unload(&mut self) -> Effects {
        Self::unload(self)
    }

    fn on_tick(&mut self, now: Now) -> Effects {
        Self::on_tick(self, now)
    }

    fn on_append_result(
        &mut self,
        token: AppendToken,
        result: Result<(), AppendError>,
        now: Now,
    ) -> Effects {
        Self::on_append_result(self, token, result, now)
    }

    fn on_append_timeout(&mut self, token: AppendToken, now: Now) -> Effects {
        Self::on_append_timeout(self, token, now)
    }

    fn take_orders(&mut self) -> Vec<StateOrder> {
        Self::take_orders(self)
    }
}

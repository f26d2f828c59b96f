//! Implements the runtime's `Machine` trait for the transaction coordinator.

use strandline_coordinator::{AppendError, AppendToken, Machine, Now};

use crate::shard::TransactionShard;
use crate::{Effects, Order, Reply};

impl Machine for TransactionShard {
    type Reply = Reply;
    type Order = Order;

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
        Self::on_append_result(self, token, Err(AppendError::RequestTimedOut), now)
    }

    fn take_orders(&mut self) -> Vec<Order> {
        Self::take_orders(self)
    }
}

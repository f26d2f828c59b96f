//! Limits the number of concurrent handshakes, in total and per address.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;

/// One address may hold a quarter of the permits, so a single machine cannot block all other
/// machines.
const PER_ADDRESS_DIVISOR: usize = 4;

/// Counts the handshakes in progress per address.
#[derive(Debug)]
pub(super) struct HandshakeLimiter {
    max: usize,
    counts: Mutex<HashMap<IpAddr, usize>>,
}

/// A permit for one handshake. It is released on drop.
#[derive(Debug)]
pub(crate) struct HandshakePermit {
    limiter: Arc<HandshakeLimiter>,
    ip: IpAddr,
}

impl HandshakeLimiter {
    pub(super) fn new(max: usize) -> Self {
        Self {
            max,
            counts: Mutex::default(),
        }
    }

    /// Returns a permit, or `None` if the total limit or the limit for `ip` is reached.
    pub(super) fn try_acquire(self: &Arc<Self>, ip: IpAddr) -> Option<HandshakePermit> {
        let mut counts = self.counts.lock();
        let total: usize = counts.values().sum();
        let from_address = counts.get(&ip).copied().unwrap_or(0);
        if total >= self.max || from_address >= self.max.div_ceil(PER_ADDRESS_DIVISOR) {
            return None;
        }
        counts.insert(ip, from_address + 1);
        let limiter = Arc::clone(self);
        Some(HandshakePermit { limiter, ip })
    }
}

impl Drop for HandshakePermit {
    fn drop(&mut self) {
        let mut counts = self.limiter.counts.lock();
        if let Some(count) = counts.get_mut(&self.ip) {
            *count -= 1;
            if *count == 0 {
                counts.remove(&self.ip);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_address_cannot_take_all_permits() {
        let limiter = Arc::new(HandshakeLimiter::new(8));
        let try_acquire = |last: u8| limiter.try_acquire(IpAddr::from([10, 0, 0, last]));
        let first = [try_acquire(1), try_acquire(1)].map(Option::unwrap);
        assert!(try_acquire(1).is_none());
        let others: Vec<_> = (2..8).filter_map(try_acquire).collect();
        assert_eq!(others.len(), 6);
        assert!(try_acquire(9).is_none());
        drop(first);
        assert!(try_acquire(1).is_some());
        drop(others);
        assert!(limiter.counts.lock().is_empty());
    }
}

//! Limits the number of open connections, in total and per IP address (`max.connections`).

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;

/// Connections that are open now, by address.
#[derive(Debug)]
pub(crate) struct ConnectionCount {
    by_ip: Mutex<HashMap<IpAddr, usize>>,
    /// Number of file descriptors available for connections.
    capacity: usize,
}

impl ConnectionCount {
    /// Creates the counter. `handles` is the process's open file limit. A quarter of that limit is
    /// reserved for log files and an eighth for other uses, so that connections cannot take all
    /// file descriptors.
    pub(crate) fn new(handles: u64) -> Self {
        let capacity = handles - handles / 4 - handles / 8;
        Self {
            by_ip: Mutex::default(),
            capacity: usize::try_from(capacity).unwrap_or(usize::MAX),
        }
    }

    /// Counts a connection, unless one of the limits is reached.
    pub(super) fn admit(
        self: &Arc<Self>,
        ip: IpAddr,
        max: usize,
        max_per_ip: usize,
    ) -> Option<ConnectionPermit> {
        let mut by_ip = self.by_ip.lock();
        let total: usize = by_ip.values().sum();
        let of_ip = by_ip.get(&ip).copied().unwrap_or(0);
        if total >= max.min(self.capacity) || of_ip >= max_per_ip {
            return None;
        }
        by_ip.insert(ip, of_ip + 1);
        Some(ConnectionPermit {
            count: Arc::clone(self),
            ip,
        })
    }

    /// Returns the number of open connections.
    pub(crate) fn total(&self) -> usize {
        self.by_ip.lock().values().sum()
    }
}

/// Counts as one open connection until it is dropped.
#[derive(Debug)]
pub(super) struct ConnectionPermit {
    count: Arc<ConnectionCount>,
    ip: IpAddr,
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        let mut by_ip = self.count.by_ip.lock();
        if let Some(n) = by_ip.get_mut(&self.ip) {
            *n -= 1;
            if *n == 0 {
                by_ip.remove(&self.ip);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_limit_reserves_file_descriptors_for_the_broker() {
        let count = Arc::new(ConnectionCount::new(1024));
        let admit = |last: u8, max: usize| count.admit(IpAddr::from([127, 0, 0, last]), max, 1000);
        let mut open: Vec<_> = (0..640)
            .map(|n| admit(n as u8 % 2, usize::MAX).unwrap())
            .collect();
        assert!(admit(1, usize::MAX).is_none());
        open.truncate(600);
        assert!(admit(1, 600).is_none());
        assert!(admit(1, 601).is_some());
        assert_eq!(count.total(), 600);
    }
}

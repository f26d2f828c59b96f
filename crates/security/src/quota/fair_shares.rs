//! Shares one rate equally between users, and a user's share equally between its client ids.
//!
//! A reader may always use its share. It may use more while the total has room, so idle shares are
//! not wasted. A user gains nothing from inventing client ids.

use std::collections::HashMap;

use strandline_types::{Allowance, Rate};

/// A reader keeps its share for this long after it was last due.
const IDLE_MS: i64 = 2000;
/// Maximum number of users, and of client ids per user. Further ones have one share together.
const MAX_SHARES: usize = 256;

/// The hashes of a user and of a client id.
pub type Reader = (u64, u64);

/// The use of one resource by all readers.
#[derive(Debug, Default)]
pub struct FairShares {
    total: Allowance,
    users: HashMap<u64, (Allowance, HashMap<u64, Client>)>,
    swept_ms: i64,
}

#[derive(Debug, Default)]
struct Client {
    allowance: Allowance,
    active_until_ms: i64,
}

impl FairShares {
    /// Adds `units` to a reader's use. Returns the time until it may read again, in ms.
    pub fn charge(&mut self, reader: Reader, units: f64, rate: Rate, now_ms: i64) -> i64 {
        let (user, id) = reader;
        self.sweep(now_ms);
        let ((of_user, clients), user_rate) = share(&mut self.users, user, rate);
        let (client, client_rate) = share(clients, id, user_rate);
        if self.total.wait_ms(rate, now_ms) == 0 {
            // The earlier reads took nothing away from other readers.
            (*of_user, client.allowance) = Default::default();
        }
        let own_ms = of_user
            .charge(units, user_rate, now_ms)
            .max(client.allowance.charge(units, client_rate, now_ms));
        client.active_until_ms = now_ms + own_ms + IDLE_MS;
        own_ms.min(self.total.charge(units, rate, now_ms))
    }

    fn sweep(&mut self, now_ms: i64) {
        if now_ms - self.swept_ms >= IDLE_MS / 2 {
            self.swept_ms = now_ms;
            self.users.retain(|_, (_, clients)| {
                clients.retain(|_, client| client.active_until_ms > now_ms);
                !clients.is_empty()
            });
        }
    }
}

/// Returns a member of `all`, which it adds if necessary, and that member's part of `rate`.
fn share<T: Default>(all: &mut HashMap<u64, T>, key: u64, rate: Rate) -> (&mut T, Rate) {
    let has_room = all.len() < MAX_SHARES || all.contains_key(&key);
    let key = if has_room { key } else { 0 };
    let members = all.len() + usize::from(!all.contains_key(&key));
    let per_second = rate.per_second / members as f64;
    (all.entry(key).or_default(), Rate { per_second, ..rate })
}

#[cfg(test)]
mod tests {
    use super::*;

    const RATE: Rate = Rate {
        per_second: 1200.0,
        burst_ms: 1000.0,
    };

    /// Checks the units per second of each reader, given its size of a read and its pause in ms.
    fn check(readers: &[(Reader, f64, i64)], expected: &[f64]) {
        let mut shares = FairShares::default();
        let mut got = vec![0.0; readers.len()];
        for now_ms in (0..200_000).step_by(10) {
            for ((reader, units, pause_ms), got) in readers.iter().zip(&mut got) {
                if now_ms % pause_ms == 0 && shares.charge(*reader, 0.0, RATE, now_ms) == 0 {
                    shares.charge(*reader, *units, RATE, now_ms);
                    *got += units / 200.0;
                }
            }
        }
        let is_close = |(got, expected): (&f64, &f64)| (got / expected - 1.0).abs() < 0.1;
        assert!(got.iter().zip(expected).all(is_close), "{got:?}");
    }

    #[test]
    fn large_reads_and_more_client_ids_gain_nothing() {
        check(&[((1, 1), 2000.0, 10), ((2, 1), 20.0, 10)], &[600.0, 600.0]);
        let readers = [((1, 1), 50.0, 10), ((1, 2), 50.0, 10), ((2, 1), 50.0, 10)];
        check(&readers, &[300.0, 300.0, 600.0]);
    }

    #[test]
    fn a_replay_gets_the_part_that_a_slow_reader_leaves() {
        check(
            &[((1, 1), 500.0, 10), ((2, 1), 100.0, 1000)],
            &[1100.0, 100.0],
        );
    }

    #[test]
    fn readers_are_bounded_and_forgotten() {
        let mut shares = FairShares::default();
        for key in 1..2000 {
            shares.charge((1, key), 0.0, RATE, 0);
            shares.charge((key, 1), 0.0, RATE, 0);
        }
        assert_eq!((shares.users.len(), shares.users[&1].1.len()), (257, 257));
        shares.charge((1, 1), 0.0, RATE, IDLE_MS);
        assert_eq!((shares.users.len(), shares.users[&1].1.len()), (1, 1));
    }
}

//! The decisions of repairs and of the scrub: what becomes of damaged records that no copy can replace
//! byte for byte, and when an object is checked. Rules: H-14.

/// What the search for a copy has found.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Evidence {
    /// The chain has the records, compacted or recompressed.
    pub is_in_chain: bool,
    /// An in-sync replica has all committed ones.
    pub is_on_replica: bool,
    /// A replica or the store has not answered.
    pub is_incomplete: bool,
}

/// What the replica does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Remedy {
    /// It deletes its segment once all of that is tiered.
    UseChain,
    /// It stops leading, and copies the leader's log.
    CopyReplica,
    /// It asks again later.
    Wait,
    /// Every copy is bad, so an upload may leave a gap.
    Lost,
}

impl Evidence {
    /// Returns the cheapest remedy that loses nothing.
    pub fn remedy(self) -> Remedy {
        match (self.is_in_chain, self.is_on_replica, self.is_incomplete) {
            (true, _, _) => Remedy::UseChain,
            (_, true, _) => Remedy::CopyReplica,
            (_, _, true) => Remedy::Wait,
            _ => Remedy::Lost,
        }
    }
}

/// The share of the store's bill that the scrub may spend. The rest of 2 % is for its listings' checks.
const SCRUB_SHARE: f64 = 0.015;
/// A new partition's first pass starts after this part of the interval.
const FIRST_PASS_DIVISOR: i64 = 7;

/// The scrub's progress through one chain. Times are in ms since the Unix epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pass {
    /// When the latest pass began, or when this broker first led the chain.
    pub began_ms: i64,
    /// When the last full pass began.
    pub full_ms: Option<i64>,
    /// Where the pass in progress continues.
    pub next: Option<i64>,
}

impl Pass {
    /// Starts a pass if one is due. Returns `true` while one is in progress.
    pub fn advance(&mut self, interval_ms: i64, now_ms: i64) -> bool {
        // A clock that was ahead must not stop the scrub.
        self.began_ms = self.began_ms.min(now_ms);
        let wait_ms = self
            .full_ms
            .map_or(interval_ms / FIRST_PASS_DIVISOR, |_| interval_ms);
        if self.next.is_none() && now_ms - self.began_ms >= wait_ms {
            self.began_ms = now_ms;
            self.next = Some(0);
        }
        self.next.is_some()
    }

    /// Ends the pass in progress.
    pub fn finish(&mut self) {
        self.full_ms = Some(self.began_ms);
        self.next = None;
    }
}

/// The money that the scrub may spend, in the currency of the price list.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Allowance {
    balance: f64,
    /// The price that the balance has last been too low for.
    wanted: f64,
    /// All fees at the last look, and the scrub's own since.
    counted: f64,
}

impl Allowance {
    /// Adds its share of the broker's bill. `fees` is the total for requests, and `storage` the price of
    /// the time since the last call.
    pub fn earn(&mut self, fees: f64, storage: f64) {
        self.balance += SCRUB_SHARE * ((fees - self.counted).max(0.0) + storage);
        self.counted = fees;
    }

    /// Returns `false` while the balance is known to be too low.
    pub fn is_ready(&self) -> bool {
        self.balance >= self.wanted
    }

    /// Returns `false` if the balance is too low.
    pub fn spend(&mut self, price: f64) -> bool {
        let is_enough = self.balance >= price;
        self.wanted = if is_enough { 0.0 } else { price };
        if is_enough {
            self.balance -= price;
            self.counted += price;
        }
        is_enough
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_scrub_spends_at_most_its_share_of_the_other_fees() {
        let mut allowance = Allowance::default();
        let mut fees = 0.0;
        let mut spent = 0.0;
        for _ in 0..10_000 {
            fees += 1.0;
            allowance.earn(fees, 1.0);
            while allowance.is_ready() && allowance.spend(7.0) {
                fees += 7.0;
                spent += 7.0;
            }
        }
        assert!((290.0..=300.0).contains(&spent), "{spent}");
    }

    #[test]
    fn passes_are_an_interval_apart() {
        let mut pass = Pass {
            began_ms: 0,
            full_ms: None,
            next: None,
        };
        assert!(!pass.advance(700, 99) && pass.advance(700, 100));
        pass.finish();
        assert_eq!(
            (pass.full_ms, pass.advance(700, 799), pass.advance(700, 800)),
            (Some(100), false, true)
        );
    }
}

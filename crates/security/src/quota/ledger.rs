//! The allowances of any number of clients, in bounded memory.

use std::collections::HashMap;

use strandline_types::Allowance;

/// Maximum number of accounts in one generation. Both generations together need about 4 MiB.
const GENERATION: usize = 50_000;

/// Allowances by account. An account is a keyed hash, so long names need no memory.
///
/// An account is forgotten only after 50,000 other accounts were used without it.
#[derive(Debug, Default)]
pub struct Ledger {
    recent: HashMap<u64, Allowance>,
    older: HashMap<u64, Allowance>,
}

impl Ledger {
    /// Returns the allowance of an account.
    pub fn of(&mut self, account: u64) -> &mut Allowance {
        if self.recent.len() >= GENERATION && !self.recent.contains_key(&account) {
            self.older = std::mem::take(&mut self.recent);
        }
        let known = || self.older.remove(&account).unwrap_or_default();
        self.recent.entry(account).or_insert_with(known)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Rate;

    #[test]
    fn a_flood_of_accounts_uses_bounded_memory_and_keeps_active_debts() {
        let rate = Rate {
            per_second: 1.0,
            burst_ms: 0.0,
        };
        let mut ledger = Ledger::default();
        ledger.of(0).charge(5.0, rate, 0);
        for account in 1..300_000 {
            ledger.of(account).charge(1.0, rate, 0);
            if account % 40_000 == 0 {
                assert_eq!(ledger.of(0).wait_ms(rate, 0), 5000);
            }
        }
        assert!(ledger.recent.len() + ledger.older.len() <= 2 * GENERATION);
    }
}

//! Shares one budget of requests among the work that only `segment.ms` asks for. Rules: K-8.
//!
//! In Kafka, a short `segment.ms` is the usual way to get prompt compaction, and it costs nothing. Here
//! each upload and each round costs requests. Such work therefore needs a *grant*, which pays for one
//! upload and the round after it. All other work ignores the budget.

/// This many bytes are worth an object, or a round.
pub(super) const OBJECT_BYTES: u64 = 4 << 20;
/// The limit is 40. A minute can also contain the requests of a grant that the next minute pays for.
const REQUESTS_PER_MINUTE: u64 = 36;

// The following numbers count PUTs and LISTs, which have the same price.
/// A manifest, and the listing that confirms it.
const COMMIT: u64 = 2;
/// An object and its commit.
const OBJECT: u64 = 1 + COMMIT;
/// An upload's part of the later merges and sealed lists.
const UPKEEP: u64 = 1;
/// A round's object, and the commit of the round's end.
const ROUND: u64 = OBJECT + COMMIT;
/// A table's file, and its Iceberg snapshot.
const TABLE: u64 = 5;
/// The listings of a sweep.
const SWEEP: u64 = 2;

/// What follows from a partition's upload.
#[derive(Debug, Clone, Copy, Default)]
pub struct Consequences {
    /// Whether a round may follow. A later commit forgets the objects that it has replaced.
    pub is_compacted: bool,
    /// Whether the records are converted.
    pub has_table: bool,
    /// The other replicas. Each lists the manifests of a compacted chain that has changed.
    pub followers: usize,
}

/// One term's use of the budget.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Grants {
    /// The monotonic time of the last grant.
    last_ms: Option<i64>,
    /// Whether the last upload has needed a grant. The rounds after it then need one too.
    is_paced: bool,
    pub(crate) may_upload: bool,
    may_compact: bool,
    pub(crate) wants_round: bool,
}

/// A broker's budget. It saves nothing up, so that grants are evenly spaced.
#[derive(Debug, Clone, Copy, Default)]
pub struct Budget {
    /// The monotonic time at which all grants so far are paid for.
    paid_ms: i64,
}

impl Budget {
    /// Chooses the partition that gets a grant now, if any. They take turns.
    pub fn choose<T>(&self, waiting: impl Iterator<Item = (T, Grants)>, now_ms: i64) -> Option<T> {
        let next = waiting.min_by_key(|(_, grants)| grants.last_ms)?;
        (now_ms >= self.paid_ms).then_some(next.0)
    }

    /// Grants an upload with its round, or only a round.
    pub fn grant(
        &mut self,
        grants: &mut Grants,
        with_upload: bool,
        after: Consequences,
        now_ms: i64,
    ) {
        grants.give(with_upload);
        grants.last_ms = Some(now_ms);
        self.charge(after.requests(with_upload), now_ms);
    }

    /// Charges for a granted round's objects. The grant has paid for the first.
    pub fn charge_round(&mut self, objects: u64, now_ms: i64) {
        self.charge(objects.saturating_sub(1) * OBJECT, now_ms);
    }

    fn charge(&mut self, requests: u64, now_ms: i64) {
        self.paid_ms = self
            .paid_ms
            .max(now_ms)
            .saturating_add(payment_ms(requests));
    }
}

impl Consequences {
    /// Returns the time between the granted uploads of a broker's only waiting partition, in ms.
    pub fn grant_interval_ms(self) -> i64 {
        payment_ms(self.requests(true))
    }

    fn requests(self, with_upload: bool) -> u64 {
        let upload = OBJECT + UPKEEP + TABLE * u64::from(self.has_table);
        let round = ROUND + COMMIT + self.followers as u64;
        upload * u64::from(with_upload) + round * u64::from(self.is_compacted)
    }
}

fn payment_ms(requests: u64) -> i64 {
    (requests * 60_000)
        .div_ceil(REQUESTS_PER_MINUTE)
        .cast_signed()
}

impl Grants {
    /// Allows an upload with its round, or only a round, without a charge.
    pub fn give(&mut self, with_upload: bool) {
        self.may_upload = with_upload;
        self.may_compact = !with_upload;
        self.wants_round = false;
    }

    /// Records an upload.
    pub fn uploaded(&mut self, was_granted: bool) {
        self.is_paced = was_granted;
        self.may_upload = false;
        self.may_compact = was_granted;
    }

    /// Returns `true` if a due round needs a grant. `is_overdue` refers to `max.compaction.lag.ms`.
    pub fn is_round_paced(&self, is_overdue: bool, dirty_bytes: u64) -> bool {
        self.is_paced && !is_overdue && dirty_bytes < OBJECT_BYTES
    }

    /// Notes whether a paced round is due. Returns `true` if it must wait for a grant.
    pub fn ask_for_round(&mut self, is_due: bool) -> bool {
        let must_wait = is_due && !self.may_compact;
        // The round after a granted upload is paid for.
        self.wants_round = must_wait && !self.may_upload;
        must_wait
    }

    /// Ends the grant of a round.
    pub fn end_round(&mut self) {
        self.may_compact = false;
    }
}

/// The times between the work that `max.compaction.lag.ms` demands of a partition, in ms.
#[derive(Debug, Clone, Copy)]
pub struct Intervals {
    /// Between uploads.
    pub upload_ms: i64,
    /// Between rounds.
    pub round_ms: i64,
    /// Between deletions of replaced objects.
    pub deletion_ms: i64,
    /// Between sweeps.
    pub sweep_ms: i64,
}

impl Intervals {
    /// Returns the number of PUTs and LISTs in a period.
    pub fn requests(&self, followers: usize, period_ms: f64) -> f64 {
        let each = [
            (OBJECT + followers as u64, self.upload_ms),
            (ROUND + followers as u64, self.round_ms),
            (COMMIT, self.deletion_ms),
            (SWEEP, self.sweep_ms),
        ];
        each.into_iter()
            .map(|(requests, interval_ms)| requests as f64 * period_ms / interval_ms.max(1) as f64)
            .sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // K-8
    #[test]
    fn only_small_rounds_after_a_granted_upload_wait() {
        let mut grants = Grants::default();
        assert!(!grants.is_round_paced(false, 1));
        grants.uploaded(true);
        assert!(grants.is_round_paced(false, OBJECT_BYTES - 1));
        assert!(!grants.is_round_paced(false, OBJECT_BYTES));
        assert!(!grants.is_round_paced(true, 1));
        assert!(!grants.ask_for_round(true));
        grants.end_round();
        assert!(grants.ask_for_round(true) && grants.wants_round);
        grants.uploaded(false);
        assert!(!grants.is_round_paced(false, 1));
    }

    // K-8
    #[test]
    fn a_large_round_delays_the_next_grant() {
        let mut budget = Budget::default();
        let is_open = |budget: &Budget, now_ms| {
            let waiting = [((), Grants::default())].into_iter();
            budget.choose(waiting, now_ms).is_some()
        };
        budget.charge_round(1, 0);
        assert!(is_open(&budget, 0));
        budget.charge_round(13, 0);
        assert!(!is_open(&budget, 59_999) && is_open(&budget, 60_000));
    }
}

//! Reads the objects of a cut in turn, to find damage while the disks still have their records.
//!
//! Each object's name gives it a fixed time in the interval, so a new cut coordinator needs no state.

use std::collections::HashSet;
use std::ops::Range;
use std::time::Duration;

use crate::cut::{Cut, ObjectId, StoredObject};
use crate::error::CutError;
use crate::store::CutStore;

/// The scrub reads at most 32 MiB/s.
const BYTES_PER_MS: u64 = (32 << 20) / 1000;

impl CutStore {
    /// Reads the objects in `suspected`, and those whose time is within `period_ms`. Returns the damaged
    /// ones. An interval of 0 selects no others, and a negative one those that were written in the period.
    pub async fn scrub(
        &self,
        cut: &Cut,
        suspected: &HashSet<ObjectId>,
        period_ms: Range<i64>,
        interval_ms: i64,
    ) -> Result<HashSet<ObjectId>, CutError> {
        let mut damaged = HashSet::new();
        for object in cut.all_objects() {
            let is_wanted = suspected.contains(&object.id)
                || is_due(object, &period_ms, interval_ms) && self.is_free_to_read(object).await?;
            if !is_wanted {
                continue;
            }
            match self.get(object).await {
                Err(error) if error.is_loss() => drop(damaged.insert(object.id)),
                read => drop(read?),
            }
            let pause = Duration::from_millis(object.bytes / BYTES_PER_MS);
            self.bucket.clock().sleep(pause).await;
        }
        Ok(damaged)
    }

    async fn is_free_to_read(&self, object: &StoredObject) -> Result<bool, CutError> {
        match self
            .bucket
            .charges_for_reading(&self.object_key(object.id))
            .await
        {
            // The read reports that.
            Err(error) if error.is_not_found() => Ok(true),
            charges => Ok(!charges?),
        }
    }
}

fn is_due(object: &StoredObject, period_ms: &Range<i64>, interval_ms: i64) -> bool {
    if interval_ms < 0 {
        return period_ms.contains(&object.created_ms);
    }
    let round = |at_ms: i64| {
        // The objects of one packer have consecutive numbers.
        let phase = object.id.random.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        (i128::from(at_ms) + i128::from(phase)) / i128::from(interval_ms)
    };
    interval_ms > 0 && round(period_ms.start.max(object.created_ms)) < round(period_ms.end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_object_is_due_once_in_each_interval() {
        const HOUR: i64 = 3_600_000;
        let mut by_hour = [0; 168];
        let week = 168 * HOUR;
        for random in 0..1680 {
            let object = StoredObject {
                id: ObjectId { cut: 1, random },
                bytes: 1,
                crc: 0,
                created_ms: 1,
            };
            let is_due_in = |hour: &i64| {
                is_due(
                    &object,
                    &(week + hour * HOUR..week + (hour + 1) * HOUR),
                    week,
                )
            };
            let hours: Vec<_> = (0..168).filter(is_due_in).collect();
            assert_eq!(hours.len(), 1);
            by_hour[hours[0] as usize] += 1;
            assert!(!is_due(&object, &(0..week), 0));
            assert!(is_due(&object, &(0..HOUR), -1) && !is_due(&object, &(HOUR..week), -1));
        }
        assert!(by_hour.iter().all(|count| *count < 30), "{by_hour:?}");
    }
}

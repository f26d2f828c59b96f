//! Decides when a record is due, without I/O.

use std::time::Duration;

/// Plays timestamps at a multiple of their speed. All times count from the first record, so delays do not add up.
#[derive(Debug, Clone, Copy)]
pub(super) struct Pace {
    speed: f64,
    origin: Option<Origin>,
}

/// The first record that has a timestamp.
#[derive(Debug, Clone, Copy)]
struct Origin {
    timestamp: i64,
    delivered_at: Duration,
}

impl Pace {
    pub(super) fn parse(text: &str) -> Result<Self, &'static str> {
        let speed = text.trim().trim_end_matches(['x', 'X']).parse::<f64>().ok();
        let speed = speed.filter(|speed| speed.is_finite() && *speed > 0.0);
        Ok(Self {
            speed: speed.ok_or("must be a speed above 0, such as 60x or 0.5x")?,
            origin: None,
        })
    }

    /// Returns how long a record must still wait. `now` is a monotonic time.
    pub(super) fn pause(&mut self, timestamp: i64, now: Duration) -> Duration {
        if timestamp < 0 {
            return Duration::ZERO;
        }
        let origin = self.origin.get_or_insert(Origin {
            timestamp,
            delivered_at: now,
        });
        let seconds = (timestamp - origin.timestamp).max(0) as f64 / 1000.0 / self.speed;
        let delay = Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX);
        origin
            .delivered_at
            .saturating_add(delay)
            .saturating_sub(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_due_relative_to_the_first_one() {
        let mut pace = Pace::parse("60x").unwrap();
        let mut pause = |timestamp, now| pace.pause(timestamp, Duration::from_secs(now)).as_secs();
        assert_eq!(pause(-1, 5), 0);
        assert_eq!(pause(600_000, 10), 0);
        assert_eq!(pause(900_000, 12), 3);
        assert_eq!(pause(0, 15), 0);
        // The output was slow, so the command catches up.
        assert_eq!(pause(960_000, 20), 0);
        assert!(pause(i64::MAX, 20) > 1 << 40);
    }

    #[test]
    fn only_a_positive_speed_is_accepted() {
        assert!(Pace::parse("0.5x").is_ok() && Pace::parse("2").is_ok());
        for wrong in ["0x", "-1x", "infx", "NaN", "fast", ""] {
            assert!(Pace::parse(wrong).is_err(), "{wrong}");
        }
    }
}

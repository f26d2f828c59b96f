//! Parses durations, and places in a partition such as `start`, `2026-01-01` or `-1h`.

use chrono::{DateTime, NaiveDate, NaiveDateTime, NaiveTime};
use strandline_env::Clock;
use strandline_types::Offset;

/// A place in each partition of a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Position {
    /// The log start offset.
    Start,
    /// The offset after the last record.
    End,
    /// This offset, or the nearest one in the log.
    Offset(Offset),
    /// In ms since the Unix epoch. Never negative, because ListOffsets reserves those values.
    Time(i64),
}

impl Position {
    /// Parses an argument.
    pub fn from_argument(text: &str) -> Result<Self, &'static str> {
        Self::at(text, Clock::system().now_ms())
    }

    /// Parses a position whose age counts from `now_ms`.
    pub fn at(text: &str, now_ms: i64) -> Result<Self, &'static str> {
        Self::parse(text, now_ms).ok_or(
            "must be start, end, now, an offset, an age such as -1h, a time such as 2026-01-01 or 2026-01-01T12:00:00Z, or @ and ms since 1970",
        )
    }

    /// Returns the time, if the position is one.
    pub fn time_ms(self) -> Option<i64> {
        match self {
            Self::Time(ms) => Some(ms),
            _ => None,
        }
    }

    fn parse(text: &str, now_ms: i64) -> Option<Self> {
        let ms = match (text, text.split_at_checked(1)?) {
            ("start" | "earliest", _) => return Some(Self::Start),
            ("end" | "latest", _) => return Some(Self::End),
            ("now", _) => now_ms,
            (_, ("-", age)) => now_ms.saturating_sub(duration_ms(age).ok()?),
            (_, ("@", ms)) => ms.parse().ok()?,
            _ if text.bytes().all(|it| it.is_ascii_digit()) => {
                return text.parse().ok().map(Self::Offset);
            }
            _ => date_ms(&text.replace(' ', "T"))?,
        };
        Some(Self::Time(ms.max(0)))
    }
}

/// Parses a duration such as `90d` or `1h30m`.
pub fn duration_ms(text: &str) -> Result<i64, String> {
    let duration = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    i64::try_from(duration.as_millis()).map_err(|_| "the duration is too long".to_owned())
}

/// A time without a zone is in UTC.
fn date_ms(text: &str) -> Option<i64> {
    let time = DateTime::parse_from_rfc3339(text)
        .or_else(|_| DateTime::parse_from_str(text, "%Y-%m-%dT%H:%M%#z"))
        .map(|it| it.naive_utc())
        .or_else(|_| text.parse())
        .or_else(|_| NaiveDateTime::parse_from_str(text, "%Y-%m-%dT%H:%M"))
        .or_else(|_| {
            text.parse()
                .map(|it: NaiveDate| it.and_time(NaiveTime::MIN))
        });
    Some(time.ok()?.and_utc().timestamp_millis())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_is_parsed() {
        let parse = |text| Position::parse(text, 90_000_000);
        for text in [
            "-1h",
            "1970-01-02",
            "1970-01-02 00:00",
            "1970-01-02T00:00:00",
            "1970-01-02T02:00:00+02:00",
            "1970-01-02T02:00+02:00",
            "1970-01-02T00:00Z",
            "@86400000",
        ] {
            assert_eq!(parse(text), Some(Position::Time(86_400_000)), "{text}");
        }
        assert_eq!(parse("2026"), Some(Position::Offset(2026)));
        assert_eq!(parse("@-1"), Some(Position::Time(0)));
        for text in ["", "-5", "1h", "é", "2026-02-30", "99999999999999999999"] {
            assert_eq!(parse(text), None, "{text}");
        }
    }
}

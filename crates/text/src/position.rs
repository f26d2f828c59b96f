//! Parses places in a partition such as `start`, `2026-01-01` or `-1h`.

use std::fmt;
use std::ops::RangeInclusive;

use chrono::DateTime;
use strandline_config::units::duration_ms;
use strandline_env::Clock;
use strandline_types::Offset;

use crate::time;

const FORMS: &str = "must be start, end, now, an offset, an age such as -1h, a time such as 2026-01-31 or 2026-01-31T12:00:00Z, or @ and seconds or ms since 1970";
const AMBIGUOUS_DATE: &str = "is ambiguous: start a date with the whole year, as in 2026-01-31";
const NO_UNIT: &str =
    "is ambiguous: an age needs a unit, as in -5m, and 'consume --last 5' reads the last records";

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

    /// Parses the argument of a change. It refuses a time in 1970 that looks like an age or a year.
    pub fn for_change(text: &str) -> Result<Self, &'static str> {
        Self::for_change_at(text, Clock::system().now_ms())
    }

    /// Like [`Position::for_change`], with an age that counts from `now_ms`.
    pub fn for_change_at(text: &str, now_ms: i64) -> Result<Self, &'static str> {
        match text
            .trim()
            .split_once('@')
            .and_then(|parts| parts.1.parse::<i64>().ok())
        {
            Some(..0 | 2001..2100) => {
                Err("is ambiguous: write an age such as -1h, a date such as 2026-01-01, or start")
            }
            _ => Self::at(text, now_ms),
        }
    }

    /// Parses a position whose age counts from `now_ms`.
    pub fn at(text: &str, now_ms: i64) -> Result<Self, &'static str> {
        let text = text.trim();
        // rpk starts each time with @, and kcat with s@ or e@.
        let marked = ["@", "s@", "e@"]
            .iter()
            .find_map(|prefix| text.strip_prefix(prefix));
        let text = marked.unwrap_or(text);
        let is_number =
            |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        let in_ms = marked
            .and_then(|text| text.strip_suffix("ms"))
            .filter(|text| is_number(text));
        let ms = match (text, text.strip_prefix('-'), in_ms) {
            ("start" | "earliest" | "beginning", ..) => return Ok(Self::Start),
            ("end" | "latest", ..) => return Ok(Self::End),
            ("now", ..) => now_ms,
            (_, Some(age), _) if is_number(age) && marked.is_some() => 0,
            (_, Some(age), _) => now_ms.saturating_sub(
                duration_ms(age).map_err(|_| if is_number(age) { NO_UNIT } else { FORMS })?,
            ),
            (.., Some(digits)) => digits.parse().map_err(|_| FORMS)?,
            _ if is_number(text) && marked.is_some() => time::unix_ms(text)?,
            _ if is_number(text) => return text.parse().map(Self::Offset).map_err(|_| FORMS),
            _ if text
                .split_once(['-', '/', '.'])
                .is_some_and(|parts| is_number(parts.0) && parts.0.len() < 4) =>
            {
                return Err(AMBIGUOUS_DATE);
            }
            _ => time::date_ms(text).ok_or(FORMS)?,
        };
        Ok(Self::Time(ms.max(0)))
    }

    /// Parses the value of `-o` in rpk or kcat, such as `10:20`, `@2026-01-01:1h` or `e@1767225600000`.
    pub fn range_at(text: &str, now_ms: i64) -> Result<(Self, Self), &'static str> {
        let error = match Self::at(text, now_ms) {
            Ok(to) if text.starts_with("e@") => return Ok((Self::Start, to)),
            Ok(from) => return Ok((from, Self::End)),
            Err(error) => error,
        };
        let (mark, text) = text.split_at(text.starts_with('@').into());
        let side = |text: &str, open| {
            if text.is_empty() {
                Some(open)
            } else {
                Self::at(&format!("{mark}{text}"), now_ms).ok()
            }
        };
        // A time has colons of its own, so the longest start wins.
        let found = text.rmatch_indices(':').find_map(|(at, _)| {
            let from = side(&text[..at], Self::Start)?;
            let end = &text[at + 1..];
            let base_ms = from
                .time_ms()
                .filter(|_| !text.starts_with('-'))
                .unwrap_or(now_ms);
            let to = match duration_ms(end) {
                Ok(ms) if !mark.is_empty() => Self::Time(base_ms.saturating_add(ms)),
                _ => side(end, Self::End)?,
            };
            Some((from, to))
        });
        found.ok_or(error)
    }

    /// Returns the time, if the position is one.
    pub fn time_ms(self) -> Option<i64> {
        match self {
            Self::Time(ms) => Some(ms),
            _ => None,
        }
    }

    /// Refuses an offset that looks like a time, unless the partition has it.
    pub fn check_within(self, offsets: RangeInclusive<Offset>) -> Result<(), String> {
        if let Self::Offset(offset) = self
            && !offsets.contains(&offset)
            && let Some(spelling) = time::spelling(offset)
        {
            let (start, end) = offsets.into_inner();
            return Err(format!(
                "offset {offset} is outside {start} to {end}, and looks like a time: write that time as {spelling}"
            ));
        }
        Ok(())
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Start => f.write_str("the start"),
            Self::End => f.write_str("the end"),
            Self::Offset(offset) => write!(f, "offset {offset}"),
            Self::Time(ms) => match DateTime::from_timestamp_millis(ms) {
                Some(time) => time.fmt(f),
                None => write!(f, "{ms} ms since 1970"),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEW_YEAR_MS: i64 = 1_767_225_600_000;

    fn parse(text: &str) -> Result<Position, &'static str> {
        Position::at(text, NEW_YEAR_MS + 3_600_000)
    }

    #[test]
    fn the_times_of_rpk_kcat_and_the_console_are_parsed() {
        for text in [
            "-1h",
            "@-1h",
            "2026-01-01",
            "@2026-01-01",
            "2026/01/01",
            "2026-01-01 UTC",
            "2026-01-01 00:00",
            "2026-01-01T00:00:00",
            "2026-01-01 00:00:00.000 UTC",
            "2026-01-01T02:00:00+02:00",
            "2026-01-01 02:00:00 +0200",
            "2026-01-01T02:00+02:00",
            "2026-01-01T00:00Z",
            "@2026-01-01T00:00:00.000Z",
            "@1767225600",
            "s@1767225600000",
            "e@1767225600000",
            "@1767225600000000",
            "@1767225600000000000",
        ] {
            assert_eq!(parse(text), Ok(Position::Time(NEW_YEAR_MS)), "{text}");
        }
        assert_eq!(parse("2026"), Ok(Position::Offset(2026)));
        for (text, ms) in [
            ("@-1", 0),
            ("@86400000", 86_400_000),
            ("@1767225600ms", 1_767_225_600),
        ] {
            assert_eq!(parse(text), Ok(Position::Time(ms)));
        }
    }

    #[test]
    fn a_range_is_split_outside_its_times() {
        use Position::{End, Offset, Start, Time};
        let first = Time(NEW_YEAR_MS);
        let second = Time(NEW_YEAR_MS + 1000);
        for (text, range) in [
            ("3:5", (Offset(3), Offset(5))),
            (":end", (Start, End)),
            ("@2026-01-01:1s", (first, second)),
            ("@-9s:-8s", (first, second)),
            (
                "@2026-01-01T00:00:00Z:2026-01-01T00:00:01Z",
                (first, second),
            ),
            ("@2026-01-01T00:00:01", (second, End)),
            ("e@1767225600000", (Start, first)),
        ] {
            assert_eq!(
                Position::range_at(text, NEW_YEAR_MS + 9000),
                Ok(range),
                "{text}"
            );
        }
    }

    #[test]
    fn ambiguous_and_invalid_times_are_refused() {
        for text in [
            "-5",
            "26-01-02",
            "01/02/2026",
            "1.2.26",
            "@20260101",
            "@17672256000",
        ] {
            assert!(parse(text).unwrap_err().contains("ambiguous"), "{text}");
        }
        for text in [
            "",
            "@",
            "1h",
            "é",
            "2026-02-30",
            "2026-01-01 12:00 CST",
            "99999999999999999999",
        ] {
            assert!(parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_time_is_an_offset_only_inside_the_partition() {
        for (number, hint) in [
            (NEW_YEAR_MS, "@1767225600000"),
            (1_767_225_600, "@1767225600"),
            (202_601_311_205, "2026-01-31T12:05"),
        ] {
            let position = Position::Offset(number);
            assert!(position.check_within(0..=9).unwrap_err().ends_with(hint));
            assert!(position.check_within(number + 1..=i64::MAX).is_err());
            assert_eq!(position.check_within(0..=number), Ok(()));
        }
        assert_eq!(Position::Offset(99_999_999).check_within(0..=9), Ok(()));
    }
}

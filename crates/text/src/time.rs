//! Parses dates and Unix times, and refuses those with more than one meaning.

use chrono::{DateTime, Datelike, NaiveDate, NaiveDateTime, NaiveTime};

const UNKNOWN_UNIT: &str = "is ambiguous: after @, write 10 digits for seconds since 1970 or 13 for ms, end the number with ms, or write a date such as 2026-01-31";
/// From 2002 to 2099.
const LIKELY_MS: std::ops::Range<i64> = 1_009_843_200_000..4_102_444_800_000;

/// Parses the digits of a Unix time. Their number reveals the unit.
pub(super) fn unix_ms(digits: &str) -> Result<i64, &'static str> {
    let number: i64 = digits.parse().map_err(|_| UNKNOWN_UNIT)?;
    match digits.len() {
        10 => Ok(number * 1000),
        ..=8 | 12 | 13 if !is_compact_date(digits) => Ok(number),
        16 => Ok(number / 1000),
        19 => Ok(number / 1_000_000),
        _ => Err(UNKNOWN_UNIT),
    }
}

/// Returns how to write a number as a time, if it looks like one.
pub(super) fn spelling(number: i64) -> Option<String> {
    let digits = number.to_string();
    if is_compact_date(&digits) {
        let pairs = (4..digits.len()).step_by(2).zip("--T::".chars());
        let rest =
            String::from_iter(pairs.map(|(at, mark)| format!("{mark}{}", &digits[at..at + 2])));
        return Some(format!("{}{rest}", &digits[..4]));
    }
    unix_ms(&digits)
        .is_ok_and(|time_ms| LIKELY_MS.contains(&time_ms))
        .then(|| format!("@{digits}"))
}

/// Parses a date that starts with a year of four digits. A time without a zone is in UTC.
pub(super) fn date_ms(text: &str) -> Option<i64> {
    if text.bytes().take_while(u8::is_ascii_digit).count() != 4 {
        return None;
    }
    let text = text.to_ascii_uppercase().replace('/', "-");
    let text = text.trim_end_matches("UTC").trim_end_matches("GMT");
    let text = text
        .trim_end()
        .replacen(' ', if text.contains('T') { " " } else { "T" }, 1);
    let time = DateTime::parse_from_str(&text, "%Y-%m-%dT%H:%M:%S%.f %#z")
        .or_else(|_| DateTime::parse_from_str(&text, "%Y-%m-%dT%H:%M %#z"))
        .map(|time| time.naive_utc())
        .or_else(|_| text.parse())
        .or_else(|_| NaiveDateTime::parse_from_str(&text, "%Y-%m-%dT%H:%M"))
        .or_else(|_| {
            text.parse()
                .map(|date: NaiveDate| date.and_time(NaiveTime::MIN))
        });
    Some(time.ok()?.and_utc().timestamp_millis())
}

/// Recognises `20260131`, also with minutes or seconds.
fn is_compact_date(digits: &str) -> bool {
    let time = NaiveDateTime::parse_from_str(&format!("{digits:0<14}"), "%Y%m%d%H%M%S");
    matches!(digits.len(), 8 | 12 | 14)
        && time.is_ok_and(|time| (2000..2100).contains(&time.year()))
}

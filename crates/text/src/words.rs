//! Spells numbers and times in a sentence.

use chrono::{DateTime, SecondsFormat};

/// Returns the number with its noun, such as "1 file" or "2 files".
pub fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// Formats a time in ms since the Unix epoch. 0 means that it is unknown.
pub fn time(ms: i64) -> String {
    let time = DateTime::from_timestamp_millis(ms).filter(|_| ms > 0);
    time.map_or("unknown".to_owned(), |time| {
        time.to_rfc3339_opts(SecondsFormat::Millis, true)
    })
}

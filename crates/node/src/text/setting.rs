//! Converts between Kafka's values of settings and values with units, such as `90d`.

use crate::text::position::duration_ms;

const SIZES: [(&str, i64); 8] = [
    ("TiB", 1 << 40),
    ("TB", 1_000_000_000_000),
    ("GiB", 1 << 30),
    ("GB", 1_000_000_000),
    ("MiB", 1 << 20),
    ("MB", 1_000_000),
    ("KiB", 1 << 10),
    ("kB", 1000),
];
const TIMES: [(&str, i64); 4] = [
    ("d", 86_400_000),
    ("h", 3_600_000),
    ("m", 60_000),
    ("s", 1000),
];

/// Splits `NAME=VALUE`.
pub fn split(text: &str) -> Result<(String, String), String> {
    let pair = text.split_once('=').filter(|it| !it.0.is_empty());
    let (name, value) = pair.ok_or("must be a name, then = and a value")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Splits `NAME=VALUE`, and converts a duration to ms and a size to bytes.
pub fn parse(text: &str) -> Result<(String, String), String> {
    let (name, value) = split(text)?;
    let number = if value.parse::<i64>().is_ok() {
        return Ok((name, value));
    } else if name.ends_with("retention.ms") && value == "forever" {
        -1
    } else if name.ends_with(".ms") {
        duration_ms(&value).map_err(|why| format!("must be ms or a duration such as 90d: {why}"))?
    } else if name.ends_with(".bytes") {
        let bytes = SIZES.iter().find_map(|(unit, factor)| {
            i64::from(value.strip_suffix(unit)?.parse::<u32>().ok()?).checked_mul(*factor)
        });
        bytes.ok_or("must be bytes or a size such as 500MB or 2GiB")?
    } else {
        return Ok((name, value));
    };
    Ok((name, number.to_string()))
}

/// Returns a duration or a size in the largest unit that is exact.
pub fn with_unit(name: &str, value: &str) -> Option<String> {
    let number = value.parse::<i64>().ok().filter(|it| *it > 0)?;
    let units: &[_] = match name.rsplit('.').next()? {
        "ms" => &TIMES,
        "bytes" => &SIZES,
        _ => return None,
    };
    let (unit, factor) = units.iter().find(|it| number % it.1 == 0)?;
    Some(format!("{}{unit}", number / factor))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_durations_and_sizes_have_units() {
        for (text, value) in [
            ("a.ms=90d", "7776000000"),
            ("a.ms=-2", "-2"),
            ("retention.ms=forever", "-1"),
            ("a.bytes=2KiB", "2048"),
            ("a=1d=", "1d="),
        ] {
            assert_eq!(parse(text).unwrap().1, value);
        }
        for text in [
            "a",
            "=1",
            "a.ms=",
            "a.ms=1MB",
            "a.bytes=1d",
            "a.bytes=4000000000TiB",
        ] {
            assert!(parse(text).is_err(), "{text}");
        }
        assert_eq!(with_unit("a.ms", "5400000").unwrap(), "90m");
        assert_eq!(with_unit("a.ms", "1001"), None);
    }
}

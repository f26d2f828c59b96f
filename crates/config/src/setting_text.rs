//! Converts between Kafka's values of settings and values with units, such as `90d`.

use crate::broker::names::setting_of;
use crate::data_removal::Direction;
use crate::def::Setting;
use crate::group::group_settings;
use crate::topic::topic_setting;
use crate::units::{SIZES, TIMES, duration_ms, rate_bytes, size_bytes, spell_duration, spell_size};
use crate::value::ConfigType;

/// The parser of durations counts the unit `ms` in nanoseconds, so a higher number overflows it.
const MAX_MS_WITH_UNIT: i64 = (u64::MAX / 1_000_000) as i64;
const CLEAR_UNIT: &str = "a duration with a clear unit, because a short one removes data and m means minutes: write min for minutes, months, or d for days";

/// Splits `NAME=VALUE`.
pub fn split(text: &str) -> Result<(String, String), String> {
    let pair = text.split_once('=').filter(|pair| !pair.0.is_empty());
    let (name, value) = pair.ok_or("must be a name, then = and a value")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Splits `NAME=VALUE`, and converts the value as [`parse_value`] does.
pub fn parse(text: &str) -> Result<(String, String), String> {
    let (name, value) = split(text)?;
    let value = parse_value(&name, &value)?;
    Ok((name, value))
}

/// Converts a duration to ms and a size to bytes. Refuses a value that would remove data if the user
/// has meant another unit. The error continues a sentence that starts with the name.
pub fn parse_value(name: &str, value: &str) -> Result<String, String> {
    let number = if let Ok(number) = value.parse::<i64>() {
        if needs_unit(name, number) {
            return Err(format!(
                "needs a unit, because a bare {number} means milliseconds and would remove data at once: write {number}d for days, or {number}ms"
            ));
        }
        return Ok(value.to_owned());
    } else if name.ends_with("retention.ms") && value == "forever" {
        -1
    } else if name.ends_with(".ms") {
        let ms = duration_ms(value)
            .map_err(|why| format!("must be ms or a duration such as 90d: {why}"))?;
        if has_unclear_unit(name, value) {
            return Err(format!("must be {CLEAR_UNIT}"));
        }
        ms
    } else if name.ends_with(".bytes") {
        size_bytes(value)?
    } else if is_byte_rate(name)
        && let Ok(bytes) = rate_bytes(value)
    {
        bytes
    } else {
        return Ok(value.to_owned());
    };
    Ok(number.to_string())
}

/// Returns Kafka's value in a form that [`parse_value`] accepts. It adds a unit only if that needs one.
pub fn as_input(name: &str, value: &str) -> String {
    match value.trim().parse() {
        Ok(ms) if needs_unit(name, ms) => format!("{ms}ms"),
        _ => value.to_owned(),
    }
}

/// Converts a number with a unit to the setting's own unit. Other values stay as they are.
///
/// The error describes the allowed values, including the units.
pub(crate) fn without_unit(setting: &Setting, text: &str) -> Result<String, String> {
    let Err(allowed) = setting.parse(text) else {
        return Ok(text.to_owned());
    };
    let name = setting.name;
    let example = match setting.config_type {
        _ if text.trim().parse::<i64>().is_ok() => return Err(allowed),
        ConfigType::Int | ConfigType::Long if name.ends_with(".ms") => "a duration such as 90d",
        ConfigType::Int | ConfigType::Long if name.ends_with(".bytes") || is_byte_rate(name) => {
            "a size such as 500MB or 2GiB"
        }
        _ => return Err(allowed),
    };
    match parse_value(name, text.trim()) {
        Err(_) if name.ends_with(".ms") && has_unclear_unit(name, text) => {
            Err(CLEAR_UNIT.to_owned())
        }
        Ok(number) if number.parse::<i64>().is_ok() => setting.parse(&number).map(|_| number),
        _ => Err(format!("{allowed}, or {example}")),
    }
}

/// Returns a duration or a size in the largest unit that is exact.
pub fn with_unit(name: &str, value: &str) -> Option<String> {
    let number = value.parse::<i64>().ok().filter(|number| *number > 0)?;
    let exact =
        |units: &[(&'static str, i64)]| units.iter().copied().find(|unit| number % unit.1 == 0);
    let (unit, factor) = match name.rsplit('.').next()? {
        "ms" if number <= MAX_MS_WITH_UNIT => exact(&TIMES).unwrap_or(("ms", 1)),
        "ms" => exact(&TIMES)?,
        "bytes" => exact(&SIZES)?,
        _ => return None,
    };
    Some(format!("{}{unit}", number / factor))
}

/// Says in words what Kafka's value means, if it is a duration, a size or a rate of bytes.
pub fn reading(name: &str, value: &str) -> Option<String> {
    let number = value.trim().parse::<i64>().ok()?;
    let words = match (name.rsplit('.').next()?, number) {
        ("ms" | "bytes", -1) if name.contains("retention") => "unlimited".to_owned(),
        (_, ..0) => return None,
        ("ms", ..1000) => spell_duration(number),
        ("ms", _) => format!("{} ({number} ms)", spell_duration(number)),
        ("bytes", _) => spell_size(number),
        _ if is_byte_rate(name) => format!("{} per second", spell_size(number)),
        _ => return None,
    };
    Some(format!("{name} is {words}"))
}

/// People also write `m` for months.
fn has_unclear_unit(name: &str, text: &str) -> bool {
    let mut units = text.split(|c: char| !c.is_alphabetic());
    units.any(|unit| unit == "m") && removes_data_if_lower(name)
}

/// Such a retention is almost always a number of days or hours.
fn needs_unit(name: &str, number: i64) -> bool {
    (1..1000).contains(&number) && name.ends_with("retention.ms") && removes_data_if_lower(name)
}

fn removes_data_if_lower(name: &str) -> bool {
    let of_group = group_settings().find(|setting| setting.name == name);
    let settings = [topic_setting(name), setting_of(name), of_group];
    let settings = settings.into_iter().flatten();
    let mut removals = settings.flat_map(|setting| setting.data_removal.removals());
    removals.any(|removal| removal.direction == Direction::Falls)
}

fn is_byte_rate(name: &str) -> bool {
    [".bytes.per.second", ".throttled.rate", "_byte_rate"]
        .iter()
        .any(|suffix| name.ends_with(suffix))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reading_names_the_unit() {
        for (text, words) in [
            ("a.ms=90", "90 milliseconds"),
            ("a.ms=61m", "1 hour 1 minute (3660000 ms)"),
            ("retention.ms=forever", "unlimited"),
            ("a.bytes=1.5 kB", "1500 bytes (about 1.5 KiB)"),
            ("a_byte_rate=2MB/s", "2000000 bytes (2 MB) per second"),
        ] {
            let (name, value) = parse(text).unwrap();
            assert_eq!(reading(&name, &value), Some(format!("{name} is {words}")));
        }
        assert_eq!(reading("a.password", "1234"), None);
    }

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
            "a.bytes=10M",
            "a.bytes=1.000",
            "a.bytes=4000000000TiB",
        ] {
            assert!(parse(text).is_err(), "{text}");
        }
        assert_eq!(with_unit("a.ms", "5400000").unwrap(), "90min");
        assert_eq!(with_unit("a.ms", "1001").unwrap(), "1001ms");
        assert_eq!(with_unit("a.ms", &(MAX_MS_WITH_UNIT + 1).to_string()), None);
        assert_eq!(with_unit("a.bytes", "1001"), None);
    }

    const RETENTIONS: [&str; 6] = [
        "retention.ms",
        "log.retention.ms",
        "delete.retention.ms",
        "log.cleaner.delete.retention.ms",
        "strandline.table.retention.ms",
        "strandline.table.iceberg.snapshot.retention.ms",
    ];

    #[test]
    fn only_a_setting_that_removes_data_refuses_m() {
        let others = ["min.compaction.lag.ms", "strandline.undo.window.ms"];
        for name in RETENTIONS.into_iter().chain(others) {
            for value in ["6m", "6 m", "1h30m", "1m 30s"] {
                let error = parse_value(name, value).unwrap_err();
                assert!(error.contains("min for minutes"), "{name}={value}");
            }
            assert_eq!(parse_value(name, "1h30min").unwrap(), "5400000");
            assert_eq!(parse_value(name, "6months").unwrap(), "15780096000");
        }
        for name in ["segment.ms", "local.retention.ms", "max.compaction.lag.ms"] {
            assert_eq!(parse_value(name, "6m").unwrap(), "360000");
        }
    }

    #[test]
    fn a_retention_below_a_second_needs_its_unit() {
        for name in RETENTIONS {
            for value in ["1", "+90", "999"] {
                let error = parse_value(name, value).unwrap_err();
                assert!(error.contains("needs a unit"), "{name}={value}");
            }
            for value in ["-1", "0", "1000"] {
                assert_eq!(parse_value(name, value).unwrap(), value);
            }
        }
        for name in ["local.retention.ms", "retention.bytes", "segment.ms"] {
            assert_eq!(parse_value(name, "90").unwrap(), "90");
        }
    }

    #[test]
    fn a_printed_value_can_be_typed_again() {
        let name = "retention.ms";
        for ms in [1, 90, 999, 1001, 360_000, 86_400_000, MAX_MS_WITH_UNIT] {
            let value = ms.to_string();
            for printed in [with_unit(name, &value).unwrap(), as_input(name, &value)] {
                assert_eq!(parse_value(name, &printed).unwrap(), value);
            }
        }
    }
}

//! Parses durations and sizes, and spells them out so that a wrong unit is noticed.

pub(super) const SIZES: [(&str, i64); 8] = [
    ("TiB", 1 << 40),
    ("TB", 1_000_000_000_000),
    ("GiB", 1 << 30),
    ("GB", 1_000_000_000),
    ("MiB", 1 << 20),
    ("MB", 1_000_000),
    ("KiB", 1 << 10),
    ("kB", 1000),
];
pub(super) const TIMES: [(&str, i64); 4] = [
    ("d", 86_400_000),
    ("h", 3_600_000),
    ("min", 60_000),
    ("s", 1000),
];

/// Parses a duration such as `90d` or `1h30m`.
pub fn duration_ms(text: &str) -> Result<i64, String> {
    let duration = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    i64::try_from(duration.as_millis()).map_err(|_| "the duration is too long".to_owned())
}

/// Parses a size such as `512`, `500MB` or `1.5 GiB`. `10M` and `10Mb` have several meanings.
pub fn size_bytes(text: &str) -> Result<i64, &'static str> {
    let number = text.trim_end_matches(char::is_alphabetic);
    let bytes = || {
        let factor = match &text[number.len()..] {
            "" | "B" if !number.contains('.') => 1,
            "KB" => 1000,
            unit => SIZES.iter().find(|size| size.0 == unit)?.1,
        };
        let (whole, fraction) = number.trim().split_once('.').unwrap_or((number.trim(), ""));
        let digits: u64 = format!("{whole}{fraction}").parse().ok()?;
        let scale = 10_i128.checked_pow(fraction.len().try_into().ok()?)?;
        (i128::from(digits) * i128::from(factor) / scale)
            .try_into()
            .ok()
    };
    bytes().ok_or("must be bytes or a size such as 500MB or 2GiB")
}

/// Parses a size per second, with or without `/s`.
pub fn rate_bytes(text: &str) -> Result<i64, &'static str> {
    size_bytes(text.strip_suffix("/s").unwrap_or(text))
}

/// Returns words such as `1 hour 30 minutes`.
pub fn spell_duration(mut ms: i64) -> String {
    let factors = TIMES.iter().map(|unit| unit.1).chain([1]);
    let mut parts = Vec::new();
    for (factor, unit) in factors.zip(["day", "hour", "minute", "second", "millisecond"]) {
        let number = ms / factor;
        ms %= factor;
        if number != 0 || factor == 1 && parts.is_empty() {
            parts.push(format!(
                "{number} {unit}{}",
                if number == 1 { "" } else { "s" }
            ));
        }
    }
    parts.join(" ")
}

/// Returns words such as `2048 bytes (2 KiB)`.
pub fn spell_size(bytes: i64) -> String {
    let fitting = || SIZES.iter().filter(|unit| bytes >= unit.1);
    match (
        fitting().find(|unit| bytes % unit.1 == 0 && bytes / unit.1 < 10_000),
        fitting().next(),
    ) {
        (Some((unit, factor)), _) => format!("{bytes} bytes ({} {unit})", bytes / factor),
        (_, Some((unit, factor))) => format!(
            "{bytes} bytes (about {:.1} {unit})",
            bytes as f64 / *factor as f64
        ),
        _ => format!("{bytes} bytes"),
    }
}

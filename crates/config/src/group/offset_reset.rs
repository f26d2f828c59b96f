//! The values of `share.auto.offset.reset`.

/// Where a share group starts in a partition for which it has no offset.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum OffsetReset {
    /// At the log start offset.
    Earliest,
    /// At the end of the partition.
    #[default]
    Latest,
    /// At the first record that is at most this old, in ms. Never negative.
    ByDuration(i64),
}

impl OffsetReset {
    pub(super) fn parse(text: &str) -> Option<Self> {
        match text {
            "earliest" => Some(Self::Earliest),
            "latest" => Some(Self::Latest),
            _ => duration_ms(text.strip_prefix("by_duration:")?).map(Self::ByDuration),
        }
    }
}

/// Parses `PnDTnHnMn.nS` of ISO 8601, in which each part is optional.
fn duration_ms(text: &str) -> Option<i64> {
    let text = text.to_ascii_uppercase();
    let text = text
        .strip_prefix('P')
        .filter(|rest| !rest.is_empty() && !rest.ends_with('T'))?;
    let (date, time) = text.split_once('T').unwrap_or((text, ""));
    let time_ms = sum_ms(time, &[('H', 3_600_000), ('M', 60_000), ('S', 1000)])?;
    sum_ms(date, &[('D', 86_400_000)])?.checked_add(time_ms)
}

fn sum_ms(mut text: &str, units: &[(char, i64)]) -> Option<i64> {
    let mut sum = 0_i64;
    for (unit, unit_ms) in units {
        let Some((number, rest)) = text.split_once(*unit) else {
            continue;
        };
        let parts = number.split_once(['.', ',']).filter(|_| *unit == 'S');
        let (whole, fraction) = parts.unwrap_or((number, ""));
        if !whole
            .bytes()
            .chain(fraction.bytes())
            .all(|byte| byte.is_ascii_digit())
        {
            return None;
        }
        sum = sum.checked_add(whole.parse::<i64>().ok()?.checked_mul(*unit_ms)?)?;
        sum = sum.checked_add(format!("{fraction:0<3.3}").parse().ok()?)?;
        text = rest;
    }
    text.is_empty().then_some(sum)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_follow_iso_8601() {
        for (text, ms) in [
            ("P2D", 172_800_000),
            ("pt1h", 3_600_000),
            ("P1DT1H1M1.5S", 90_061_500),
            ("PT0,0019S", 1),
        ] {
            assert_eq!(duration_ms(text), Some(ms), "{text}");
        }
        for text in "P PT P1DT 1H P1M PT1S1M PT-1S PT1.5H PTS P999999999999999D PT1.éS".split(' ')
        {
            assert_eq!(duration_ms(text), None, "{text}");
        }
    }
}

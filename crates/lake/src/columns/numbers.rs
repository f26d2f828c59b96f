//! Converts the text of a number, and says whether that loses anything.

/// A double holds all integers up to this size exactly.
pub(super) const MAX_EXACT: u64 = 1 << 53;
/// A normal double keeps any number with this many digits.
const SAFE_DIGITS: usize = 15;
/// The exact value of a double has fewer digits.
const MAX_DIGITS: usize = 800;

/// A number's digits without leading and trailing zeros, and the power of ten of the last one.
#[derive(Debug, PartialEq, Eq)]
struct Digits(String, i64);

impl Digits {
    fn of(text: &str) -> Option<Self> {
        let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = Some([whole, fraction].concat()).filter(|digits| {
            !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
        })?;
        let exponent = i64::from(exponent.parse::<i32>().ok()?) + whole.len() as i64
            - all.trim_end_matches('0').len() as i64;
        let digits = all.trim_matches('0');
        Some(Self(
            digits.to_owned(),
            if digits.is_empty() { 0 } else { exponent },
        ))
    }
}

/// Returns the number times 10 to the power of `scale`, if that is an integer.
pub(super) fn scaled(text: &str, scale: u8) -> Option<i128> {
    let Digits(digits, exponent) = Digits::of(text)?;
    let factor = 10_i128.checked_pow((exponent + i64::from(scale)).try_into().ok()?)?;
    let size = if digits.is_empty() {
        0
    } else {
        digits.parse::<i128>().ok()?.checked_mul(factor)?
    };
    Some(if text.starts_with('-') { -size } else { size })
}

/// Returns the nearest double, and whether it prints as the same digits. An integer is never rounded,
/// because it may be an id.
pub(super) fn double(text: &str) -> Option<(f64, bool)> {
    if let Ok(whole) = text.parse::<i64>() {
        return (whole.unsigned_abs() <= MAX_EXACT).then_some((whole as f64, true));
    }
    let number = text
        .parse()
        .ok()
        .filter(|number: &f64| number.is_finite())?;
    if text.len() <= SAFE_DIGITS && (number.is_normal() || text == "0.0") {
        return Some((number, true));
    }
    if !text.contains(['.', 'e', 'E']) {
        return (format!("{number:.0}") == text).then_some((number, true));
    }
    let digits = Digits::of(text)?;
    let is_same = |printed: String| Digits::of(&printed).as_ref() == Some(&digits);
    let places = digits.0.len().clamp(1, MAX_DIGITS) - 1;
    Some((
        number,
        is_same(format!("{number:e}")) || is_same(format!("{number:.places$e}")),
    ))
}

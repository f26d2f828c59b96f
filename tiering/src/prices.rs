//! The store's price list, which turns requests and bytes into money.

use std::collections::HashMap;
use std::str::FromStr;

use strandline_bucket::Op;

const S3_STANDARD: &str = include_str!("../prices/s3-standard.properties");
const GIB: f64 = (1_u64 << 30) as f64;

/// A price list. Prices that a parsed list omits are those of S3 Standard, which is the default.
#[derive(Debug, Clone)]
pub struct Prices(HashMap<&'static str, f64>);

/// A line of a price list is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("'{0}' is invalid: expected a known name, '=' and a number of 0 or more")]
pub struct ParsePricesError(String);

impl Prices {
    /// Returns the price of one request with a payload of `bytes`.
    pub(crate) fn request(&self, op: Op, bytes: u64) -> f64 {
        let price = |unit| self.get(&format!("{}.per.{unit}", op.label()));
        price("1000.requests") / 1000.0 + price("gib") * bytes as f64 / GIB
    }

    /// Returns the fees for this many small writes and reads.
    pub fn requests(&self, writes: f64, reads: f64) -> f64 {
        writes * self.request(Op::Put, 0) + reads * self.request(Op::Get, 0)
    }

    /// Returns `true` if a read has a price per byte.
    pub fn charges_for_reading(&self) -> bool {
        self.request(Op::Get, 1 << 30) > self.request(Op::Get, 0)
    }

    /// Returns the price of storing one byte for a month.
    pub fn byte_month(&self) -> f64 {
        self.get("storage.per.gib.month") / GIB
    }

    /// Returns the price of one byte on a broker's disk for a month.
    pub fn disk_byte_month(&self) -> f64 {
        self.get("disk.per.gib.month") / GIB
    }

    /// Returns the price of one byte between two zones.
    pub fn zone_byte(&self) -> f64 {
        self.get("zone.traffic.per.gib") / GIB
    }

    /// Returns the monthly fees for the parcels of a leader that uploads `bytes` a month.
    pub fn parcels_month(&self, bytes: f64) -> f64 {
        const ROUNDS: f64 = 4.0 * 30.0 * 86_400.0;
        let puts = ROUNDS.max(bytes / f64::from(8 << 20));
        let size = (bytes / puts) as u64;
        puts * (self.request(Op::Put, size) + 2.0 * self.request(Op::Get, size / 2))
    }

    fn get(&self, name: &str) -> f64 {
        self.0.get(name).copied().unwrap_or(0.0)
    }
}

impl Default for Prices {
    fn default() -> Self {
        Self(lines(S3_STANDARD).filter_map(parse_line).collect())
    }
}

impl FromStr for Prices {
    type Err = ParsePricesError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut prices = Self::default();
        for line in lines(text) {
            let invalid = || ParsePricesError(line.to_owned());
            let (name, price) = parse_line(line).ok_or_else(invalid)?;
            *prices.0.get_mut(name).ok_or_else(invalid)? = price;
        }
        Ok(prices)
    }
}

fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
}

fn parse_line(line: &str) -> Option<(&str, f64)> {
    let (name, price) = line.split_once('=')?;
    let price: f64 = price.trim().parse().ok()?;
    (price.is_finite() && price >= 0.0).then_some((name.trim(), price))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn list_overrides_the_defaults_and_rejects_mistakes() {
        assert!(S3_STANDARD.parse::<Prices>().is_ok());
        let prices: Prices = "# ours\nget.per.gib = 2\nget.per.1000.requests=500"
            .parse()
            .unwrap();
        assert_eq!(prices.request(Op::Get, 1 << 29), 1.5);
        assert_eq!(prices.request(Op::Put, 1 << 29), 0.005 / 1000.0);
        for bad in [
            "get.per.gb=1",
            "get.per.gib",
            "get.per.gib=-1",
            "get.per.gib=inf",
        ] {
            assert_eq!(bad.parse::<Prices>().unwrap_err().0, bad);
        }
    }
}

//! Whether an operator accepts that the bucket lacks tiered records. Rules: H-14.
//!
//! The operator writes the number of the missing cut. The first broker that uses the consent adds the time, so
//! that it ends after a day, and never covers a later loss or travels with a later copy of the bucket.

use bytes::Bytes;

use crate::error::TieringError;
use crate::key;
use crate::tier::RemoteTier;

const VALID_MS: u64 = 86_400_000;
const WITHHELD: &str = "no";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Consent {
    /// A broker has found that the bucket lacks data, and no operator has decided.
    Withheld,
    Given {
        cut: u64,
    },
    Used {
        cut: u64,
        at_ms: i64,
    },
}

impl Consent {
    /// Any other text gives no consent.
    fn parse(bytes: &[u8]) -> Self {
        let text = std::str::from_utf8(bytes).unwrap_or_default();
        let mut words = text.split_whitespace();
        match (words.next().map(str::parse), words.next().map(str::parse)) {
            (Some(Ok(cut)), None) => Self::Given { cut },
            (Some(Ok(cut)), Some(Ok(at_ms))) => Self::Used { cut, at_ms },
            _ => Self::Withheld,
        }
    }

    /// Returns the accepted cut, unless the consent has ended.
    fn cut(self, now_ms: i64) -> Option<u64> {
        match self {
            Self::Given { cut } => Some(cut),
            Self::Used { cut, at_ms } if at_ms.abs_diff(now_ms) < VALID_MS => Some(cut),
            Self::Used { .. } | Self::Withheld => None,
        }
    }
}

/// The object with the consent.
#[derive(Debug, Clone, Copy)]
pub struct AcceptedLoss<'a>(pub &'a RemoteTier);

impl AcceptedLoss<'_> {
    /// Returns the object's key.
    pub fn key(self) -> String {
        key::accepted_loss(self.0.cluster_id())
    }

    /// Returns the number of the cut whose loss is accepted now. The first call starts the consent's day.
    pub async fn claim(self) -> Result<Option<u64>, TieringError> {
        let consent = self.read().await?;
        if let Some(Consent::Given { cut }) = consent {
            self.0.bucket().put(&self.key(), self.used(cut)).await?;
        }
        Ok(consent.and_then(|consent| consent.cut(self.now_ms())))
    }

    /// Returns `true` if the loss of this cut is or was accepted. With cuts off, no later one follows.
    pub async fn covers(self, lost: u64) -> Result<bool, TieringError> {
        Ok(matches!(
            self.read().await?,
            Some(Consent::Given { cut } | Consent::Used { cut, .. }) if cut == lost
        ))
    }

    /// Starts the day without an operator's object, unless a broker has withheld the consent.
    pub async fn assume(self, cut: u64) -> Result<(), TieringError> {
        self.0.bucket().put_new(&self.key(), self.used(cut)).await?;
        Ok(())
    }

    /// Records that the bucket lacks data. Returns `false` instead if an operator has accepted that.
    pub async fn withhold(self) -> Result<bool, TieringError> {
        if self.claim().await?.is_some() {
            return Ok(false);
        }
        self.0
            .bucket()
            .put(&self.key(), Bytes::from(WITHHELD))
            .await?;
        Ok(true)
    }

    /// Returns `true` if the bucket may be a stale copy, so that a missing object proves nothing.
    pub async fn is_withheld(self) -> Result<bool, TieringError> {
        Ok(self.read().await? == Some(Consent::Withheld))
    }

    fn now_ms(self) -> i64 {
        self.0.bucket().clock().now_ms()
    }

    fn used(self, cut: u64) -> Bytes {
        format!("{cut} {}", self.now_ms()).into()
    }

    async fn read(self) -> Result<Option<Consent>, TieringError> {
        match self.0.bucket().get(&self.key()).await {
            Ok(text) => Ok(Some(Consent::parse(&text))),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_consent_counts_for_a_day_from_its_first_use() {
        let cut = |text: &str, now_ms| Consent::parse(text.as_bytes()).cut(now_ms);
        assert_eq!(cut("57\n", i64::MAX), Some(57));
        assert_eq!(cut("57 1000", 86_400_999), Some(57));
        assert_eq!(cut("57 1000", 86_401_000), None);
        for text in [WITHHELD, "", "57 soon"] {
            assert_eq!(Consent::parse(text.as_bytes()), Consent::Withheld);
        }
    }
}

//! The types that say where records are, and what they cost.

use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize, Clone, Copy, Default)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Storage {
    /// The number of offsets.
    pub(crate) records: i64,
    /// The size of one copy of the log, across both tiers.
    pub(crate) bytes: u64,
    /// The size on the disks: the leader's, times the number of replicas.
    pub(crate) disk_bytes: u64,
    /// The size in the bucket, with the search index.
    pub(crate) bucket_bytes: u64,
    /// The timestamps on the disks. Where this overlaps `bucket`, both tiers have records.
    pub(crate) disk: Option<Span>,
    pub(crate) bucket: Option<Span>,
    /// For how long the oldest record of a tiered topic has waited for its upload.
    pub(crate) untiered_age_ms: i64,
}

#[derive(Serialize, Deserialize, Clone, Copy)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Span {
    pub(crate) from_ms: i64,
    pub(crate) to_ms: i64,
}

/// An estimate for one month at the current size.
#[derive(Serialize, Clone, Copy, Default)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Cost {
    pub(crate) bucket: f64,
    /// The fees of the requests since the brokers started, scaled to a month. That time counts as at least a day.
    pub(crate) requests: f64,
    pub(crate) disks: f64,
    /// The sum of the three parts.
    pub(crate) total: f64,
    /// The price of the same log as three replicas on disks.
    pub(crate) three_replicas: f64,
}

#[derive(Serialize, Clone, Copy)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Prices {
    pub(crate) bucket_per_gib_month: f64,
    pub(crate) disk_per_gib_month: f64,
    /// Between two zones, for both ends together.
    pub(crate) zone_traffic_per_gib: f64,
    /// True for the list prices of the store's cloud, in US dollars. Another price list has an unknown currency.
    pub(crate) is_default: bool,
    /// Absent if `strandline.store.prices.file` is in use.
    pub(crate) origin: Option<PriceOrigin>,
}

/// Says whose list prices these are.
#[derive(Serialize, Clone, Copy)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct PriceOrigin {
    /// The cloud, and the products.
    pub(crate) name: &'static str,
    /// The year and month of the oldest source.
    pub(crate) date: &'static str,
    pub(crate) source: &'static str,
}

impl Storage {
    pub(crate) fn add(&mut self, other: &Self) {
        self.records = self.records.saturating_add(other.records);
        self.bytes += other.bytes;
        self.disk_bytes += other.disk_bytes;
        self.bucket_bytes += other.bucket_bytes;
        self.disk = Span::union(self.disk, other.disk);
        self.bucket = Span::union(self.bucket, other.bucket);
        self.untiered_age_ms = self.untiered_age_ms.max(other.untiered_age_ms);
    }
}

impl Span {
    pub(crate) fn union(first: Option<Self>, second: Option<Self>) -> Option<Self> {
        let both = first.zip(second).map(|(a, b)| Self {
            from_ms: a.from_ms.min(b.from_ms),
            to_ms: a.to_ms.max(b.to_ms),
        });
        both.or(first).or(second)
    }
}

impl Prices {
    const GIB: f64 = (1_u64 << 30) as f64;

    pub(crate) fn of(list: &strandline_tiering::Prices) -> Self {
        Self {
            bucket_per_gib_month: list.byte_month() * Self::GIB,
            disk_per_gib_month: list.disk_byte_month() * Self::GIB,
            zone_traffic_per_gib: list.zone_byte() * Self::GIB,
            is_default: list.origin().is_some(),
            origin: list.origin().map(|origin| PriceOrigin {
                name: origin.name,
                date: origin.date,
                source: origin.source,
            }),
        }
    }

    pub(crate) fn cost(&self, storage: &Storage, requests: f64) -> Cost {
        let gib = |bytes: u64| bytes as f64 / Self::GIB;
        let bucket = gib(storage.bucket_bytes) * self.bucket_per_gib_month;
        let disks = gib(storage.disk_bytes) * self.disk_per_gib_month;
        Cost {
            bucket,
            requests,
            disks,
            total: bucket + requests + disks,
            three_replicas: 3.0 * gib(storage.bytes) * self.disk_per_gib_month,
        }
    }
}

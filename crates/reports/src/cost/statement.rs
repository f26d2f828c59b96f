//! The bill and its rows, as the command and the console show them.

use serde::{Deserialize, Serialize};

use crate::cost::coverage::Period;
use crate::cost::items::Items;
use crate::cost::prices::Prices;

strandline_calls::calls! {
    /// Returns the bill by topic.
    pub DescribeCost -> Statement, "cost";
}

/// The bill of a month, divided among the topics.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Statement {
    /// The whole cluster.
    pub bill: Bill,
    /// The time in which the traffic and the requests were counted.
    pub period: Period,
    /// The prices of the broker that answers.
    pub prices: Prices,
    /// They add up to the bill. The dearest topic comes first, and the shared row last.
    pub rows: Vec<Row>,
}

/// An estimate for one month, without the machines.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Bill {
    /// Its parts.
    pub items: Items,
    /// The sum of the items.
    pub total: f64,
    /// The part of the total that no topic causes.
    pub shared: f64,
    /// The setting that would save the most, if one saves at least 1 a month.
    pub advice: Option<Advice>,
    /// What the store also bills, and the items lack.
    pub omitted: Vec<String>,
    /// False if the report of a broker or of a partition is missing.
    pub is_complete: bool,
    /// Sentences about what is missing, provisional or assumed.
    pub notes: Vec<String>,
}

/// A setting that lowers the bill.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Advice {
    /// Its name, and usually its value.
    pub setting: String,
    /// Where it belongs, such as `the consumers`.
    pub place: String,
    /// The most that it saves in a month.
    pub saving: f64,
}

/// A part of the bill.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = CostRow))]
pub struct Row {
    /// What the row stands for.
    pub kind: RowKind,
    /// A topic or a prefix. The other kinds have a label in parentheses.
    pub name: String,
    /// The number of its topics. It is 0 for the kinds `removed` and `shared`.
    pub topics: usize,
    /// Its parts.
    pub items: Items,
    /// The sum of the items.
    pub total: f64,
    /// False if a broker's part is missing.
    pub is_complete: bool,
}

/// What a row stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = CostRowKind))]
#[serde(rename_all = "snake_case")]
pub enum RowKind {
    /// A topic.
    Topic,
    /// A deleted topic in its undo window.
    DeletedTopic,
    /// The topics with a prefix.
    Prefix,
    /// The topics that have none of the given prefixes.
    Other,
    /// Kafka's internal topics, in a bill by prefix.
    Internal,
    /// The topics that the user may not describe.
    Hidden,
    /// The other deleted topics.
    Removed,
    /// What no topic causes.
    Shared,
}

impl Row {
    pub(super) fn new(kind: RowKind, name: &str, items: Items, is_complete: bool) -> Self {
        Self {
            kind,
            name: name.to_owned(),
            topics: 0,
            total: items.total(),
            items,
            is_complete,
        }
    }

    pub(super) fn empty(kind: RowKind, name: &str) -> Self {
        Self::new(kind, name, Items::default(), true)
    }

    pub(super) fn add(&mut self, other: &Self) {
        self.topics += other.topics;
        self.items += other.items;
        self.total = self.items.total();
        self.is_complete &= other.is_complete;
    }

    /// Puts the dearest topics or prefixes first, and the other kinds after them.
    pub(super) fn rank(rows: &mut [Self]) {
        let section = |row: &Self| row.kind.max(RowKind::Prefix);
        rows.sort_by(|a, b| {
            let by_total = section(a)
                .cmp(&section(b))
                .then(b.total.total_cmp(&a.total));
            by_total.then_with(|| a.name.cmp(&b.name))
        });
    }
}

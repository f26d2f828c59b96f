//! The broker's part in protecting history: the work that needs other brokers, and the log lines that
//! tell where data went. Rules: H-1 to H-13.

pub(crate) mod calls;
pub(crate) mod compacted_tiering;
pub(crate) mod erasure;
pub(crate) mod index_reach;
pub(crate) mod lag_cost;
pub(crate) mod listing;
pub(crate) mod log_lines;
mod orphaned_transactions;
pub(crate) mod repair_table;
pub(crate) mod rewinds;
pub(crate) mod table_queries;
mod tasks;
pub(crate) mod torn_transactions;
pub(crate) mod undeleting;
pub(crate) mod upload;
pub(crate) mod waiting;

pub(crate) use tasks::start;

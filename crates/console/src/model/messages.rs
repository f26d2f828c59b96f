//! The types of scans, live tails and exports.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The parameters that can repeat.
#[derive(Default)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
pub(crate) struct ExactQuery {
    /// Returns only messages with exactly one of these keys. Repeat it for several.
    #[cfg_attr(test, param(value_type = Option<Vec<String>>))]
    pub(crate) key: Vec<Bytes>,
    /// Returns only messages with exactly this header, written as `NAME=VALUE`. If it is repeated, all must be present.
    #[cfg_attr(test, param(value_type = Option<Vec<String>>))]
    pub(crate) header: Vec<Bytes>,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
#[serde(deny_unknown_fields)]
pub(crate) struct ScanQuery {
    /// The inclusive start: `start`, an offset, an age such as `-1h`, a time such as `2026-01-01T12:00:00Z`, or `@` and ms since 1970.
    pub(crate) from: Option<String>,
    /// The exclusive end, in the same forms. The default is `end`.
    pub(crate) to: Option<String>,
    /// With a time in `to`, always reads to the end of the log, to find records that arrived late. An export does so by default, within its limit.
    pub(crate) include_late: Option<bool>,
    /// Partition numbers, separated by commas. The default is all.
    pub(crate) partitions: Option<String>,
    /// Returns only messages that contain this text, ignoring case. At most 1,000 bytes.
    pub(crate) filter: Option<String>,
    /// Makes the filter a case-sensitive regular expression.
    pub(crate) regex: Option<bool>,
    /// Conditions on fields of the value, such as `items[*].sku = A7 and total > 100`, or of the key, such as `key:id = 7`.
    /// With `field=key` and no exact key or header, a plain path is in the key.
    /// The operators are `=`, `!=`, `<`, `<=`, `>`, `>=` and `~` (contains). A path alone requires the field.
    #[serde(rename = "where")]
    pub(crate) conditions: Option<String>,
    /// Where the filter looks.
    #[cfg_attr(test, param(inline))]
    pub(crate) field: Option<Field>,
    /// Where the filter looks. Unlike `field`, which it overrides, it does not affect `where`.
    #[cfg_attr(test, param(inline))]
    pub(crate) filter_in: Option<Field>,
    /// How `key` and the lines of a file of keys are written.
    #[cfg_attr(test, param(inline))]
    pub(crate) key_encoding: Option<KeyEncoding>,
    /// Makes `filter` an exact key, like `key`.
    pub(crate) key_partition: Option<bool>,
    /// Includes the records of open and aborted transactions.
    pub(crate) uncommitted: Option<bool>,
    /// Reads backwards from the end of the range.
    pub(crate) newest_first: Option<bool>,
    /// 50 by default, and at most 500.
    pub(crate) limit: Option<usize>,
    /// Continues an earlier search or tail. Repeat its other parameters.
    pub(crate) cursor: Option<String>,
    /// Only checks the request, and responds with status 204.
    pub(crate) dry_run: Option<bool>,
    /// Adds the `progress`, `notice` and `end` lines of a search to an export. Its `end` line then says whether it is complete.
    pub(crate) events: Option<bool>,
}

#[derive(Clone, Copy, Default, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub(crate) enum KeyEncoding {
    #[default]
    Text,
    Hex,
    Base64,
}

impl From<KeyEncoding> for strandline_search::KeyEncoding {
    fn from(encoding: KeyEncoding) -> Self {
        match encoding {
            KeyEncoding::Text => Self::Text,
            KeyEncoding::Hex => Self::Hex,
            KeyEncoding::Base64 => Self::Base64,
        }
    }
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub(crate) enum Field {
    #[default]
    Any,
    Key,
    Value,
    Headers,
}

/// One line of a scan's response. A response whose last line is not `end` was interrupted.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub(crate) enum Event {
    Message(Message),
    Progress(Progress),
    /// Why the scan may lack records, such as an open transaction. It also applies to the later pages.
    Notice(String),
    End(End),
}

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Message {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    /// In ms since 1970, or -1. Producers may choose any value.
    pub(crate) timestamp: i64,
    pub(crate) key: Option<Data>,
    pub(crate) value: Option<Data>,
    pub(crate) headers: Vec<Header>,
    /// Whether only the bucket had the record at the start of the scan.
    pub(crate) is_cold: bool,
    /// Whether a part is shortened or a header is left out. Request the single message to get 4 MiB of it, or export it.
    pub(crate) is_truncated: bool,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Header {
    pub(crate) key: Data,
    pub(crate) value: Option<Data>,
}

/// Has `text` if the bytes are UTF-8, and otherwise `base64`.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Data {
    pub(crate) text: Option<String>,
    pub(crate) base64: Option<String>,
    /// The content as JSON, if it names a schema in the registry.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) decoded: Option<String>,
    /// Why it cannot be decoded, although it seems to name a schema.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) decode_error: Option<String>,
    /// The whole size.
    pub(crate) bytes: usize,
}

/// Sent at the start, every 100 ms, and before the end.
#[derive(Serialize, Clone, Default)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Progress {
    pub(crate) scanned_offsets: u64,
    /// 0 in a live tail, and until the range is known.
    pub(crate) total_offsets: u64,
    pub(crate) scanned_bytes: u64,
    /// The records that may be matches, but could not be decoded. A search also counts those of its earlier pages.
    pub(crate) undecodable: u64,
    /// The matches that a live tail has left out to keep up.
    pub(crate) omitted: u64,
    /// Why the scan makes no progress, such as a partition without a leader.
    pub(crate) waiting: Option<String>,
    /// Names the index that would make this slow search fast.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) hint: Option<String>,
    /// Where a live tail can resume, if that has changed. The resumed tail repeats the messages that followed this line.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) cursor: Option<String>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct End {
    pub(crate) reason: EndReason,
    /// Explains `stopped` and `failed`, or counts the undecodable records.
    pub(crate) detail: Option<String>,
    /// Set if the scan can continue.
    pub(crate) cursor: Option<String>,
}

/// `limit`: the requested number of messages was found. `incomplete`: the whole range was read, but has undecodable records.
/// `stopped`: a tail has run for an hour, or another scan needed its slot.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub(crate) enum EndReason {
    Complete,
    Incomplete,
    Limit,
    Stopped,
    Failed,
}

//! The types for sending a record, and for sending a dead letter again.

use serde::{Deserialize, Serialize};

use crate::model::messages::Message;

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct NewMessage {
    /// The default follows the key, as in Kafka's Java producer. Without a key, it is random.
    #[cfg_attr(test, schema(minimum = 0))]
    pub(crate) partition: Option<i32>,
    pub(crate) key: Option<Content>,
    /// Null is a tombstone. The field is required, so that a mistake cannot become one.
    #[serde(deserialize_with = "Option::deserialize")]
    #[cfg_attr(test, schema(required))]
    pub(crate) value: Option<Content>,
    pub(crate) headers: Option<Vec<NewHeader>>,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct NewHeader {
    pub(crate) key: String,
    pub(crate) value: Option<Content>,
}

/// Text, which is sent as UTF-8, or any bytes.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(
    untagged,
    expecting = "a key or value must be a string, null or an object with only base64"
)]
pub(crate) enum Content {
    Text(String),
    Encoded(Encoded),
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct Encoded {
    pub(crate) base64: String,
}

/// Where a record was written.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Sent {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) offset: i64,
}

/// What sending a dead letter again would write.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct ResendPreview {
    pub(crate) topic: String,
    /// The failed record, with its old partition and offset.
    pub(crate) message: Message,
    /// Why this may not be the record that failed.
    pub(crate) doubt: Option<String>,
    /// Whether the ACLs and the read-only mode allow it.
    pub(crate) may_send: bool,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct Resend {
    /// Must be true if the preview has a doubt. Otherwise the status is 409.
    pub(crate) accept_doubt: Option<bool>,
}

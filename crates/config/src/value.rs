//! Typed setting values, parsed and formatted as in Kafka.
//!
//! Rules: D-35 (types).

use std::fmt;

use strandline_types::TimestampType;

/// The typed value of a setting. `Display` uses Kafka's format.
#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    /// BOOLEAN.
    Boolean(bool),
    /// STRING or PASSWORD.
    Text(String),
    /// SHORT, INT or LONG.
    Integer(i64),
    /// DOUBLE.
    Double(f64),
    /// LIST.
    List(Vec<String>),
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Boolean(value) => value.fmt(f),
            Self::Text(value) => f.write_str(value),
            Self::Integer(value) => value.fmt(f),
            // `Debug` prints whole numbers with ".0", as Java does.
            Self::Double(value) => write!(f, "{value:?}"),
            Self::List(items) => f.write_str(&items.join(",")),
        }
    }
}

/// Parses `text` as Kafka does: trims it, splits lists at commas and ignores the case of booleans.
/// Returns `None` if it is not valid for the type.
pub(crate) fn parse_typed(config_type: ConfigType, text: &str) -> Option<Value> {
    let text = text.trim();
    let integer = |min: i64, max: i64| {
        let number: i64 = text.parse().ok()?;
        (min..=max)
            .contains(&number)
            .then_some(Value::Integer(number))
    };
    match config_type {
        ConfigType::Boolean if text.eq_ignore_ascii_case("true") => Some(Value::Boolean(true)),
        ConfigType::Boolean if text.eq_ignore_ascii_case("false") => Some(Value::Boolean(false)),
        ConfigType::Boolean => None,
        ConfigType::String | ConfigType::Password => Some(Value::Text(text.to_owned())),
        ConfigType::Int => integer(i32::MIN.into(), i32::MAX.into()),
        ConfigType::Short => integer(i16::MIN.into(), i16::MAX.into()),
        ConfigType::Long => integer(i64::MIN, i64::MAX),
        ConfigType::Double => {
            let number: f64 = text.parse().ok()?;
            number.is_finite().then_some(Value::Double(number))
        }
        ConfigType::List => Some(Value::List(split_list(text))),
    }
}

fn split_list(text: &str) -> Vec<String> {
    if text.is_empty() {
        return Vec::new();
    }
    text.split(',').map(|item| item.trim().to_owned()).collect()
}

/// A Rust type that can hold the value of a setting. `from_value` returns `None` if the setting is
/// defined with a different type. That is a bug, which `Reader` reports as an error.
pub(crate) trait Field: Default {
    fn from_value(value: Option<&Value>) -> Option<Self>;
}

macro_rules! integer_fields {
    ($($type:ty),*) => { $(
        impl Field for $type {
            fn from_value(value: Option<&Value>) -> Option<Self> {
                match value? {
                    Value::Integer(number) => Self::try_from(*number).ok(),
                    _ => None,
                }
            }
        }
    )* };
}
integer_fields!(i16, i32, i64, u16, u32, u64, usize);

/// Defines the enum for a setting that takes one of a few words. Messages list them in this order.
macro_rules! choice {
    ($(#[$doc:meta])* $name:ident { $($(#[$about:meta])* $variant:ident = $word:literal,)+ }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
        pub enum $name {
            $($(#[$about])* $variant,)+
        }

        impl $name {
            pub(crate) const NAMES: &[&str] = &[$($word),+];
        }

        impl Field for $name {
            fn from_value(value: Option<&Value>) -> Option<Self> {
                match value? {
                    $(Value::Text(text) if text == $word => Some(Self::$variant),)+
                    _ => None,
                }
            }
        }
    };
}
pub(crate) use choice;

impl Field for bool {
    fn from_value(value: Option<&Value>) -> Option<Self> {
        match value? {
            Value::Boolean(value) => Some(*value),
            _ => None,
        }
    }
}

impl Field for f64 {
    fn from_value(value: Option<&Value>) -> Option<Self> {
        match value? {
            Value::Double(value) => Some(*value),
            _ => None,
        }
    }
}

impl Field for String {
    fn from_value(value: Option<&Value>) -> Option<Self> {
        match value? {
            Value::Text(text) => Some(text.clone()),
            _ => None,
        }
    }
}

impl Field for Vec<String> {
    fn from_value(value: Option<&Value>) -> Option<Self> {
        match value? {
            Value::List(items) => Some(items.clone()),
            _ => None,
        }
    }
}

impl<T: Field> Field for Option<T> {
    fn from_value(value: Option<&Value>) -> Option<Self> {
        match value {
            None => Some(None),
            some => T::from_value(some).map(Some),
        }
    }
}

impl Field for TimestampType {
    fn from_value(value: Option<&Value>) -> Option<Self> {
        match value? {
            Value::Text(text) if text == "CreateTime" => Some(Self::CreateTime),
            Value::Text(text) if text == "LogAppendTime" => Some(Self::LogAppendTime),
            _ => None,
        }
    }
}

/// The value of a PASSWORD setting. `Debug` hides it.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Secret(String);

impl Secret {
    /// Returns the text. It must not reach a log line or an error.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

impl From<String> for Secret {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

impl Field for Secret {
    fn from_value(value: Option<&Value>) -> Option<Self> {
        String::from_value(value).map(Self)
    }
}

/// `ssl.client.auth`: whether a TLS listener asks clients for a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum ClientAuth {
    /// Do not ask for a certificate.
    #[default]
    None,
    /// Verify the certificate if the client has one.
    Requested,
    /// Reject clients without a valid certificate.
    Required,
}

impl Field for ClientAuth {
    fn from_value(value: Option<&Value>) -> Option<Self> {
        match String::from_value(value)?.to_ascii_lowercase().as_str() {
            "none" => Some(Self::None),
            "requested" => Some(Self::Requested),
            "required" => Some(Self::Required),
            _ => None,
        }
    }
}

choice! {
    /// `compression.type` of a topic.
    CompressionType {
        /// Store without compression.
        Uncompressed = "uncompressed",
        /// Recompress with zstd.
        Zstd = "zstd",
        /// Recompress with lz4.
        Lz4 = "lz4",
        /// Recompress with snappy.
        Snappy = "snappy",
        /// Recompress with gzip.
        Gzip = "gzip",
        /// Keep the producer's codec.
        #[default]
        Producer = "producer",
    }
}

/// `cleanup.policy` of a topic. If neither flag is set, all records are kept (L-34).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct CleanupPolicy {
    /// Old segments are deleted by time and size.
    pub delete: bool,
    /// Only the last record of each key is kept.
    pub compact: bool,
}

impl Field for CleanupPolicy {
    fn from_value(value: Option<&Value>) -> Option<Self> {
        let Value::List(items) = value? else {
            return None;
        };
        let has = |word: &str| items.iter().any(|item| item == word);
        Some(Self {
            delete: has("delete"),
            compact: has("compact"),
        })
    }
}

choice! {
    /// `strandline.produce.check`: how thoroughly compressed batches from clients are validated.
    ProduceCheck {
        /// Decompress the batch and check every record, as Kafka does.
        #[default]
        Full = "full",
        /// Check only the header and the checksum.
        Header = "header",
    }
}

choice! {
    /// `strandline.tier.outage.policy`: what a partition does if it can neither upload nor keep records.
    OutagePolicy {
        /// Reject new records.
        #[default]
        Refuse = "refuse",
        /// Delete the oldest un-tiered records.
        Drop = "drop",
    }
}

choice! {
    /// `strandline.replication.path`: how records reach the followers in other zones.
    ReplicationPath {
        /// Over the connections between the brokers.
        #[default]
        Direct = "direct",
        /// Through the bucket.
        Bucket = "bucket",
    }
}

choice! {
    /// `strandline.log.format`: the format of log lines.
    LogLineFormat {
        /// Human-readable text.
        #[default]
        Human = "human",
        /// One JSON object per line.
        Json = "json",
    }
}

/// Type of a setting, as DescribeConfigs v3 reports it (D-35).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(i8)]
pub enum ConfigType {
    /// `true` or `false`, case-insensitive.
    Boolean = 1,
    /// Any text, trimmed.
    String = 2,
    /// 32-bit integer.
    Int = 3,
    /// 16-bit integer.
    Short = 4,
    /// 64-bit integer.
    Long = 5,
    /// Floating point number.
    Double = 6,
    /// Values separated by commas.
    List = 7,
    /// Text that is never shown.
    Password = 9,
}

impl ConfigType {
    /// Returns the wire value.
    pub fn wire(self) -> i8 {
        self as i8
    }

    /// Returns Kafka's name for the type.
    pub fn name(self) -> &'static str {
        match self {
            Self::Boolean => "BOOLEAN",
            Self::String => "STRING",
            Self::Int => "INT",
            Self::Short => "SHORT",
            Self::Long => "LONG",
            Self::Double => "DOUBLE",
            Self::List => "LIST",
            Self::Password => "PASSWORD",
        }
    }

    /// Returns `true` if values of this type must be hidden (D-35).
    pub fn is_sensitive(self) -> bool {
        matches!(self, Self::Password)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // D-35
    #[test]
    fn values_are_parsed_and_formatted_as_in_kafka() {
        let shown = |t, s| parse_typed(t, s).map(|v| v.to_string());
        assert_eq!(shown(ConfigType::Boolean, " TRUE "), Some("true".into()));
        assert_eq!(shown(ConfigType::Boolean, "yes"), None);
        assert_eq!(shown(ConfigType::Int, "+7"), Some("7".into()));
        assert_eq!(shown(ConfigType::Int, "2147483648"), None);
        assert_eq!(shown(ConfigType::Short, "32768"), None);
        assert_eq!(
            shown(ConfigType::Long, "9223372036854775807"),
            Some(i64::MAX.to_string())
        );
        assert_eq!(shown(ConfigType::Long, "1e3"), None);
        assert_eq!(shown(ConfigType::Double, "1"), Some("1.0".into()));
        assert_eq!(shown(ConfigType::Double, "NaN"), None);
        assert_eq!(shown(ConfigType::List, " a , b "), Some("a,b".into()));
        assert_eq!(shown(ConfigType::List, ""), Some(String::new()));
        assert_eq!(shown(ConfigType::Int, ""), None);
    }
}

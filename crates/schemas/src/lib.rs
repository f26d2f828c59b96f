//! Decodes keys and values whose schemas are in a Confluent-compatible registry, or in Kafka Connect's JSON.
//!
//! A [`Frame`] names a schema, the [`Registry`] provides it, and the [`Schema`] turns the bytes into a
//! [`Datum`]. Tables, `strandline consume` and the console all decode this way.
#![cfg_attr(
    test,
    allow(clippy::disallowed_methods, reason = "tests may use the real time")
)]

mod avro;
mod connect;
mod current_registry;
mod datum;
mod frame;
pub mod json;
mod json_schema;
mod json_text;
mod limits;
mod logical;
mod protobuf;
mod registry;
mod resolved;
mod schema;
mod settings;
mod source;

pub use avro::configure_avro;
pub use connect::{ConnectSchema, Envelope};
pub use current_registry::{CurrentRegistry, RegistryOptions};
pub use datum::{Datum, Decoded, FieldName, Shape, Undecodable};
pub use frame::{Frame, Part, SchemaId};
pub use limits::MAX_EXPANDED_BYTES;
pub use registry::{Registry, RegistryAddress, RegistryLogin, RegistryUnavailable};
pub use resolved::{Resolved, Texts, Wanted};
pub use schema::Schema;
pub use settings::{registry_login, schema_registry};
pub use source::{Format, Source};

#[cfg(test)]
mod tests;

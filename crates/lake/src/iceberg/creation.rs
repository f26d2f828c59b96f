//! Creates a table whose location has its files. Credentials from a catalogue reach only that location.
//!
//! Lakekeeper creates a table only in an empty location, and files keep their keys. A table that
//! already has files is therefore registered with a metadata file that the broker writes.
//!
//! **Retries**: a registration without a response may still succeed, so its file stays, and the next
//! attempt uses it again.

use serde_json::{Value, json};
use strandline_bucket::Bucket;

use super::catalog::Catalog;
use super::columns::to_iceberg;
use super::locations::Locations;
use super::metadata::{TableMetadata, partition_fields};
use crate::error::LakeError;
use crate::schema::Schema;

pub(super) const TOPIC_ID: &str = "strandline.topic.id";
pub(super) const CLUSTER_ID: &str = "strandline.cluster.id";
pub(super) const LOCATION: &str = "strandline.location";

pub(super) struct Creation<'a> {
    pub(super) catalog: &'a Catalog,
    pub(super) bucket: &'a Bucket,
    pub(super) locations: &'a Locations,
    pub(super) name: &'a str,
    pub(super) format_version: u8,
    /// The table's UUID in an earlier registration whose outcome is unknown.
    pub(super) unconfirmed: &'a mut Option<String>,
}

impl Creation<'_> {
    /// Leaves the location to the catalogue only if it refuses ours in both ways.
    pub(super) async fn run(mut self) -> Result<TableMetadata, LakeError> {
        let location = self.locations.table_url();
        let mut properties = self.properties();
        properties["format-version"] = self.format_version.to_string().into();
        let anywhere = json!({
            "name": self.name,
            "stage-create": false,
            "schema": to_iceberg(&Schema::default(), 0),
            "partition-spec": spec(),
            "properties": properties,
        });
        let mut here = anywhere.clone();
        here["location"] = location.clone().into();
        let creation = match self.catalog.create(&here).await {
            Err(error) if is_refusal(&error) => error,
            created => return created,
        };
        let registration = match self.register().await {
            Err(error) if is_refusal(&error) || lacks_endpoint(&error) => error.to_string(),
            // The registration may have succeeded, and a table elsewhere would need a repair.
            Err(error @ LakeError::Rejected { status: 500.., .. }) => {
                return Err(LakeError::Catalog(format!(
                    "it does not create the table at {location} ({creation}), and fails to register it ({error}): let it accept that location, or correct that failure"
                )));
            }
            registered => return registered,
        };
        let created = self.catalog.create(&anywhere).await;
        if created.is_ok() {
            tracing::info!(table = self.name, %creation, %registration, "the catalogue has rejected the table's location");
        }
        let is_plain = self
            .name
            .bytes()
            .all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'));
        let hint = if is_plain {
            ""
        } else {
            ". If it takes only names of a-z, 0-9 and _, set strandline.table.iceberg.name"
        };
        created.map_err(|last| LakeError::Catalog(format!("it creates the table neither at {location} ({creation}) nor at a location of its own ({last}), and does not register it ({registration}){hint}")))
    }

    async fn register(&mut self) -> Result<TableMetadata, LakeError> {
        let is_first = self.unconfirmed.is_none();
        let uuid = self
            .unconfirmed
            .get_or_insert_with(|| strandline_env::random_uuid().to_string())
            .clone();
        // Polaris accepts the file only inside the table's location.
        let prefix = self.locations.keys.prefix();
        let key = format!("{prefix}/metadata/00000-{uuid}.metadata.json");
        let content = self.metadata(&uuid).to_string();
        self.bucket.put(&key, bytes::Bytes::from(content)).await?;
        let url = self.locations.url(&key);
        let registered = self.catalog.register(self.name, &url).await;
        if let Err(error) = &registered
            && (lacks_endpoint(error) || matches!(error, LakeError::Rejected { status: ..500, .. }))
            && is_first
        {
            self.bucket.delete_many(&[key]).await?;
            *self.unconfirmed = None;
        }
        registered
    }

    /// Returns what a catalogue would have written for the new table.
    fn metadata(&self, uuid: &str) -> Value {
        let schema = Schema::default();
        let mut metadata = json!({
            "format-version": self.format_version,
            "table-uuid": uuid,
            "location": self.locations.table_url(),
            "last-sequence-number": 0,
            "last-updated-ms": self.bucket.clock().now_ms(),
            "last-column-id": schema.last_id(),
            "current-schema-id": 0,
            "schemas": [to_iceberg(&schema, 0)],
            "default-spec-id": 0,
            "partition-specs": [spec()],
            "last-partition-id": partition_fields()[0]["field-id"],
            "default-sort-order-id": 0,
            "sort-orders": [{"order-id": 0, "fields": []}],
            "properties": self.properties(),
            "refs": {},
            "snapshots": [],
            "snapshot-log": [],
            "metadata-log": [],
        });
        if self.format_version >= 3 {
            metadata["next-row-id"] = 0.into();
        }
        metadata
    }

    /// Returns the properties that identify the table. The others follow one by one.
    fn properties(&self) -> Value {
        let keys = &self.locations.keys;
        json!({
            TOPIC_ID: keys.topic_id.to_string(),
            CLUSTER_ID: keys.cluster_id,
            LOCATION: self.locations.table_url(),
        })
    }
}

fn spec() -> Value {
    json!({"spec-id": 0, "fields": partition_fields()})
}

fn is_refusal(error: &LakeError) -> bool {
    matches!(
        error,
        LakeError::Rejected {
            status: 400 | 403 | 406 | 422,
            ..
        }
    )
}

fn lacks_endpoint(error: &LakeError) -> bool {
    matches!(
        error,
        LakeError::Rejected {
            status: 404 | 405 | 501,
            ..
        }
    )
}

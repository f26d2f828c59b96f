//! The operations of the Iceberg REST catalogue protocol that the broker uses.
//!
//! **Retries**: none. After an error, the caller loads the table again.

use std::collections::BTreeMap;

use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};
use strandline_env::Clock;

use super::metadata::TableMetadata;
use super::rest::{CatalogOptions, CatalogServer, RestClient, parse};
use crate::error::LakeError;

/// The catalogue of a broker's tables.
#[derive(Debug)]
pub struct Catalog {
    server: Box<dyn CatalogServer>,
    namespace: String,
    pub(super) bucket_url: String,
}

#[derive(Deserialize)]
struct Loaded {
    metadata: TableMetadata,
}

impl Catalog {
    /// Creates a client without sending a request.
    pub fn new(options: CatalogOptions, clock: Clock) -> Self {
        let namespace = options.namespace.clone();
        let bucket_url = options.bucket_url.clone();
        Self::over(RestClient::new(options, clock), namespace, bucket_url)
    }

    /// Uses `server` instead of an HTTP connection. See [`CatalogOptions`] for the other arguments.
    pub fn over(server: impl CatalogServer, namespace: String, bucket_url: String) -> Self {
        Self {
            server: Box::new(server),
            namespace,
            bucket_url,
        }
    }

    /// Returns `None` if the table does not exist.
    pub(super) async fn load(&self, table: &str) -> Result<Option<TableMetadata>, LakeError> {
        match self.call_table(Method::GET, table, None).await {
            // Iceberg 1.12 also responds with 404 if the table exists and its metadata file is lost.
            Err(LakeError::Rejected {
                status: 404,
                message,
            }) if !message.contains(".metadata.json") => Ok(None),
            loaded => Ok(Some(parse::<Loaded>(&loaded?)?.metadata)),
        }
    }

    /// Creates a table, and its namespace if that is missing.
    pub(super) async fn create(&self, request: &Value) -> Result<TableMetadata, LakeError> {
        self.add("tables", request).await
    }

    /// Like [`Self::create`], for a table that the metadata file at `url` describes.
    pub(super) async fn register(
        &self,
        table: &str,
        url: &str,
    ) -> Result<TableMetadata, LakeError> {
        self.add(
            "register",
            &json!({"name": table, "metadata-location": url}),
        )
        .await
    }

    async fn add(&self, endpoint: &str, request: &Value) -> Result<TableMetadata, LakeError> {
        let namespace = self.namespace_in_path();
        let path = [&*namespace, endpoint];
        let mut added = self.server.call(Method::POST, &path, Some(request)).await;
        if let Err(LakeError::Rejected { status: 404, .. }) = added {
            let levels: Vec<_> = self.namespace.split('.').collect();
            let namespace = json!({"namespace": levels, "properties": {}});
            match self.server.call(Method::POST, &[], Some(&namespace)).await {
                Ok(_) | Err(LakeError::Rejected { status: 409, .. }) => {}
                Err(error) => return Err(error),
            }
            added = self.server.call(Method::POST, &path, Some(request)).await;
        }
        Ok(parse::<Loaded>(&added?)?.metadata)
    }

    /// Sets properties in the catalogue and in `base`, whatever else has changed since.
    pub(super) async fn set_properties(
        &self,
        table: &str,
        base: &mut TableMetadata,
        properties: &BTreeMap<&str, String>,
    ) -> Result<(), LakeError> {
        let requirements = json!([{"type": "assert-table-uuid", "uuid": base.table_uuid}]);
        let updates = [json!({"action": "set-properties", "updates": properties})];
        let stored = self.update(table, requirements, &updates).await?;
        base.properties = stored.properties;
        Ok(())
    }

    /// Applies `updates`, unless the table's snapshot or schema has changed since `base`.
    pub(super) async fn commit(
        &self,
        table: &str,
        base: &TableMetadata,
        updates: &[Value],
    ) -> Result<TableMetadata, LakeError> {
        let snapshot_id = base.current().map(|snapshot| snapshot.snapshot_id);
        let requirements = json!([
            {"type": "assert-table-uuid", "uuid": base.table_uuid},
            {"type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": snapshot_id},
            {"type": "assert-current-schema-id", "current-schema-id": base.current_schema_id},
        ]);
        self.update(table, requirements, updates).await
    }

    async fn update(
        &self,
        table: &str,
        requirements: Value,
        updates: &[Value],
    ) -> Result<TableMetadata, LakeError> {
        let identifier =
            json!({"namespace": Vec::from_iter(self.namespace.split('.')), "name": table});
        let request =
            json!({"identifier": identifier, "requirements": requirements, "updates": updates});
        let response = self.call_table(Method::POST, table, Some(&request));
        Ok(parse::<Loaded>(&response.await?)?.metadata)
    }

    /// Removes a table from the catalogue. Its files stay.
    pub(super) async fn drop_table(&self, table: &str) -> Result<(), LakeError> {
        match self.call_table(Method::DELETE, table, None).await {
            Ok(_) | Err(LakeError::Rejected { status: 404, .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    async fn call_table(
        &self,
        method: Method,
        table: &str,
        body: Option<&Value>,
    ) -> Result<Vec<u8>, LakeError> {
        let namespace = self.namespace_in_path();
        let path = [&*namespace, "tables", table];
        self.server.call(method, &path, body).await
    }

    fn namespace_in_path(&self) -> String {
        self.namespace.replace('.', "\u{1f}")
    }
}

#[cfg(test)]
mod tests;

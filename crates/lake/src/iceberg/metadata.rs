//! The parts of Iceberg's table metadata that the broker uses, and the decisions about them.

use std::collections::HashMap;

use serde::Deserialize;
use serde_json::{Value, json};

use crate::schema::{FIRST_COLUMN_ID, Kind, Schema};

/// A table in the catalogue.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct TableMetadata {
    pub(super) format_version: u8,
    pub(super) table_uuid: String,
    pub(super) last_updated_ms: i64,
    pub(super) last_sequence_number: i64,
    pub(super) last_column_id: i32,
    pub(super) current_schema_id: i32,
    pub(super) default_spec_id: i32,
    pub(super) next_row_id: Option<i64>,
    schemas: Vec<Value>,
    partition_specs: Vec<Value>,
    #[serde(default)]
    pub(super) properties: HashMap<String, String>,
    #[serde(default)]
    snapshots: Vec<Snapshot>,
    current_snapshot_id: Option<i64>,
    #[serde(default)]
    refs: HashMap<String, Reference>,
}

/// A state of the table.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Snapshot {
    pub(super) snapshot_id: i64,
    parent_snapshot_id: Option<i64>,
    pub(super) sequence_number: i64,
    timestamp_ms: i64,
    pub(super) manifest_list: String,
}

/// A branch or a tag.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Reference {
    snapshot_id: i64,
}

impl TableMetadata {
    pub(super) fn current(&self) -> Option<&Snapshot> {
        self.snapshot(self.current_snapshot_id?)
    }

    fn snapshot(&self, id: i64) -> Option<&Snapshot> {
        let mut snapshots = self.snapshots.iter();
        snapshots.find(|snapshot| snapshot.snapshot_id == id)
    }

    /// Returns the current snapshot and its remaining ancestors, newest first.
    fn lineage(&self) -> Vec<&Snapshot> {
        let parent = |child: &&Snapshot| self.snapshot(child.parent_snapshot_id?);
        let ancestors = std::iter::successors(self.current(), parent);
        ancestors.take(self.snapshots.len()).collect()
    }

    /// Returns the oldest ancestor of the current snapshot, followed by the snapshots that are not
    /// its descendants. All other snapshots have only the files of the first one, and newer files.
    pub(super) fn oldest_snapshots(&self) -> Vec<&Snapshot> {
        let lineage = self.lineage();
        let is_other = |s: &&Snapshot| lineage.iter().all(|l| l.snapshot_id != s.snapshot_id);
        let others = self.snapshots.iter().filter(is_other);
        lineage.last().copied().into_iter().chain(others).collect()
    }

    /// Returns the snapshots that were replaced at or before `cutoff_ms`, and have no branch or tag.
    pub(super) fn expired_snapshots(&self, cutoff_ms: i64) -> Vec<i64> {
        let lineage = self.lineage();
        let is_expired = |snapshot: &&Snapshot| {
            let id = snapshot.snapshot_id;
            let child = lineage.iter().find(|s| s.parent_snapshot_id == Some(id));
            child.unwrap_or(snapshot).timestamp_ms <= cutoff_ms
                && self.current_snapshot_id != Some(id)
                && self.refs.values().all(|named| named.snapshot_id != id)
        };
        let expired = self.snapshots.iter().filter(is_expired);
        expired.map(|snapshot| snapshot.snapshot_id).collect()
    }

    /// Returns `true` if a snapshot may expire later.
    pub(super) fn has_old_snapshots(&self) -> bool {
        !self.expired_snapshots(i64::MAX).is_empty()
    }

    pub(super) fn current_schema(&self) -> &Value {
        let mut schemas = self.schemas.iter();
        let current = schemas.find(|schema| schema["schema-id"] == self.current_schema_id);
        current.unwrap_or(&Value::Null)
    }

    /// Returns `true` if the table has the broker's partitioning, and a prefix of these columns.
    pub(super) fn has_structure_of(&self, schema: &Schema) -> bool {
        let columns = |schema: &Value| select(&schema["fields"], &["id", "name"]);
        let transforms = |fields: &Value| select(fields, &["field-id", "source-id", "transform"]);
        let mut specs = self.partition_specs.iter();
        let spec = specs.find(|spec| spec["spec-id"] == self.default_spec_id);
        columns(&to_iceberg(schema, 0)).starts_with(&columns(self.current_schema()))
            && self.last_column_id <= last_column_id(schema)
            && spec.is_some_and(|s| transforms(&s["fields"]) == transforms(&partition_fields()))
    }

    /// Returns the updates that give the table all columns of `schema`, and the format version.
    pub(super) fn updates_for(&self, schema: &Schema, format_version: u8) -> Vec<Value> {
        let mut updates = Vec::new();
        if self.format_version < format_version {
            let version = format_version;
            updates.push(json!({"action": "upgrade-format-version", "format-version": version}));
        }
        let last_id = last_column_id(schema);
        if self.last_column_id < last_id {
            let ids = self.schemas.iter().filter_map(|s| s["schema-id"].as_i64());
            let schema = to_iceberg(schema, ids.max().unwrap_or(0) + 1);
            updates.extend([
                json!({"action": "add-schema", "schema": schema, "last-column-id": last_id}),
                json!({"action": "set-current-schema", "schema-id": -1}),
            ]);
        }
        updates
    }
}

/// Returns these properties of all fields. A catalogue may add others.
fn select(fields: &Value, names: &[&str]) -> Vec<Value> {
    let fields = fields.as_array().into_iter().flatten();
    let properties = fields.flat_map(|field| names.iter().map(move |name| &field[name]));
    properties.cloned().collect()
}

pub(super) fn partition_fields() -> Value {
    json!([{"source-id": 3, "field-id": 1000, "name": "timestamp_day", "transform": "day"}])
}

fn last_column_id(schema: &Schema) -> i32 {
    FIRST_COLUMN_ID - 1 + schema.columns.len() as i32
}

/// A catalogue renumbers the fields of a new table: first the columns, then the nested fields. The
/// fixed columns already have these numbers, so a table starts without JSON columns.
pub(super) fn to_iceberg(schema: &Schema, schema_id: i64) -> Value {
    let field = |id: i32, name: &str, is_required: bool, kind: Value| json!({"id": id, "name": name, "required": is_required, "type": kind});
    let pair = [
        field(9, "key", true, "string".into()),
        field(10, "value", false, "binary".into()),
    ];
    let pair = json!({"type": "struct", "fields": pair});
    let list = json!({"type": "list", "element-id": 8, "element-required": true, "element": pair});
    let mut fields = vec![
        field(1, "partition", true, "int".into()),
        field(2, "offset", true, "long".into()),
        field(3, "timestamp", true, "timestamptz".into()),
        field(4, "leader_epoch", true, "int".into()),
        field(5, "key", false, "binary".into()),
        field(6, "value", false, "binary".into()),
        field(7, "headers", true, list),
    ];
    for (id, column) in (FIRST_COLUMN_ID..).zip(&schema.columns) {
        let kind = match column.kind {
            Kind::Boolean => "boolean",
            Kind::Long => "long",
            Kind::Double => "double",
            Kind::String | Kind::Json => "string",
        };
        fields.push(field(id, &column.name, false, kind.into()));
    }
    json!({"type": "struct", "schema-id": schema_id, "fields": fields})
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Snapshot n was committed at time 10 n. Snapshot 1 has a tag, and snapshot 2 has expired.
    fn table() -> TableMetadata {
        let snapshot = |id: i64| Snapshot {
            snapshot_id: id,
            parent_snapshot_id: Some(id - 1),
            timestamp_ms: 10 * id,
            ..Snapshot::default()
        };
        TableMetadata {
            snapshots: [1, 3, 4, 5].map(snapshot).into(),
            current_snapshot_id: Some(5),
            refs: [("tag".to_owned(), Reference { snapshot_id: 1 })].into(),
            ..TableMetadata::default()
        }
    }

    #[test]
    fn snapshot_expires_some_time_after_its_replacement_unless_it_has_a_tag() {
        let table = table();
        assert_eq!(table.expired_snapshots(39), [0; 0]);
        assert_eq!(table.expired_snapshots(40), [3]);
        assert_eq!(table.expired_snapshots(99), [3, 4]);
        let oldest = table.oldest_snapshots();
        assert!(oldest.iter().map(|s| s.snapshot_id).eq([3, 1]));
    }
}

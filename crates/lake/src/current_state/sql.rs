//! Writes the query for the newest row of each key, without I/O. Its own columns start with `#`, which no table's can.

use strandline_types::{DataType, Scalar};

use super::fields::{Changes, Field};
use super::syntax::Dialect;
use crate::schema::{IN_OLD_ROW, Role, Schema};

/// `{"schema":` up to `,"payload":` in hex. Connect's JSON repeats the key's schema there, which changes with its type.
const KEY_SCHEMA: &str = "^7B22736368656D61223A7B.*?7D2C227061796C6F6164223A";
/// Debezium sends this for a large value of PostgreSQL that an update has not changed.
const UNCHANGED: &str = "__debezium_unavailable_value";

/// Where a query finds the rows.
#[derive(Debug, Clone)]
pub enum Origin {
    /// The URL of the table's prefix.
    Files(String),
    /// The engine's name for the catalogue, the namespace, and the table's name.
    Catalog([String; 3]),
}

/// The choices for the query.
#[derive(Debug, Clone)]
pub struct Query {
    /// The engine.
    pub dialect: Dialect,
    /// The rows.
    pub origin: Origin,
    /// Whether a database's row may lack values. Otherwise the query fails on it.
    pub allows_misfits: bool,
}

/// The parts that depend on the kind of records.
#[derive(Default)]
struct Parts {
    selected: Vec<String>,
    /// What joins the keys that differ only in their types.
    row_key: Option<String>,
    /// Further columns over all changes of a key.
    windows: String,
    /// The condition for the changes that count.
    relevant: String,
    /// Branches that also apply to deletions.
    guards: String,
    /// Further branches for the newest change of a key.
    branches: String,
}

impl Query {
    /// `newest` has the types of the newest key and value.
    pub(super) fn text(&self, schema: &Schema, newest: [Option<&DataType>; 2]) -> String {
        let [partition, offset, timestamp, id, age, rank] =
            self.names(["partition", "offset", "timestamp", "#key", "#age", "#rank"]);
        let of_value = schema
            .columns
            .iter()
            .filter(|it| matches!(it.role, Role::Field | Role::Value));
        let tombstone = Vec::from_iter(
            std::iter::once("value")
                .chain(of_value.map(|it| &*it.name))
                .map(|it| format!("{} IS NULL", self.dialect.name(it))),
        )
        .join(" AND ");
        let Parts {
            selected,
            row_key,
            windows,
            relevant,
            guards,
            branches,
        } = match Changes::of(schema) {
            Some(changes) => self.of_changes(schema, &changes, newest),
            None => self.of_records(schema),
        };
        let (selected, identity, (set_up, origin)) =
            (selected.join(",\n  "), self.identity(schema), self.origin());
        let bytes = self.dialect.name("#bytes");
        let joined = row_key.map_or_else(
            || bytes.clone(),
            |it| format!("coalesce(max({it}) OVER (PARTITION BY {bytes}), {bytes})"),
        );
        // A key is in two partitions if partitions were added. Only the timestamps order these.
        format!("{set_up}WITH keyed AS (
  SELECT *, {identity} AS {bytes}
  FROM {origin}
), changes AS (
  SELECT *, {joined} AS {id} FROM keyed
), aged AS (
  SELECT *, row_number() OVER (PARTITION BY {id}, {partition} ORDER BY {offset} DESC) AS {age}{windows}
  FROM changes c WHERE {relevant}
), newest AS (
  SELECT *, row_number() OVER (PARTITION BY {id} ORDER BY {timestamp} DESC, {partition} DESC) AS {rank}
  FROM aged WHERE {age} = 1
)
SELECT
  {selected}
FROM newest
WHERE CASE{guards}
  WHEN {rank} > 1 OR {tombstone} THEN false{branches}
  ELSE true END")
    }

    fn of_records(&self, schema: &Schema) -> Parts {
        let names = ["partition", "offset", "timestamp", "key", "value"]
            .into_iter()
            .chain(schema.columns.iter().map(|it| &*it.name));
        Parts {
            selected: names.map(|it| self.dialect.name(it)).collect(),
            relevant: format!("{} IS NOT NULL", self.dialect.name("key")),
            ..Parts::default()
        }
    }

    fn of_changes(
        &self,
        schema: &Schema,
        changes: &Changes<'_>,
        newest: [Option<&DataType>; 2],
    ) -> Parts {
        let [partition, offset, timestamp, key] =
            self.names(["partition", "offset", "timestamp", "key"]);
        let (dialect, mut parts) = (self.dialect, Parts::default());
        let op = changes.op(dialect);
        let mut misfits = vec![format!("{op} IS NULL")];
        misfits.extend(
            self.of_role(schema, Role::ValueError)
                .map(|it| format!("{it} NOT LIKE '{IN_OLD_ROW}%'")),
        );
        parts.row_key = newest[0].and_then(|it| changes.key(it, dialect));
        misfits.extend(parts.row_key.iter().map(|it| format!("({it}) IS NULL")));
        for field in changes.fields(newest[1], dialect) {
            let value = self.complete(&field, &op, &mut parts.windows, &mut misfits);
            misfits.extend(field.mismatch);
            parts
                .selected
                .push(format!("{value} AS {}", dialect.name(&field.name)));
        }
        parts.relevant = format!("NOT EXISTS (SELECT 1 FROM (SELECT {partition} AS p, {offset} AS o, {timestamp} AS t FROM changes WHERE {op} = 't') truncation
    WHERE CASE WHEN truncation.p = c.{partition} THEN truncation.o >= c.{offset} ELSE truncation.t > c.{timestamp} END)");
        parts.branches = format!(
            "\n  WHEN {key} IS NULL THEN {}\n  WHEN {op} IN ('d', 'm') THEN false",
            dialect.failure(" has no key, so the current state is unknown")
        );
        if !self.allows_misfits
            && parts.row_key.is_some()
            && newest[0].is_some_and(|it| changes.has_retyped(it))
        {
            let [id, bytes] = self.names(["#key", "#bytes"]);
            let failure = dialect.failure(" has no row, and the type of the key has changed: a deleted row may remain with --allow-misfits");
            parts.guards = format!("\n  WHEN {id} = {bytes} THEN {failure}");
        }
        let misfit = misfits.join("\n    OR ");
        if self.allows_misfits {
            parts.selected.push(format!(
                "coalesce({misfit}, false) AS {}",
                dialect.name("_is_misfit")
            ));
        } else {
            let failure = dialect.failure(" lacks a value: see its value_error, run repair-table --rewrite, or print this query with --allow-misfits");
            parts.branches += &format!("\n  WHEN {misfit}\n    THEN {failure}");
        }
        parts
    }

    /// Returns the field's value, or its earlier one if an update has omitted it.
    fn complete(
        &self,
        field: &Field,
        op: &str,
        windows: &mut String,
        misfits: &mut Vec<String>,
    ) -> String {
        let [partition, offset, timestamp, id, earlier] = self.names([
            "partition",
            "offset",
            "timestamp",
            "#key",
            &format!("##{}", field.name),
        ]);
        let value = &field.value;
        let placeholder = |kind: &DataType| match kind {
            DataType::Scalar(Scalar::String) => Some(format!("'{UNCHANGED}'")),
            DataType::Scalar(Scalar::Binary) => Some(format!("CAST('{UNCHANGED}' AS binary)")),
            _ => None,
        };
        let is_omitted = match &field.kind {
            // An array of integers gets the text's bytes.
            DataType::List(it) if **it == DataType::Scalar(Scalar::Long) => Some(format!(
                "CAST({value} AS string) = '{:?}'",
                UNCHANGED.as_bytes()
            )),
            DataType::List(it) => {
                placeholder(it).map(|it| format!("coalesce(array_contains({value}, {it}), false)"))
            }
            kind => placeholder(kind).map(|it| format!("{value} = {it}")),
        };
        let Some(is_omitted) = is_omitted else {
            return value.clone();
        };
        let last = |order: &str, more: &str| {
            format!(
                "max_by({value}, CASE WHEN NOT ({is_omitted}) THEN {order} END) OVER (PARTITION BY {id}{more})"
            )
        };
        *windows += &format!(
            ",\n    coalesce({},\n      {}) AS {earlier}",
            last(&offset, &format!(", {partition}")),
            last(&timestamp, "")
        );
        misfits.push(format!(
            "{is_omitted} AND ({earlier} IS NULL OR {op} <> 'u')"
        ));
        format!("CASE WHEN {is_omitted} THEN {earlier} ELSE {value} END")
    }

    /// Returns what identifies a key, also after a change of its schema.
    fn identity(&self, schema: &Schema) -> String {
        let key = self.dialect.name("key");
        let bytes = format!("regexp_replace(hex({key}), '{KEY_SCHEMA}', '#')");
        let (data, error) = (
            Vec::from_iter(self.of_role(schema, Role::Key)),
            self.of_role(schema, Role::KeyError).next(),
        );
        let (Some(first), Some(error)) = (data.first(), error) else {
            return bytes;
        };
        // Spark's JSON has only milliseconds by default.
        let time = "yyyy-MM-dd HH:mm:ss.SSSSSS";
        let text = self.dialect.either(format!("CAST(to_json({first}) AS string)"), format!("to_json(struct({first}), map('timestampFormat', '{time}XXX', 'timestampNTZFormat', '{time}'))"));
        // Older rows may have only the bytes.
        format!(
            "coalesce(max(CASE WHEN {first} IS NOT NULL AND {error} IS NULL THEN {text} END) OVER (PARTITION BY {key}), {bytes})"
        )
    }

    /// Returns the statements before the query, and what follows `FROM`.
    fn origin(&self) -> (String, String) {
        match (&self.origin, self.dialect) {
            (Origin::Catalog(parts), dialect) => {
                let [catalog, namespace, table] = parts.each_ref().map(|it| dialect.name(it));
                // DuckDB takes all levels of a namespace as one name.
                (
                    String::new(),
                    format!(
                        "{catalog}.{}.{table}",
                        namespace.replace('.', dialect.either(".", "`.`"))
                    ),
                )
            }
            (Origin::Files(url), dialect @ Dialect::DuckDb) => (
                String::new(),
                format!(
                    "read_parquet({}, union_by_name = true)",
                    dialect.literal(&format!("{url}/data/**/*.parquet"))
                ),
            ),
            (Origin::Files(url), dialect @ Dialect::Spark) => (
                format!(
                    "CREATE OR REPLACE TEMPORARY VIEW strandline_files USING parquet OPTIONS (path {}, mergeSchema true);\n",
                    dialect.literal(&format!("{url}/data").replacen("s3://", "s3a://", 1))
                ),
                "strandline_files".to_owned(),
            ),
        }
    }

    fn of_role(&self, schema: &Schema, role: Role) -> impl Iterator<Item = String> {
        schema
            .columns
            .iter()
            .filter(move |it| it.role == role)
            .map(|it| self.dialect.name(&it.name))
    }

    fn names<const N: usize>(&self, names: [&str; N]) -> [String; N] {
        names.map(|it| self.dialect.name(it))
    }
}

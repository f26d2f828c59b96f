//! What differs between the engines' SQL.

use strandline_types::Scalar;

/// A query engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    /// DuckDB.
    DuckDb,
    /// Spark SQL.
    Spark,
}

impl Dialect {
    pub(super) fn name(self, name: &str) -> String {
        let quote = self.either("\"", "`");
        format!("{quote}{}{quote}", name.replace(quote, &quote.repeat(2)))
    }

    pub(super) fn literal(self, text: &str) -> String {
        format!(
            "'{}'",
            text.replace('\\', self.either("\\", "\\\\"))
                .replace('\'', self.either("''", "\\'"))
        )
    }

    pub(super) fn failure(self, text: &str) -> String {
        let partition = self.name("partition");
        let offset = self.name("offset");
        format!(
            "{}(concat('partition ', {partition}, ', offset ', {offset}, {}))",
            self.either("error", "raise_error"),
            self.literal(text)
        )
    }

    pub(super) fn type_name(self, scalar: Scalar) -> String {
        match scalar {
            Scalar::Long => "bigint".to_owned(),
            Scalar::Timestamp => self.either("timestamptz", "timestamp").to_owned(),
            Scalar::TimestampNtz => self.either("timestamp", "timestamp_ntz").to_owned(),
            other => other.to_string(),
        }
    }

    /// Returns the last `value` of a window that is not null.
    pub(super) fn last(self, value: &str, group: &str, order: &str) -> String {
        format!(
            "last_value({value}{}) OVER (PARTITION BY {group} ORDER BY {order} ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING)",
            self.either(" IGNORE NULLS", ", true")
        )
    }

    pub(super) fn either<T>(self, duckdb: T, spark: T) -> T {
        match self {
            Self::DuckDb => duckdb,
            Self::Spark => spark,
        }
    }
}

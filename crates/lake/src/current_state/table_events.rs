//! Compares a row with the events that affect all earlier rows of a database's table: a truncation, a change of the key, and the absence of a column.

use super::fields::{Changes, Field};
use super::syntax::Dialect;

/// The parts of the query for these events.
pub(super) struct TableEvents {
    /// Gives each row the positions of the last such events.
    pub(super) join: String,
    /// The condition that no truncation follows the change `c`.
    pub(super) is_kept: String,
    /// The condition that a truncation in another partition has the row's time.
    pub(super) is_tied: String,
    /// The condition that the row's table has keys that cannot be matched, and that the row or a later change has one.
    pub(super) is_rekeyed: String,
    /// For each field, the condition that a later event lacks it. Empty if the table does not record that.
    pub(super) dropped: Vec<String>,
}

impl TableEvents {
    /// `names` is the column with the fields of each event. `unmatched` is the condition that a key cannot be matched with the newest ones.
    pub(super) fn new(
        changes: &Changes<'_>,
        fields: &[Field],
        names: Option<&str>,
        unmatched: Option<&str>,
        dialect: Dialect,
    ) -> Self {
        let [partition, offset, timestamp, source, micros] =
            ["partition", "offset", "timestamp", "#source", "#micros"]
                .map(|name| dialect.name(name));
        let [s, p, own, cut, cut_micros] =
            ["#s", "#p", "#own", "#cut", "#cut_micros"].map(|name| dialect.name(name));
        let here = |condition: &str, of: &str| format!("max(CASE WHEN {condition} THEN {of} END)");
        let anywhere = |condition: &str, of: &str| {
            format!("max({}) OVER (PARTITION BY s)", here(condition, of))
        };
        let mut columns = format!(
            "{} AS {own}, {} AS {cut}, {} AS {cut_micros}",
            here("is_cut", "t"),
            anywhere("is_cut", "t"),
            anywhere("is_cut", "u")
        );
        let [key, rekeyed] = ["key", "#rekeyed"].map(|name| dialect.name(name));
        let unmatched = unmatched.unwrap_or("false");
        // Another table of the topic may always have had another key.
        columns += &format!(
            ",\n    CASE WHEN {} = 1 THEN {} END AS {rekeyed}",
            anywhere("NOT k", "1"),
            anywhere("k", "t")
        );
        let mut dropped = Vec::new();
        for (at, field) in fields.iter().enumerate().filter(|_| names.is_some()) {
            let [o, t] = ["o", "t"].map(|prefix| dialect.name(&format!("#{prefix}{at}")));
            let lacks = field.listed_as.as_ref().map_or_else(
                || "false".to_owned(),
                |name| format!("instr(f, {}) = 0", dialect.literal(name)),
            );
            columns += &format!(
                ",\n    {} AS {o}, {} AS {t}",
                here(&lacks, "o"),
                anywhere(&lacks, "t")
            );
            dropped.push(format!("({offset} < {o} OR {timestamp} < {t})"));
        }
        let op = changes.op(dialect);
        let names = names.unwrap_or("''");
        Self {
            join: format!(" LEFT JOIN (
  SELECT s AS {s}, p AS {p}, {columns}
  FROM (SELECT {source} AS s, {partition} AS p, {names} AS f, {op} = 't' AS is_cut,
      CASE WHEN {key} IS NOT NULL THEN {unmatched} END AS k, max({offset}) AS o, max({timestamp}) AS t, max({micros}) AS u
    FROM keyed GROUP BY 1, 2, 3, 4, 5) shapes GROUP BY s, p
) marks ON {s} = {source} AND {p} = {partition}"),
            is_kept: format!("NOT EXISTS (SELECT 1 FROM (SELECT {source} AS s, {partition} AS p, {offset} AS o, {timestamp} AS t, {micros} AS u FROM keyed WHERE {op} = 't') truncation
    WHERE (truncation.s = c.{source} OR truncation.s = '' OR c.{source} = '') AND CASE WHEN truncation.p = c.{partition} THEN truncation.o >= c.{offset}
      WHEN truncation.t = c.{timestamp} THEN truncation.u > c.{micros} ELSE truncation.t > c.{timestamp} END)"),
            is_tied: format!("{timestamp} = {cut} AND NOT coalesce({own} = {cut} OR {micros} > {cut_micros}, false)"),
            is_rekeyed: format!("{timestamp} <= {rekeyed}"),
            dropped,
        }
    }
}

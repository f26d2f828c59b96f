//! Merges the small files of one day into one file with large row groups.
//!
//! A column's field and type identify it. Its position and its id may differ between the files.

use bytes::Bytes;
use parquet::errors::ParquetError;
use parquet::file::reader::{FileReader, SerializedFileReader};
use strandline_tiering::TableFile;

use super::file::{Encoded, FileWriter, Layout};
use super::rows::{GROUP_BYTES, Level, Origin, Rows};
use super::tree::{Node, Parts};
use crate::schema::evolve::ColumnRequest;
use crate::schema::physical::{FIXED_LEAVES, schema_of};
use crate::schema::{Kind, Schema};

/// Returns the columns of the files that `schema` does not extend.
pub(crate) fn requests(
    schema: &Schema,
    contents: &[Bytes],
) -> Result<Vec<ColumnRequest>, ParquetError> {
    let mut requests = Vec::new();
    for content in contents {
        let own = schema_of(
            SerializedFileReader::new(content.clone())?
                .metadata()
                .file_metadata(),
        )?;
        if !schema.extends(&own) {
            requests.extend(
                own.explained_by(schema)
                    .columns
                    .iter()
                    .map(ColumnRequest::of_column),
            );
        }
    }
    Ok(requests)
}

/// Merges `parts`, which are sorted by offset. Fails if `schema` lacks one of their columns.
pub(crate) fn merge(
    schema: &Schema,
    parts: &[TableFile],
    contents: Vec<Bytes>,
    file_bytes: u64,
) -> Result<Encoded, ParquetError> {
    let Some(mut file) = parts.iter().cloned().reduce(join) else {
        return Err(ParquetError::General("nothing to merge".into()));
    };
    let layout = Layout::of(schema)?;
    let mut writer = FileWriter::new(&layout)?;
    let mut rows = Rows::new(&layout.descriptor);
    for content in contents {
        let reader = SerializedFileReader::new(content)?;
        let origins = origins(
            schema,
            &schema_of(reader.metadata().file_metadata())?.explained_by(schema),
        )?;
        for at in 0..reader.num_row_groups() {
            rows.append(&*reader.get_row_group(at)?, &origins)?;
            if rows.bytes >= GROUP_BYTES {
                writer.write(std::mem::replace(&mut rows, Rows::new(&layout.descriptor)))?;
            }
        }
    }
    if rows.count > 0 {
        writer.write(rows)?;
    }
    file.merges = file.merges.saturating_add(1);
    writer.finish(file, file_bytes)
}

fn join(earlier: TableFile, later: TableFile) -> TableFile {
    TableFile {
        last_offset: later.last_offset,
        min_timestamp: earlier.min_timestamp.min(later.min_timestamp),
        max_timestamp: earlier.max_timestamp.max(later.max_timestamp),
        rows: earlier.rows + later.rows,
        converted_ms: earlier.converted_ms.max(later.converted_ms),
        merges: earlier.merges.max(later.merges),
        is_reopened: false,
        ..earlier
    }
}

fn origins(target: &Schema, source: &Schema) -> Result<Vec<Origin>, ParquetError> {
    let mut origins = Vec::from_iter((0..FIXED_LEAVES).map(Origin::Same));
    let [ours, theirs] =
        [target, source].map(|schema| Parts::new(0, &schema.columns, FIXED_LEAVES));
    match_fields(&ours, &theirs, Level::default(), &mut origins);
    if origins
        .iter()
        .filter(|origin| matches!(origin, Origin::Same(_)))
        .count()
        != FIXED_LEAVES + source.leaves()
    {
        return Err(ParquetError::General(
            "the table has no room for the columns of one of its files".into(),
        ));
    }
    Ok(origins)
}

fn match_fields(ours: &Parts<'_>, theirs: &Parts<'_>, at: Level, origins: &mut Vec<Origin>) {
    let sibling = theirs.nodes.first().filter(|_| at != Level::default());
    let absent = sibling.map_or(Origin::Absent, |sibling| {
        Origin::Beside(sibling.leaves.start, at)
    });
    for node in &ours.nodes {
        let wanted = node.column;
        let is_same = |candidate: &&Node<'_>| {
            (candidate.column.role, &candidate.column.field) == (wanted.role, &wanted.field)
                && candidate.column.signature() == wanted.signature()
        };
        match theirs.nodes.iter().find(is_same) {
            Some(same) => match_column(node, same, at.inside(), origins),
            None => origins.extend(node.leaves.clone().map(|_| absent)),
        }
    }
}

fn match_column(ours: &Node<'_>, theirs: &Node<'_>, inside: Level, origins: &mut Vec<Origin>) {
    match ours.column.kind {
        Kind::Scalar(_) => origins.push(Origin::Same(theirs.leaves.start)),
        Kind::Struct => match_fields(&ours.parts, &theirs.parts, inside, origins),
        Kind::List | Kind::Map => {
            for (ours, theirs) in ours.parts.nodes.iter().zip(&theirs.parts.nodes) {
                match_column(ours, theirs, inside.element(0).inside(), origins);
            }
        }
    }
}

//! Orders the columns of a type that does not fit into a table, so that the outer fields get theirs first.

use strandline_types::{DataField, DataType, MAX_TYPE_DEPTH};

/// The rank from which the old row of a change event follows. Queries need it least.
pub(super) const OLD_ROW: usize = MAX_TYPE_DEPTH + 2;

/// Returns the part of a field that is at most `rank` structs deep, with the narrow fields first.
pub(super) fn up_to(field: &DataField, rank: usize) -> Option<DataField> {
    let is_old_row = field.name == "before" && matches!(field.kind, DataType::Struct(_));
    let rank = rank.checked_sub(if is_old_row { OLD_ROW } else { 0 })?;
    Some(DataField {
        name: field.name.clone(),
        aliases: field.aliases.clone(),
        kind: cut(&field.kind, rank)?,
    })
}

fn cut(kind: &DataType, rank: usize) -> Option<DataType> {
    Some(match kind {
        DataType::Scalar(_) => kind.clone(),
        DataType::List(inner) => DataType::List(cut(inner, rank)?.into()),
        DataType::Map(inner) => DataType::Map(cut(inner, rank)?.into()),
        DataType::Struct(fields) => {
            let mut kept = Vec::from_iter(
                fields
                    .iter()
                    .filter_map(|field| up_to(field, rank.checked_sub(1)?)),
            );
            kept.sort_by_cached_key(|field| field.kind.columns());
            DataType::Struct(Some(kept).filter(|fields| !fields.is_empty())?)
        }
    })
}

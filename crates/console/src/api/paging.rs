//! Searches, sorts and pages lists.

use crate::error::{ErrorKind, Result};
use crate::model::lists::{ListQuery, Paging};

const DEFAULT_ROWS: usize = 50;
pub(crate) const MAX_ROWS: usize = 500;

/// Validates a number of rows.
pub(crate) fn rows(name: &str, given: Option<usize>) -> Result<usize> {
    match given.unwrap_or(DEFAULT_ROWS) {
        rows @ 1..=MAX_ROWS => Ok(rows),
        _ => Err(ErrorKind::OverLimit.with(format!("{name} must be from 1 to {MAX_ROWS}"))),
    }
}

pub(crate) fn page<T>(
    all: impl ExactSizeIterator<Item = T>,
    page: Option<usize>,
    size: Option<usize>,
) -> Result<(impl Iterator<Item = T>, Paging)> {
    let paging = Paging {
        total: all.len(),
        page: page.unwrap_or(1),
        page_size: rows("page_size", size)?,
    };
    let earlier = paging
        .page
        .checked_sub(1)
        .ok_or_else(|| ErrorKind::Invalid.with("the first page is 1"))?;
    Ok((
        all.skip(earlier.saturating_mul(paging.page_size))
            .take(paging.page_size),
        paging,
    ))
}

pub(crate) fn matcher(search: Option<&str>) -> impl Fn(&str) -> bool {
    let wanted = search.unwrap_or_default().trim().to_lowercase();
    move |name| wanted.is_empty() || name.to_lowercase().contains(&wanted)
}

/// Returns the names on the requested page. Each row has its sort key and its name.
pub(crate) fn sorted_page<'n>(
    mut rows: Vec<(f64, &'n str)>,
    query: &ListQuery,
) -> Result<(Vec<&'n str>, Paging)> {
    let is_descending = query.descending == Some(true);
    let is_by_name = query.sort.unwrap_or_default() == Default::default();
    rows.sort_unstable_by(|a, b| {
        let order = if is_by_name {
            a.1.cmp(b.1)
        } else {
            a.0.total_cmp(&b.0)
        };
        (if is_descending {
            order.reverse()
        } else {
            order
        })
        .then_with(|| a.1.cmp(b.1))
    });
    let (rows, paging) = page(rows.into_iter(), query.page, query.page_size)?;
    Ok((rows.map(|row| row.1).collect(), paging))
}

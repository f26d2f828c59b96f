//! Estimates the requests of a table whose partitions get a few records all the time. `docs/operations/tables.md` has the counts.

const MONTH_MS: f64 = 30.0 * 86_400_000.0;
/// The writes and listings, and the reads, of an upload with its file. They include the later merges and checks.
const PER_UPLOAD: [f64; 2] = [5.5, 6.0];
/// Those of an Iceberg snapshot. Without format 3, each upload needs as many again.
const PER_COMMIT: [f64; 2] = [2.2, 5.0];

/// Returns a month's writes and listings, and its reads. `iceberg` has the number of leading brokers, their commit interval,
/// and whether they write format 3.
pub fn monthly_requests(
    partitions: usize,
    delay_ms: i64,
    iceberg: Option<(usize, u64, bool)>,
) -> [f64; 2] {
    let uploads = partitions as f64 * MONTH_MS / delay_ms.max(1) as f64;
    let commits = iceberg.map_or(0.0, |(brokers, interval_ms, has_format_3)| {
        let shared = uploads.min(brokers as f64 * MONTH_MS / interval_ms.max(1) as f64);
        if has_format_3 {
            shared
        } else {
            shared / 2.0 + uploads
        }
    });
    [0, 1].map(|at| uploads * PER_UPLOAD[at] + commits * PER_COMMIT[at])
}

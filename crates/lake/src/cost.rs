//! Estimates the requests of a table whose partitions get a few records all the time. `docs/operations/tables.md` has the counts.

const MONTH_MS: f64 = 30.0 * 86_400_000.0;
/// The writes and listings, and the reads, of an upload with its file. They include the later merges and checks.
const PER_UPLOAD: [f64; 2] = [5.5, 6.0];
/// Those of an Iceberg snapshot.
const PER_COMMIT: [f64; 2] = [2.2, 5.0];

/// Returns a month's writes and listings, and its reads. `iceberg` has the number of leading brokers, and their commit interval.
pub fn monthly_requests(
    partitions: usize,
    delay_ms: i64,
    iceberg: Option<(usize, u64)>,
) -> [f64; 2] {
    let uploads = partitions as f64 * MONTH_MS / delay_ms.max(1) as f64;
    let commits = iceberg.map_or(0.0, |(brokers, interval_ms)| {
        uploads.min(brokers as f64 * MONTH_MS / interval_ms.max(1) as f64)
    });
    [0, 1].map(|at| uploads * PER_UPLOAD[at] + commits * PER_COMMIT[at])
}

//! The cleaner's settings.

use strandline_env::Clock;

/// Cleaner options, from Kafka's `log.cleaner.…` settings.
#[derive(Debug, Clone)]
pub struct CleanerOptions {
    /// Number of threads that call `LogCleaner::clean_dirtiest`. They share `dedupe_buffer_bytes`
    /// and `io_buffer_bytes` equally.
    pub threads: usize,
    /// Memory for the offset maps, in bytes (`dedupe.buffer.size`).
    pub dedupe_buffer_bytes: usize,
    /// How full a map may be, 0 to 1 (`io.buffer.load.factor`).
    pub load_factor: f64,
    /// Memory for reading and writing, in bytes (`io.buffer.size`).
    pub io_buffer_bytes: usize,
    /// Bytes that all threads together read and write in a second (`io.max.bytes.per.second`).
    pub max_bytes_per_second: f64,
    /// Maximum decompressed size of a batch, in bytes. The cleaner keeps a larger batch unchanged
    /// and cannot see its keys. It therefore removes no older records because of that batch, and
    /// does not expire tombstones after it.
    pub max_decompressed_bytes: usize,
    /// Clock for throttling. `LogCleaner::set_options` does not change it.
    pub clock: Clock,
}

impl Default for CleanerOptions {
    /// Returns Kafka's defaults.
    fn default() -> Self {
        Self {
            threads: 1,
            dedupe_buffer_bytes: 128 * 1024 * 1024,
            load_factor: 0.9,
            io_buffer_bytes: 512 * 1024,
            max_bytes_per_second: f64::MAX,
            max_decompressed_bytes: 256 * 1024 * 1024,
            clock: Clock::system(),
        }
    }
}

//! Counts the cold reads of each client, so that operators can find the replay that costs money.

use std::collections::HashMap;

use parking_lot::Mutex;
use strandline_telemetry::{Labels, Page};

/// Clients choose their ids, so the number and the size of the series need limits.
const MAX_CLIENTS: usize = 500;
const MAX_NAME_BYTES: usize = 200;

/// The counters of the most recent readers, by user and client id.
#[derive(Debug, Default)]
pub(crate) struct ColdClients(Mutex<Readers>);

#[derive(Debug, Default)]
struct Readers {
    counts: HashMap<(String, String), Counts>,
    total_reads: u64,
}

#[derive(Debug, Clone, Copy, Default)]
struct Counts {
    reads: u64,
    bytes: u64,
    /// The value of `total_reads` after this client's last read.
    last_read: u64,
}

impl ColdClients {
    /// Counts a read of one partition. A new client may replace the one with the oldest read.
    pub(crate) fn record(&self, user: &str, client_id: &str, bytes: usize) {
        let shorten = |name: &str| name[..name.floor_char_boundary(MAX_NAME_BYTES)].to_owned();
        let key = (shorten(user), shorten(client_id));
        let Readers {
            counts,
            total_reads,
        } = &mut *self.0.lock();
        if counts.len() >= MAX_CLIENTS && !counts.contains_key(&key) {
            let oldest = counts.values().map(|each| each.last_read).min();
            counts.retain(|_, each| Some(each.last_read) != oldest);
        }
        *total_reads += 1;
        let own = counts.entry(key).or_default();
        own.reads += 1;
        own.bytes += bytes as u64;
        own.last_read = *total_reads;
    }

    pub(crate) fn write(&self, page: &mut Page) {
        let counts = self.0.lock().counts.clone();
        let labelled = |((user, client_id), counts): ((String, String), Counts)| {
            (Labels::of("user", user).and("client_id", client_id), counts)
        };
        let clients: Vec<_> = counts.into_iter().map(labelled).collect();
        page.counters(
            &["strandline_cold_client_reads_total"],
            "Reads of one cold partition by a client",
            clients
                .iter()
                .map(|(labels, counts)| (labels, counts.reads)),
        );
        page.counters(
            &["strandline_cold_client_bytes_total"],
            "Bytes of cold records that were read for a client",
            clients
                .iter()
                .map(|(labels, counts)| (labels, counts.bytes)),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_client_ids_do_not_displace_an_active_reader() {
        let clients = ColdClients::default();
        for number in 0..2 * MAX_CLIENTS {
            clients.record("alice", "replay", 10);
            clients.record("bob", &format!("{number}{}", "é".repeat(999)), 1);
        }
        let counts = &clients.0.lock().counts;
        assert_eq!(counts.len(), MAX_CLIENTS);
        assert!(counts.keys().all(|(_, id)| id.len() <= MAX_NAME_BYTES));
        let replay = counts[&("alice".to_owned(), "replay".to_owned())];
        assert_eq!((replay.reads, replay.bytes), (1000, 10_000));
    }
}

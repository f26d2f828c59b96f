//! Measures the cost of transactions, and prints one line of JSON. Many producers each commit one
//! batch per transaction. For comparison, idempotent producers can send the same batches without
//! transactions.
//!
//! `bench-transactions --brokers HOST:PORT --topic NAME --partitions N --producers N --batches N …`
#![forbid(unsafe_code)]
#![allow(
    clippy::disallowed_methods,
    reason = "benchmarks may use the real time"
)]

mod options;
mod producer;

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::time::{Duration, Instant};

use clap::Parser;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use serde_json::json;
use strandline_bench::{Connection, Outcome, Values, cpu_seconds};

use options::Options;
use producer::Producer;

fn main() -> Outcome<()> {
    let options = Options::parse();
    let mut producers = (0..options.producers)
        .map(|number| Producer::new(&options, number))
        .collect::<Outcome<Vec<_>>>()?;
    let mut values = Values::new(options.size as usize);
    let cpu_before = cpu_seconds()?;
    let mut begun = 0;
    let mut started = None;
    let limit = Instant::now() + Duration::from_secs(options.limit_seconds);
    // All producers get their ids first, then start together.
    loop {
        let are_ready = producers.iter().all(Producer::is_idle);
        if are_ready && started.is_none() {
            started = Some(Instant::now());
        }
        if started.is_some() {
            for producer in producers.iter_mut().filter(|p| p.is_idle()) {
                if begun < options.batches {
                    begun += 1;
                    producer.begin(&options, &mut values)?;
                }
            }
            if producers.iter().all(Producer::is_idle) {
                break;
            }
        }
        if Instant::now() > limit {
            return Err("timed out waiting for responses".into());
        }
        wait(&mut producers, &options)?;
    }
    let seconds = started.map_or(0.0, |at| at.elapsed().as_secs_f64());
    let messages = options.batches * u64::from(options.records);
    let mut retries = BTreeMap::<String, u64>::new();
    for ((pending, code), count) in producers.iter().flat_map(|p| &p.retries) {
        *retries.entry(format!("{pending:?}: {code}")).or_default() += count;
    }
    let report = json!({
        "messages": messages,
        "bytes": messages * u64::from(options.size),
        "seconds": seconds,
        "transactions": if options.generation == 0 { 0 } else { options.batches },
        "retries": retries.values().sum::<u64>(),
        "retried": retries,
        "client_cpu_s": cpu_seconds()? - cpu_before,
    });
    writeln!(io::stdout(), "{report}")?;
    Ok(())
}

/// Waits until a socket is ready or a retry is due, and handles it.
fn wait(producers: &mut [Producer], options: &Options) -> Outcome<()> {
    let next = producers.iter().filter_map(Producer::next_retry_at).min();
    let now = Instant::now();
    let left = next.map_or(Duration::from_secs(1), |at| {
        at.saturating_duration_since(now)
    });
    let timeout = Timespec::try_from(left)?;
    let mut sockets: Vec<_> = producers
        .iter()
        .map(|p| PollFd::new(&p.connection, p.connection.interest()))
        .collect();
    match poll(&mut sockets, Some(&timeout)) {
        Ok(_) | Err(rustix::io::Errno::INTR) => {}
        Err(e) => return Err(e.into()),
    }
    let ready: Vec<_> = sockets.iter().map(PollFd::revents).collect();
    let mut read_buffer = Connection::read_buffer();
    for (producer, flags) in producers.iter_mut().zip(ready) {
        if flags.contains(PollFlags::OUT) {
            producer.connection.flush()?;
        }
        if flags.intersects(PollFlags::IN | PollFlags::HUP | PollFlags::ERR) {
            producer.connection.receive(&mut read_buffer)?;
            producer.handle_responses(options)?;
        }
        producer.retry_if_due()?;
    }
    Ok(())
}

//! Command-line options of `bench-transactions`.

use std::net::SocketAddr;

use strandline_bench::{Outcome, number, pairs};

/// Parameters of one run.
#[derive(Debug, Clone)]
pub(crate) struct Options {
    pub(crate) broker: SocketAddr,
    pub(crate) topic: String,
    pub(crate) partitions: u32,
    /// Number of producers. Each has its own connection and sends one batch at a time.
    pub(crate) producers: u32,
    /// Total number of batches over all producers. Each batch has its own transaction.
    pub(crate) batches: u64,
    /// Records per batch.
    pub(crate) records: u32,
    /// Size of each record value in bytes.
    pub(crate) size: u32,
    /// Transaction protocol version. With 1 the client adds partitions, and with 2 the broker does
    /// (KIP-890). 0 selects an idempotent producer without transactions.
    pub(crate) generation: u8,
    /// Timeout for the whole run.
    pub(crate) limit_seconds: u64,
}

impl Options {
    /// Parses the command-line arguments.
    pub(crate) fn parse(arguments: &[String]) -> Outcome<Self> {
        let mut options = Self {
            broker: SocketAddr::from(([127, 0, 0, 1], 9092)),
            topic: "bench".to_owned(),
            partitions: 1,
            producers: 1,
            batches: 1000,
            records: 100,
            size: 1024,
            generation: 2,
            limit_seconds: 60,
        };
        for pair in pairs(arguments) {
            let (name, value) = pair?;
            match name {
                "--brokers" => options.broker = number(name, value)?,
                "--topic" => options.topic = value.to_owned(),
                "--partitions" => options.partitions = number(name, value)?,
                "--producers" => options.producers = number(name, value)?,
                "--batches" => options.batches = number(name, value)?,
                "--records" => options.records = number(name, value)?,
                "--size" => options.size = number(name, value)?,
                "--generation" => options.generation = number(name, value)?,
                "--limit" => options.limit_seconds = number(name, value)?,
                _ => return Err(format!("unknown option {name}").into()),
            }
        }
        let is_valid = options.partitions > 0
            && (1..=1024).contains(&options.producers)
            && options.records > 0
            && (1..=1 << 20).contains(&options.size)
            && options.generation <= 2;
        if is_valid {
            Ok(options)
        } else {
            Err(format!("invalid options: {options:?}").into())
        }
    }
}

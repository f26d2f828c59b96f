//! Command-line options of `bench-latency`.

use std::net::SocketAddr;

use strandline_bench::{Outcome, number, pairs};

/// Sizes, rates and times of one run.
#[derive(Debug, Clone)]
pub(crate) struct Options {
    pub(crate) broker: SocketAddr,
    pub(crate) topic: String,
    pub(crate) partitions: u32,
    /// Number of independent connections that share the rate.
    pub(crate) connections: u32,
    /// Bytes of record values per second.
    pub(crate) rate: u64,
    /// Size of each record value in bytes.
    pub(crate) size: u32,
    /// Duration of the measurement.
    pub(crate) seconds: u64,
    /// Duration of the warm-up, which runs at the same rate.
    pub(crate) warm_seconds: u64,
    /// Maximum requests in flight per connection. At this limit, new records wait and are sent
    /// together in the next request.
    pub(crate) in_flight: usize,
    /// The producer's `acks` setting: -1 or 1.
    pub(crate) acks: i16,
    /// Timeout for the whole run.
    pub(crate) limit_seconds: u64,
    /// Latencies above this threshold are marked in the kernel trace. 0 disables the markers.
    pub(crate) mark_over_ms: u64,
}

impl Options {
    /// Parses the command-line arguments.
    pub(crate) fn parse(arguments: &[String]) -> Outcome<Self> {
        let mut options = Self {
            broker: SocketAddr::from(([127, 0, 0, 1], 9092)),
            topic: "bench".to_owned(),
            partitions: 1,
            connections: 8,
            rate: 10_000_000,
            size: 1024,
            seconds: 10,
            warm_seconds: 2,
            in_flight: 5,
            acks: -1,
            limit_seconds: 60,
            mark_over_ms: 0,
        };
        for pair in pairs(arguments) {
            let (name, value) = pair?;
            match name {
                "--brokers" => options.broker = number(name, value)?,
                "--topic" => options.topic = value.to_owned(),
                "--partitions" => options.partitions = number(name, value)?,
                "--connections" => options.connections = number(name, value)?,
                "--rate" => options.rate = number(name, value)?,
                "--size" => options.size = number(name, value)?,
                "--seconds" => options.seconds = number(name, value)?,
                "--warm-seconds" => options.warm_seconds = number(name, value)?,
                "--in-flight" => options.in_flight = number(name, value)?,
                "--acks" => options.acks = number(name, value)?,
                "--mark-over-ms" => options.mark_over_ms = number(name, value)?,
                "--limit" => options.limit_seconds = number(name, value)?,
                _ => return Err(format!("unknown option {name}").into()),
            }
        }
        options.check()?;
        Ok(options)
    }

    fn check(&self) -> Outcome<()> {
        let is_valid = self.partitions > 0
            && (1..=1024).contains(&self.connections)
            && self.rate > 0
            && (1..=1 << 20).contains(&self.size)
            && self.seconds > 0
            && self.in_flight > 0
            && matches!(self.acks, -1 | 1);
        if is_valid {
            Ok(())
        } else {
            Err(format!("invalid options: {self:?}").into())
        }
    }
}

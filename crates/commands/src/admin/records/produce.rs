//! The `strandline produce` command: an idempotent producer with `acks=all`.
//!
//! **Cancellation**: each partition then has a prefix of its records. A new run is a new producer,
//! so it stores the same lines again. A signal ends the reading, and the complete lines that were read
//! are still written, because a pipe cannot deliver them again.

use std::cell::Cell;
use std::fs::File;
use std::io::{self, IsTerminal};
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::pin::pin;
use std::time::Duration;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use serde_json::json;
use strandline_client::configs::Resource;
use strandline_client::{Client, Error, Router};
use strandline_env::{Clock, stop_or_hangup_signal};
use strandline_records::Compression;
use strandline_text::json_line::Parsed;
use tokio::sync::mpsc::Receiver;

use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::manage::configs;
use crate::admin::manage::creation::{self, Shape};
use crate::admin::offsets;
use crate::admin::options::ConnectOptions;
use crate::admin::records::accumulator::Accumulator;
use crate::admin::records::input::{self, CHUNKS, Format, KeepReading, Layout, Line, Source};
use crate::admin::records::sender::{self, Round, Stored, compression};
use crate::admin::session::output;
use crate::exit::{Output, print_error};
use crate::progress::{ProgressDisplay, count};

/// Partitions cannot be removed, so a wrong number in a line must not add more than this.
const MAX_CREATED_PARTITIONS: i32 = 10_000;
/// How long a signal waits for the next acknowledgement. Docker kills the process after ten seconds.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(7);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The arguments of `strandline produce`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline produce logs access.log
  echo 'alice:paid' | strandline produce orders --key-separator : --header source=shell
  echo 'alice:' | strandline produce customers --key-separator : --tombstone
  strandline consume orders --json | strandline produce copy --json")]
#[command(mut_arg("json", |argument| argument.help("Reads the JSON lines of consume --json, and prints the result as JSON")))]
pub struct ProduceOptions {
    /// The topic, which must exist unless you add --create.
    topic: String,
    /// A file with one record per line. The default, or -, is standard input.
    file: Option<PathBuf>,
    /// Splits each line into a key and a value at the first occurrence of this text.
    #[arg(long, short, value_name = "TEXT", conflicts_with = "json", value_parser = NonEmptyStringValueParser::new())]
    key_separator: Option<String>,
    /// Writes an empty value as null, which deletes its key from a compacted topic. As in kcat, an empty key becomes null too.
    #[arg(long, short = 'Z', conflicts_with = "json")]
    tombstone: bool,
    /// Adds a header to each record, after those of a JSON line. NAME:VALUE works too, as in rpk. May be repeated.
    #[arg(long, short = 'H', value_name = "NAME=VALUE", value_parser = header)]
    header: Vec<(String, String)>,
    /// Converts the input: removes byte order marks and the CR of CRLF, and turns UTF-16 with a mark into UTF-8. --json always does.
    #[arg(long)]
    text: bool,
    /// Creates a missing topic, with the cluster's defaults, and with as many partitions as the JSON lines need.
    #[arg(long)]
    create: bool,
    /// Writes all records to this partition.
    #[arg(long, short)]
    partition: Option<i32>,
    /// Ignores the partitions in JSON lines, and chooses them by key.
    #[arg(long, requires = "json", conflicts_with = "partition")]
    repartition: bool,
    /// none, gzip, snappy, lz4 or zstd. Some consumers need a further package for the last three.
    #[arg(long, short = 'z', value_name = "CODEC", value_parser = compression, default_value = "gzip")]
    compression: Compression,
    #[command(flatten)]
    connect: ConnectOptions,
}

struct Producer<'a> {
    router: &'a Router,
    options: &'a ProduceOptions,
    accumulator: Accumulator,
    progress: &'a Progress,
    /// The first line that the accumulator has not received.
    next_line: u64,
    /// The first record before this time gets a warning.
    expiry_ms: Option<i64>,
    /// Whether this run has created the topic, and has not yet placed a key by the number of partitions.
    may_grow: bool,
}

/// What the producer shares with the display and with the wait for a signal.
#[derive(Default)]
struct Progress {
    acknowledged: Cell<u64>,
    has_signal: Cell<bool>,
}

pub(crate) fn produce(options: &ProduceOptions) -> Result<Output, AdminError> {
    let path = options.file.as_ref().filter(|path| path.as_os_str() != "-");
    let file = match path {
        Some(path) => File::open(path).map_err(|error| {
            AdminError::usage(format!("cannot read {}: {error}", path.display()))
        })?,
        None => io::stdin().as_fd().try_clone_to_owned()?.into(),
    };
    let is_typed = file.is_terminal();
    let (source, keep_reading) = Source::new(file)?;
    let format = Format {
        layout: Layout::new(options.connect.json, options.key_separator.as_deref()),
        is_text: options.text || options.connect.json,
        is_empty_null: options.tombstone,
    };
    with_change(&options.connect, true, async |router| {
        let topic = &options.topic;
        let clock = router.clock();
        let progress = &Progress::default();
        let summary = || {
            let records = count(progress.acknowledged.get(), "record");
            format!("wrote {records} to topic {topic}")
        };
        let mut signal = pin!(stop_or_hangup_signal());
        let mut producer = tokio::select! {
            producer = Producer::new(router, options, progress) => producer?,
            () = &mut signal => {
                let why = format!("interrupted before line 1; {}", summary());
                return Err(AdminError::Refused(why));
            }
        };
        let chunks = input::start(source, format, clock.clone())?;
        let display = ProgressDisplay::new();
        let result = tokio::select! {
            // The producer must learn of a signal before it sees the end of the input.
            biased;
            error = progress.give_up(signal, keep_reading, clock) => Err(error),
            result = producer.run(chunks) => result,
            never = display.show(|_| summary(), clock), if !is_typed => never,
        };
        display.end();
        if let Err(error) = result {
            let stored = producer.stored_lines();
            return Err(AdminError::Refused(format!(
                "{error}; {}: {stored}",
                summary()
            )));
        }
        output(
            &options.connect,
            &json!({"topic": topic, "records": progress.acknowledged.get()}),
            summary(),
            false,
        )
    })
}

impl Progress {
    /// Ends the reading at the signal. Returns once the cluster then acknowledges nothing for too long.
    /// A second signal changes nothing, because `timeout` and closing terminals send two.
    async fn give_up(
        &self,
        signal: impl Future<Output = ()>,
        keep_reading: KeepReading,
        clock: &Clock,
    ) -> AdminError {
        signal.await;
        self.has_signal.set(true);
        drop(keep_reading);
        let mut advanced_at = clock.instant();
        while clock.since(advanced_at) < FLUSH_TIMEOUT {
            let before = self.acknowledged.get();
            clock.sleep(POLL_INTERVAL).await;
            if self.acknowledged.get() > before {
                advanced_at = clock.instant();
            }
        }
        AdminError::Refused(
            "interrupted, and the cluster did not take the last lines in time".to_owned(),
        )
    }

    /// Ctrl-C also ends the program that writes the input, so its end may overtake the signal.
    async fn is_interrupted(&self) -> bool {
        // The runtime delivers pending signals before it resumes this task.
        tokio::task::yield_now().await;
        self.has_signal.get()
    }
}

/// Returns the oldest timestamp that the topic keeps, if it has a limit that the user may see.
async fn expiry_ms(router: &Router, topic: &str) -> Option<i64> {
    let rows = configs::describe(router, Resource::Topic(topic))
        .await
        .ok()?;
    let value = |name: &str| rows.iter().find(|row| row["name"] == name)?["value"].as_str();
    let retention_ms: i64 = value("retention.ms")?.parse().ok()?;
    let applies = retention_ms >= 0
        && value("cleanup.policy")?.contains("delete")
        && value("message.timestamp.type")? == "CreateTime";
    applies.then(|| router.clock().now_ms().saturating_sub(retention_ms))
}

impl<'a> Producer<'a> {
    async fn new(
        router: &'a Router,
        options: &'a ProduceOptions,
        progress: &'a Progress,
    ) -> Result<Self, AdminError> {
        let topic = &options.topic;
        let is_new =
            options.create && creation::create_if_absent(router, topic, &Shape::default()).await?;
        if is_new {
            print_error(&format!(
                "created topic {topic} with the cluster's defaults"
            ));
        } else {
            offsets::partitions(router, topic, options.partition.as_slice()).await?;
        }
        let producer = sender::register(router, topic).await?;
        Ok(Self {
            router,
            options,
            accumulator: Accumulator::new(producer, options.compression),
            may_grow: is_new,
            progress,
            next_line: 1,
            expiry_ms: match options.connect.json {
                true => expiry_ms(router, &options.topic).await,
                false => None,
            },
        })
    }

    async fn run(&mut self, mut receiver: Receiver<Vec<Line>>) -> Result<(), AdminError> {
        let router = self.router;
        let mut chunks = Vec::new();
        while receiver.recv_many(&mut chunks, CHUNKS).await > 0 {
            if let Some(last) = chunks.last_mut()
                && last.last().is_some_and(|line| line.is_unterminated)
                && self.progress.is_interrupted().await
            {
                // The signal may have cut it off.
                last.pop();
            }
            let leaders = router.retry(async || router.leaders(&self.options.topic).await);
            self.accumulator.grow(leaders.await?.len());
            self.grow_topic(&chunks).await?;
            let added = chunks.drain(..).try_for_each(|chunk| self.add(chunk));
            // The lines before a bad one are written, so that the user can continue from it.
            while self.accumulator.first_pending_line().is_some() {
                router.retry(async || self.send_batches().await).await?;
            }
            added?;
        }
        match self.progress.is_interrupted().await {
            true => Err(AdminError::Refused("interrupted".to_owned())),
            false => Ok(()),
        }
    }

    /// Gives a new topic the partitions that these lines name.
    async fn grow_topic(&mut self, chunks: &[Vec<Line>]) -> Result<(), Error> {
        if !self.may_grow {
            return Ok(());
        }
        let mut total = 0;
        let lines = chunks.iter().flatten();
        for parsed in lines.filter_map(|line| line.parsed.as_ref().ok()) {
            match self.options.partition_for(parsed.partition) {
                Some(index @ 0..MAX_CREATED_PARTITIONS) => total = total.max(index + 1),
                Some(_) => break,
                // More partitions would move the key's later records.
                None => self.may_grow &= parsed.record.key.is_none(),
            }
        }
        if total as usize > self.accumulator.partitions() {
            let topic = &self.options.topic;
            creation::grow_to(self.router, topic, total).await?;
            self.accumulator.grow(total as usize);
            print_error(&format!("extended topic {topic} to {total} partitions"));
        }
        Ok(())
    }

    /// Says where another run must continue.
    fn stored_lines(&self) -> String {
        match self.accumulator.first_pending_line() {
            Some(line) => format!("all lines before line {line} are stored, and later ones may be"),
            None => format!(
                "exactly the lines before line {} are stored",
                self.next_line
            ),
        }
    }

    fn add(&mut self, chunk: Vec<Line>) -> Result<(), AdminError> {
        self.accumulator.rotate();
        for Line { number, parsed, .. } in chunk {
            self.next_line = number;
            let added = parsed.and_then(|Parsed { mut record, partition, .. }| {
                let headers = self.options.header.iter().cloned();
                record.headers.extend(headers.map(|(name, value)| (name.into(), Some(value.into()))));
                if self.expiry_ms.take_if(|expiry_ms| (0..*expiry_ms).contains(&record.timestamp)).is_some() {
                    print_error(&format!("line {number} is older than the topic's retention.ms, so such records can expire at once; raise that setting to keep them"));
                }
                self.accumulator.add(number, record, self.options.partition_for(partition))
            });
            added.map_err(|why| AdminError::Refused(format!("line {number}: {why}")))?;
            self.next_line += 1;
        }
        Ok(())
    }

    /// Sends one request to each leader of a pending partition.
    async fn send_batches(&mut self) -> Result<(), Error> {
        let round = Round::prepare(self.router, &self.options.topic, &mut self.accumulator).await?;
        let acknowledged = &self.progress.acknowledged;
        let count = |stored: Stored| acknowledged.update(|count| count + stored.records as u64);
        round.send(self.router, &mut self.accumulator, count).await
    }
}

impl ProduceOptions {
    /// Returns the partition of a line that names this one, or `None` if the key decides.
    fn partition_for(&self, named: Option<i32>) -> Option<i32> {
        self.partition.or(named.filter(|_| !self.repartition))
    }
}

/// Splits at the first `=`, as kcat does, or at the first `:`, as rpk does.
fn header(text: &str) -> Result<(String, String), &'static str> {
    match text.split_once(['=', ':']) {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err("must be NAME=VALUE"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_header_is_split_at_its_first_separator() {
        let pair = |name: &str, value: &str| Ok((name.to_owned(), value.to_owned()));
        assert_eq!(header("url=http://a?b=c"), pair("url", "http://a?b=c"));
        assert_eq!(header("token:YQ=="), pair("token", "YQ=="));
        assert_eq!(header("empty="), pair("empty", ""));
        assert!(header("name").is_err() && header("=value").is_err());
    }
}

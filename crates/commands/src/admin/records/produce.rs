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
use futures::future::join_all;
use serde_json::json;
use strandline_client::configs::Resource;
use strandline_client::partitions::Lookup;
use strandline_client::{Client, Error, Router, To, check, incomplete, string, worst};
use strandline_env::Clock;
use strandline_node::stop_or_hangup_signal;
use strandline_node::text::json_line::Parsed;
use strandline_records::Compression;
use strandline_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_wire::messages::{InitProducerIdRequest, ProduceRequest};
use tokio::sync::mpsc::Receiver;

use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::manage::{configs, topics};
use crate::admin::offsets::{self};
use crate::admin::options::ConnectOptions;
use crate::admin::records::accumulator::Accumulator;
use crate::admin::records::input::{self, CHUNKS, Format, KeepReading, Layout, Line, Source};
use crate::admin::session::output;
use crate::exit::{Output, print_error};
use crate::progress::{ProgressDisplay, count};

const ACKS_ALL: i16 = -1;
/// How long a leader may wait for its followers.
const REPLICATION_TIMEOUT_MS: i32 = 15_000;
/// A request ends with the batch that reaches this size.
const REQUEST_BYTES: usize = 4 << 20;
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
    /// Creates a missing topic, with the cluster's defaults.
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

/// Checks the topic, and gets a producer id.
async fn register(router: &Router, options: &ProduceOptions) -> Result<Accumulator, AdminError> {
    if options.create && topics::create_if_absent(router, &options.topic).await? {
        print_error(&format!(
            "created topic {} with the cluster's defaults",
            options.topic
        ));
    }
    offsets::partitions(router, &options.topic, options.partition.as_slice()).await?;
    let request = InitProducerIdRequest::default().with_transactional_id(None);
    let step = async || {
        let response = router.send(To::Any, &request).await?;
        check(
            &format!("WRITE on topic {}", options.topic),
            response.error_code,
            None,
        )?;
        Ok((response.producer_id.0, response.producer_epoch))
    };
    let (id, epoch) = router.retry(step).await?;
    Ok(Accumulator::new(id, epoch, options.compression))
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
        Ok(Self {
            router,
            options,
            accumulator: register(router, options).await?,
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
                let partition = partition.filter(|_| !self.options.repartition);
                self.accumulator
                    .add(number, record, self.options.partition.or(partition))
            });
            added.map_err(|why| AdminError::Refused(format!("line {number}: {why}")))?;
            self.next_line += 1;
        }
        Ok(())
    }

    /// Sends one request to each leader of a pending partition.
    async fn send_batches(&mut self) -> Result<(), Error> {
        let router = self.router;
        let mut requests = Vec::new();
        let pending = self.accumulator.pending();
        let lookup = Lookup::new(router, &self.options.topic, &pending);
        for (leader, indexes) in lookup.by_leader().await? {
            requests.push((To::Broker(leader), self.request(&indexes)?));
        }
        let responses = join_all(
            requests
                .iter()
                .map(|(to, request)| router.send(*to, request)),
        )
        .await;
        let results = requests
            .iter()
            .zip(responses)
            .map(|((_, request), response)| {
                let topics = response?.responses;
                let sent = request
                    .topic_data
                    .iter()
                    .flat_map(|topic| &topic.partition_data);
                let each = sent.map(|sent| {
                    let mut all = topics.iter().flat_map(|topic| &topic.partition_responses);
                    let partition = all
                        .find(|partition| partition.index == sent.index)
                        .ok_or_else(incomplete)?;
                    let records = self.accumulator.complete(sent.index, partition)?;
                    self.progress
                        .acknowledged
                        .update(|count| count + records as u64);
                    Ok(())
                });
                worst(each)
            });
        worst(results)
    }

    fn request(&mut self, indexes: &[i32]) -> Result<ProduceRequest, Error> {
        let mut topic = TopicProduceData::default().with_name(string(&self.options.topic).into());
        let mut bytes = 0;
        for &index in indexes {
            let batch = self.accumulator.batch(index)?;
            bytes += batch.len();
            topic.partition_data.push(
                PartitionProduceData::default()
                    .with_index(index)
                    .with_records(Some(batch)),
            );
            if bytes >= REQUEST_BYTES {
                break;
            }
        }
        Ok(ProduceRequest::default()
            .with_acks(ACKS_ALL)
            .with_timeout_ms(REPLICATION_TIMEOUT_MS)
            .with_topic_data(vec![topic]))
    }
}

fn compression(text: &str) -> Result<Compression, &'static str> {
    Ok(match text {
        "none" => Compression::None,
        "gzip" => Compression::Gzip,
        "snappy" => Compression::Snappy,
        "lz4" => Compression::Lz4,
        "zstd" => Compression::Zstd,
        _ => return Err("must be none, gzip, snappy, lz4 or zstd"),
    })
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

//! The `strandline consume` command. Only with `--group` does it join a group and commit offsets.

use std::cell::Cell;
use std::collections::BTreeMap;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use strandline_client::groups::{Group, GroupType};
use strandline_client::partitions::{LATEST, Lookup};
use strandline_client::{Client, Error, Router};
use strandline_env::Clock;
use strandline_node::cursor::Cursor;
use strandline_node::skips::SkipQuery;
use strandline_node::text::position::Position;
use strandline_node::text::template::Template;
use strandline_node::text::units::duration_ms;
use strandline_types::Offset;

use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::offsets::{self, resolve};
use crate::admin::options::ConnectOptions;
use crate::admin::records::decoder::Decoder;
use crate::admin::records::fetcher::{Fetcher, Sink};
use crate::admin::records::printer::Printer;
use crate::admin::records::{group, last};
use crate::admin::user_text::note;
use crate::exit::{Output, print_error};
use crate::progress::{ProgressDisplay, count};

/// The arguments of `strandline consume`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline consume orders --from 2026-01-01 --to -1h --json > orders.jsonl
  strandline consume orders --from end --follow
  strandline consume orders --group archive >> orders.txt
  strandline consume orders --partition 2 --from 1500 -n 10
  strandline consume orders refunds --last 5 --format '%t %p %o %v\\n'")]
#[command(mut_arg("json", |argument| argument.help("Prints each record as a line of JSON, which produce --json reads")))]
pub struct ConsumeOptions {
    /// The topics' names.
    #[arg(required = true, value_delimiter = ',')]
    topics: Vec<String>,
    /// The inclusive start: start, end, an offset, a time in UTC such as 2026-01-01T12:00, or an age such as -1h.
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true, value_parser = Position::from_argument, default_value = "start")]
    from: Position,
    /// The exclusive end, in the same forms. Records that arrive after the command's start are left out.
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true, value_parser = Position::from_argument, default_value = "end")]
    to: Position,
    /// Replaces --from and --to with a range as in rpk or kcat, such as 100:200, @2026-01-01:1h or s@1767225600000.
    #[arg(long, short, value_name = "RANGE", allow_hyphen_values = true, value_parser = parse_range, conflicts_with_all = ["from", "to"])]
    offset: Option<(Position, Position)>,
    /// Ends a partition at its first record that is this much after the time in --to, such as 10m.
    /// Otherwise the command reads all later records that the broker cannot prove to be outside the range.
    #[arg(long, value_name = "DURATION", value_parser = duration_ms)]
    max_lateness: Option<i64>,
    /// Waits for new records and partitions.
    #[arg(long, short, conflicts_with = "to")]
    follow: bool,
    /// Joins this consumer group, continues at its offsets, and commits the records that the output has taken.
    ///
    /// --from applies only to partitions without an offset. A time only chooses the first record, so later ones with older timestamps are printed too.
    /// Other members keep their share of the partitions. After a failure or a closed pipe, the group reads some records again.
    ///
    /// In a pipeline, the records that the next program has read are committed, even if it or a later program drops them.
    /// To lose none, limit the records with -n instead of head, or write to a file.
    #[arg(long, short, conflicts_with_all = ["to", "max_lateness", "partition", "last"], value_parser = NonEmptyStringValueParser::new())]
    group: Option<String>,
    /// Partitions, separated by commas. The default is all.
    #[arg(long, short, value_delimiter = ',')]
    partition: Vec<i32>,
    /// Starts at the last this many records of each partition, within --from and --to.
    #[arg(long, alias = "tail", value_name = "NUMBER")]
    last: Option<u32>,
    /// Stops after this many records.
    #[arg(long, short = 'n', value_name = "NUMBER")]
    max_records: Option<u64>,
    /// Prints the key and this text before each value.
    #[arg(long, short, value_name = "TEXT", conflicts_with = "json", value_parser = NonEmptyStringValueParser::new())]
    key_separator: Option<String>,
    /// Prints each record in this form: %t topic, %p partition, %o offset, %T timestamp, %k key, %v or %s value, %h headers, \n line break.
    ///
    /// Also %T{iso}, the lengths %K and %V, %k or %v with {hex} or {base64}, %%, \t and \xNN.
    #[arg(long, value_name = "TEXT", conflicts_with_all = ["json", "key_separator"], allow_hyphen_values = true)]
    format: Option<Template>,
    /// Includes the records of open and aborted transactions.
    #[arg(long)]
    uncommitted: bool,
    /// Prints Avro, Protobuf and JSON Schema records as JSON. The login is basic.auth.user.info or bearer.auth.token in --command-config.
    #[arg(long, value_name = "URL")]
    schema_registry: Option<String>,
    #[command(flatten)]
    connect: ConnectOptions,
}

pub(crate) fn consume(options: &ConsumeOptions) -> Result<Output, AdminError> {
    check_range(options).map_err(|why| AdminError::usage(why.to_owned()))?;
    let line = (!options.connect.json).then(|| Template::line(options.key_separator.as_deref()));
    let format = options.format.clone().or(line);
    let mut printer = Printer::new(format, options.max_records.unwrap_or(u64::MAX));
    with_change(&options.connect, options.group.is_some(), async |router| {
        let mut fetcher = Fetcher::new(router, !options.uncommitted);
        fetcher.decoder = options
            .schema_registry
            .as_ref()
            .map(|url| Decoder::new(url, &options.connect))
            .transpose()?;
        let mut omissions = Vec::new();
        for topic in &options.topics {
            router.pin_topic(topic).await?;
            omissions.extend(
                add_partitions(router, options, topic, options.range().0, &mut fetcher).await?,
            );
        }
        if options.follow {
            omissions
                .drain(..)
                .for_each(|omission| print_error(&omission));
        }
        match &options.group {
            Some(name) => read_in_group(router, options, name, &mut fetcher, &mut printer).await?,
            None => read_alone(router, options, &mut fetcher, &mut printer).await?,
        }
        if printer.wants_more() {
            omissions.iter().for_each(|omission| print_error(omission));
        }
        Ok(Output {
            text: String::new(),
            has_problems: fetcher.has_skipped
                || fetcher.decoder.is_some_and(|decoder| decoder.failures > 0),
        })
    })
}

async fn read_alone<'a>(
    router: &'a Router,
    options: &'a ConsumeOptions,
    fetcher: &mut Fetcher<'a>,
    printer: &mut Printer,
) -> Result<(), Error> {
    if let Some(count) = options.last {
        last::seek(router, &mut fetcher.cursors, count, !options.uncommitted).await?;
    }
    let display = ProgressDisplay::new();
    let progress = Cell::new((0, 0));
    let line = |_| {
        let (printed, left) = progress.get();
        format!(
            "printed {}, {} left to read",
            count(printed, "record"),
            count(left, "offset")
        )
    };
    let has_progress = !options.follow && !printer.shares_screen();
    let result = tokio::select! {
        result = run(router, options, fetcher, printer, &progress) => result,
        never = display.show(line, router.clock()), if has_progress => never,
    };
    if has_progress {
        display.end();
    }
    result
}

/// The fetcher's cursors say where the partitions without a committed offset start.
async fn read_in_group<'a>(
    router: &Router,
    options: &'a ConsumeOptions,
    name: &'a str,
    fetcher: &mut Fetcher<'a>,
    printer: &mut Printer,
) -> Result<(), Error> {
    let known = Group::read(router, name).await?;
    if known.kind == GroupType::Share {
        return Err(Error::Refused(format!(
            "group {name} is a share group, and consume can join only a consumer group"
        )));
    }
    if !known.exists() {
        note(&format!("group {name} does not exist, so this creates it"));
    }
    let has_offset = |&(topic, index): &(&str, i32)| known.progress_in(topic, index).is_some();
    if options.range().0 != Position::Start && fetcher.cursors.keys().any(has_offset) {
        note(&format!(
            "group {name} continues at its offsets, and --from applies only where it has none; 'strandline groups reset' moves them"
        ));
    }
    let cursors = fetcher.cursors.iter();
    let ranges = cursors.map(|(place, cursor)| (*place, cursor.next..cursor.end));
    let plan = group::Plan {
        group: name,
        topics: &options.topics,
        ranges: ranges.collect(),
        follows: options.follow,
    };
    printer.start_queue();
    Box::pin(group::run(router, &plan, fetcher, printer)).await
}

impl ConsumeOptions {
    fn range(&self) -> (Position, Position) {
        self.offset.unwrap_or((self.from, self.to))
    }
}

fn parse_range(text: &str) -> Result<(Position, Position), &'static str> {
    Position::range_at(text, Clock::system().now_ms())
}

fn check_range(options: &ConsumeOptions) -> Result<(), &'static str> {
    match options.range() {
        (Position::Time(from), Position::Time(to))
        | (Position::Offset(from), Position::Offset(to))
            if from > to =>
        {
            Err("--from is after --to")
        }
        (_, to) if options.max_lateness.is_some() && to.time_ms().is_none() => {
            Err("--max-lateness needs a time in --to")
        }
        (_, to) if options.follow && to != Position::End => {
            Err("--follow needs a range without an end")
        }
        (_, to) if options.group.is_some() && to != Position::End => {
            Err("--group needs a range without an end")
        }
        _ => Ok(()),
    }
}

/// Gives each selected partition a cursor, unless it has one. Returns a warning for each that
/// ends early, at an open transaction.
async fn add_partitions<'a>(
    router: &Router,
    options: &ConsumeOptions,
    topic: &'a str,
    from: Position,
    fetcher: &mut Fetcher<'a>,
) -> Result<Vec<String>, Error> {
    let mut partitions = offsets::partitions(router, topic, &options.partition).await?;
    partitions.retain(|index| !fetcher.cursors.contains_key(&(topic, *index)));
    if partitions.is_empty() {
        return Ok(Vec::new());
    }
    let mut lookup = Lookup::new(router, topic, &partitions);
    let to = match (options.range().1, options.max_lateness) {
        (Position::Time(ms), Some(lateness_ms)) => Position::Time(ms.saturating_add(lateness_ms)),
        (Position::Time(_), None) => Position::End,
        (to, _) => to,
    };
    let first_ms = options.range().0.time_ms().unwrap_or(i64::MIN);
    let last_ms = options
        .range()
        .1
        .time_ms()
        .map_or(i64::MAX, |end_ms| end_ms - 1);
    // The wanted ends come first, so that only an open transaction can make the visible ones lower.
    let wanted = resolve(&lookup, to).await?.into_values();
    lookup.is_committed = !options.uncommitted;
    let ends = wanted.zip(lookup.list(LATEST).await?.into_values());
    let mut omissions = Vec::new();
    let mut queries = BTreeMap::new();
    for ((index, next), (wanted, visible)) in resolve(&lookup, from).await?.into_iter().zip(ends) {
        if visible < wanted {
            let verb = if options.follow {
                "waits"
            } else {
                "is incomplete: it stops"
            };
            let last = wanted - 1;
            omissions.push(format!("partition {topic}-{index} {verb} at an open transaction, which hides offsets {visible} to {last}; --uncommitted reads them"));
        }
        let query = SkipQuery {
            offsets: next..wanted.min(visible),
            times: first_ms..=last_ms,
        };
        queries.insert(index, query);
    }
    let mut skips = lookup.skips(queries.clone()).await?;
    for (index, SkipQuery { offsets, times }) in queries {
        let skips = skips.remove(&index).unwrap_or_default();
        let cursor = Cursor::within(offsets, times, skips);
        fetcher.cursors.insert((topic, index), cursor);
    }
    Ok(omissions)
}

/// Keeps the numbers of printed records and of remaining offsets in `progress`.
async fn run<'a>(
    router: &Router,
    options: &'a ConsumeOptions,
    fetcher: &mut Fetcher<'a>,
    printer: &mut Printer,
    progress: &Cell<(u64, u64)>,
) -> Result<(), Error> {
    loop {
        if options.follow {
            fetcher
                .cursors
                .values_mut()
                .for_each(|cursor| cursor.end = Offset::MAX);
        }
        let left = fetcher
            .cursors
            .values()
            .map(Cursor::remaining)
            .fold(0, u64::saturating_add);
        progress.set((printer.printed, left));
        if fetcher.is_done()? {
            return Ok(());
        }
        let step = async || {
            let result = fetcher.round(&mut Sink::Print(printer)).await;
            match printer.flush()? {
                true => result.map(|()| true),
                false => Ok(false),
            }
        };
        if !router.retry(step).await? {
            return Ok(());
        }
        for topic in options.topics.iter().filter(|_| options.follow) {
            add_partitions(router, options, topic, Position::Start, fetcher).await?;
        }
    }
}

//! The `strandline consume` command. Only with `--group` does it join a group and commit offsets.

use std::rc::Rc;
use std::time::Duration;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use futures::{StreamExt, TryStreamExt, stream};
use strandline_client::groups::{Group, GroupType};
use strandline_client::partitions::Lookup;
use strandline_client::{Client, Error};
use strandline_config::units::duration_ms;
use strandline_env::Clock;
use strandline_text::position::Position;
use strandline_text::template::Template;
use strandline_types::Offset;

use crate::admin::connect::with_change;
use crate::admin::error::AdminError;
use crate::admin::offsets;
use crate::admin::options::ConnectOptions;
use crate::admin::records::fetcher::Fetcher;
use crate::admin::records::find::filter::Filter;
use crate::admin::records::find::key_schema::{self, Ranges};
use crate::admin::records::find::options::SelectorOptions;
use crate::admin::records::order::{Delivery, OrderOptions};
use crate::admin::records::passes::{CONCURRENT_TOPICS, Passes};
use crate::admin::records::printer::Printer;
use crate::admin::records::range::{self, Bounds, Readable};
use crate::admin::records::topic_pattern::TopicChoice;
use crate::admin::records::{group, last};
use crate::admin::user_text::note;
use crate::exit::{Output, print_error};
use crate::progress::{ProgressDisplay, count};

/// How soon the progress line leaves the screen to the program after a pipe.
const YIELD_INTERVAL: Duration = Duration::from_millis(20);

/// The arguments of `strandline consume`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline consume orders --from 2026-01-01 --to -1h --json > orders.jsonl
  strandline consume orders --key customer-471
  strandline consume --topics 'orders.*' --header trace-id=4bf92f --by-time
  strandline consume orders --where 'customer.country = DE and total > 100' --from -7d
  strandline consume orders --from 2026-01-01 --pace 60x
  strandline consume orders --from end --follow
  strandline consume orders --group archive >> orders.txt
  strandline consume orders --partition 2 --from 1500 -n 10
  strandline consume orders refunds --last 5 --format '%t %p %o %v\\n'")]
#[command(mut_arg("json", |argument| argument.help("Prints each record as a line of JSON, which produce --json reads")))]
pub struct ConsumeOptions {
    #[command(flatten)]
    topics: TopicChoice,
    /// The inclusive start: start, end, an offset, a time in UTC such as 2026-01-01T12:00, or an age such as -1h.
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true, value_parser = Position::from_argument, default_value = "start")]
    from: Position,
    /// The exclusive end, in the same forms. Records that arrive after the command's start are left out, unless compaction may have replaced others with them.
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
    /// Starts at the last this many selected records of each partition, within --from and --to.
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
    #[command(flatten)]
    selectors: SelectorOptions,
    #[command(flatten)]
    order: OrderOptions,
    #[command(flatten)]
    connect: ConnectOptions,
}

pub(crate) fn consume(options: &ConsumeOptions) -> Result<Output, AdminError> {
    let filter = options.selectors.filter(&options.connect)?;
    check(options, &filter).map_err(|why| AdminError::usage(why.to_owned()))?;
    let mut printer = Printer::new(options.template(), options.max_records.unwrap_or(u64::MAX));
    with_change(&options.connect, options.group.is_some(), async |router| {
        let topics = options.topics.names(router).await?;
        let mut fetcher = Fetcher::new(router, !options.uncommitted, filter);
        let pins = stream::iter(&topics).map(Ok);
        pins.try_for_each_concurrent(CONCURRENT_TOPICS, |topic| router.pin_topic(topic))
            .await?;
        let mut omissions =
            add_partitions(options, &topics, options.bounds(), &mut fetcher).await?;
        let cursors = fetcher.cursors.iter();
        let ranges =
            Ranges::from_iter(cursors.map(|(place, cursor)| (*place, cursor.next..cursor.end)));
        if options.follow {
            omissions
                .drain(..)
                .for_each(|omission| print_error(&omission));
            key_schema::warn(router, &fetcher.filter, &ranges).await;
        }
        let mut passes = Passes::default();
        let result = match &options.group {
            Some(name) => {
                let plan = group::Plan {
                    group: name,
                    topics: &topics,
                    ranges: ranges.clone(),
                    follows: options.follow,
                };
                read_in_group(options, &plan, &mut fetcher, &mut printer).await
            }
            None => read_alone(options, &topics, &mut fetcher, &mut printer, &mut passes).await,
        };
        let undecodable = fetcher.filter.findings.notice();
        undecodable.iter().for_each(|notice| note(notice));
        result?;
        let mut has_problems =
            fetcher.has_omissions() || printer.undecoded > 0 || passes.has_given_up;
        if printer.wants_more() && !options.follow {
            omissions.iter().for_each(|omission| print_error(omission));
            let has_wrong_keys = key_schema::warn(router, &fetcher.filter, &ranges).await;
            has_problems |= has_wrong_keys && fetcher.filter.findings.topics.is_empty();
        }
        Ok(Output {
            text: String::new(),
            has_problems,
        })
    })
}

async fn read_alone<'a>(
    options: &ConsumeOptions,
    topics: &'a [String],
    fetcher: &mut Fetcher<'a>,
    printer: &mut Printer,
    passes: &mut Passes<'a>,
) -> Result<(), Error> {
    let clock = fetcher.router.clock();
    let display = ProgressDisplay::new();
    let printed = Rc::clone(&printer.printed);
    let effort = Rc::clone(&fetcher.effort);
    let line = |_| {
        format!(
            "printed {}, {}",
            count(printed.get(), "record"),
            effort.get()
        )
    };
    // A search can be silent for long. The printer erases the line, but a program after a pipe cannot.
    let is_search = fetcher.filter.encoded().is_some();
    let has_progress = !options.follow && (is_search || !printer.shares_screen());
    let must_yield = printer.shares_screen() && !printer.is_terminal;
    let show = async {
        let first_record = async {
            while !must_yield || printed.get() == 0 {
                clock.sleep(YIELD_INTERVAL).await;
            }
        };
        tokio::select! {
            biased;
            () = first_record => display.end(),
            () = display.show(line, clock) => {}
        }
        std::future::pending().await
    };
    let result = tokio::select! {
        result = run(options, topics, fetcher, printer, passes) => result,
        never = show, if has_progress => never,
    };
    display.end();
    result
}

/// The plan's ranges say where the partitions without a committed offset start.
async fn read_in_group<'a>(
    options: &ConsumeOptions,
    plan: &group::Plan<'a>,
    fetcher: &mut Fetcher<'a>,
    printer: &mut Printer,
) -> Result<(), Error> {
    let router = fetcher.router;
    let name = plan.group;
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
    if options.bounds().from != Position::Start && fetcher.cursors.keys().any(has_offset) {
        note(&format!(
            "group {name} continues at its offsets, and --from applies only where it has none; 'strandline groups reset' moves them"
        ));
    }
    printer.start_queue();
    Box::pin(group::run(router, plan, fetcher, printer)).await
}

impl ConsumeOptions {
    fn bounds(&self) -> Bounds {
        let (from, to) = self.offset.unwrap_or((self.from, self.to));
        Bounds {
            from,
            to,
            max_lateness_ms: self.max_lateness,
        }
    }

    /// At a pace, the passes would never get shorter.
    fn catches_up(&self) -> bool {
        self.bounds().to == Position::End && !self.follow && !self.order.is_paced()
    }

    /// Returns `None` for JSON lines.
    fn template(&self) -> Option<Template> {
        let line = || match Template::line(self.key_separator.as_deref()) {
            line if self.topics.is_pattern() => line.with_topic(),
            line => line,
        };
        self.format.clone().or((!self.connect.json).then(line))
    }
}

fn parse_range(text: &str) -> Result<(Position, Position), &'static str> {
    Position::range_at(text, Clock::system().now_ms())
}

fn check(options: &ConsumeOptions, filter: &Filter) -> Result<(), &'static str> {
    options.bounds().check()?;
    let has_end = options.bounds().to != Position::End;
    match options.group {
        _ if options.follow && has_end => Err("--follow needs a range without an end"),
        Some(_) if has_end => Err("--group needs a range without an end"),
        Some(_) if filter.encoded().is_some() => Err(
            "--group cannot be used with --key, --header or --where, because the group would lose the other records",
        ),
        Some(_) if options.order.is_by_time() => {
            Err("--group cannot be used with --by-time or --pace")
        }
        _ => Ok(()),
    }
}

/// Gives each selected partition a cursor, unless it has one. Returns a warning for each that
/// ends early, at an open transaction.
async fn add_partitions<'a>(
    options: &ConsumeOptions,
    topics: &'a [String],
    bounds: Bounds,
    fetcher: &mut Fetcher<'a>,
) -> Result<Vec<String>, Error> {
    let lookups = stream::iter(topics).map(|topic| new_partitions(options, topic, bounds, fetcher));
    let found: Vec<_> = lookups.buffered(CONCURRENT_TOPICS).try_collect().await?;
    let verb = match options.follow {
        true => "waits",
        false => "is incomplete: it stops",
    };
    let mut omissions = Vec::new();
    for (topic, readable) in topics.iter().zip(found) {
        for (index, cursor) in readable.cursors {
            fetcher.cursors.insert((topic, index), cursor);
        }
        for (index, hidden) in readable.hidden {
            let first = hidden.start;
            let last = hidden.end - 1;
            omissions.push(format!("partition {topic}-{index} {verb} at an open transaction, which hides offsets {first} to {last}; --uncommitted reads them"));
        }
    }
    Ok(omissions)
}

async fn new_partitions<'a>(
    options: &ConsumeOptions,
    topic: &'a str,
    bounds: Bounds,
    fetcher: &Fetcher<'a>,
) -> Result<Readable, Error> {
    let mut partitions = offsets::partitions(fetcher.router, topic, &options.partition).await?;
    partitions.retain(|index| !fetcher.cursors.contains_key(&(topic, *index)));
    if partitions.is_empty() {
        return Ok(Readable::default());
    }
    let mut lookup = Lookup::new(fetcher.router, topic, &partitions);
    let ranges = bounds.offsets(&lookup).await?;
    lookup.is_committed = !options.uncommitted;
    range::readable(&lookup, ranges, options.bounds().times()).await
}

async fn run<'a>(
    options: &ConsumeOptions,
    topics: &'a [String],
    fetcher: &mut Fetcher<'a>,
    printer: &mut Printer,
    passes: &mut Passes<'a>,
) -> Result<(), Error> {
    if let Some(count) = options.last {
        last::seek(fetcher, count).await?;
    }
    let mut delivery = Delivery::new(&options.order, printer);
    loop {
        if options.follow {
            fetcher
                .cursors
                .values_mut()
                .for_each(|cursor| cursor.end = Offset::MAX);
        }
        let undecodable = fetcher.filter.findings.undecodable;
        if !delivery.step(fetcher, printer).await? {
            let may_lack_keys = options.catches_up() && printer.wants_more();
            if !may_lack_keys || !Box::pin(passes.begin_next(fetcher)).await? {
                return Ok(());
            }
            delivery = Delivery::new(&options.order, printer);
        }
        if options.follow {
            // Only a signal may end the command, so the notice cannot wait for the end.
            let notice = fetcher.filter.findings.notice();
            if let Some(notice) = notice.filter(|_| undecodable == 0) {
                note(&notice);
            }
            let whole = Bounds {
                from: Position::Start,
                ..options.bounds()
            };
            add_partitions(options, topics, whole, fetcher).await?;
        }
    }
}

//! The arguments of the commands that talk to a running cluster.

use std::path::PathBuf;

use clap::Args;
use regex::Regex;
use strandline_config::HostPort;

/// How a command reaches the cluster. The names are those of Kafka's tools.
#[derive(Debug, Default, Args)]
pub(crate) struct ConnectOptions {
    /// Brokers to connect to, separated by commas. The default is bootstrap.servers of the file or the profile, and then localhost:9092.
    #[arg(long, short = 'b', global = true, display_order = 100, value_name = "HOST:PORT", value_delimiter = ',', value_parser = address)]
    pub(super) bootstrap_server: Vec<HostPort>,
    /// File of a Java client or of kcat: bootstrap.servers, security.protocol, ssl.* and sasl.*.
    #[arg(
        long,
        short = 'F',
        global = true,
        display_order = 100,
        value_name = "FILE"
    )]
    pub(super) command_config: Option<PathBuf>,
    /// A saved connection. The default is STRANDLINE_PROFILE, and then the choice of 'profile use'.
    #[arg(long, global = true, display_order = 100, value_name = "NAME")]
    pub(super) profile: Option<String>,
    /// Prints the result as JSON.
    #[arg(long, global = true, display_order = 100)]
    pub(super) json: bool,
}

/// How long a command waits for the cluster to finish.
#[derive(Debug, Args)]
pub(crate) struct WaitOptions {
    /// Returns as soon as the cluster has accepted the request.
    #[arg(long)]
    pub(super) no_wait: bool,
    /// Stops waiting after this time, with exit code 1. The cluster continues.
    #[arg(long, value_name = "SECONDS", value_parser = seconds, conflicts_with = "no_wait")]
    pub(super) timeout: Option<u32>,
}

/// The arguments of `strandline drain`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline drain 4
  strandline drain 4 --check")]
pub struct DrainOptions {
    /// The node.id of the broker.
    #[arg(value_parser = clap::value_parser!(i32).range(0..))]
    pub(super) broker: i32,
    /// Changes nothing. The exit code is 0 if the broker holds no replicas, and is draining, cordoned or not registered.
    #[arg(long, conflicts_with_all = ["no_wait", "timeout"])]
    pub(super) check: bool,
    #[command(flatten)]
    pub(super) wait: WaitOptions,
    #[command(flatten)]
    pub(super) connect: ConnectOptions,
}

/// The arguments of `strandline undrain`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline undrain 4")]
pub struct UndrainOptions {
    /// The node.id of the broker.
    #[arg(value_parser = clap::value_parser!(i32).range(0..))]
    pub(super) broker: i32,
    #[command(flatten)]
    pub(super) connect: ConnectOptions,
}

/// The arguments of `strandline balance`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline balance --plan
  strandline balance --timeout 30m")]
pub struct BalanceOptions {
    /// Changes nothing. Shows each move with its cost, and why other moves are not made.
    #[arg(long, conflicts_with_all = ["no_wait", "timeout"])]
    pub(super) plan: bool,
    /// Withdraws an earlier request. Moves in progress still finish.
    #[arg(long, conflicts_with_all = ["plan", "no_wait", "timeout"])]
    pub(super) cancel: bool,
    #[command(flatten)]
    pub(super) wait: WaitOptions,
    #[command(flatten)]
    pub(super) connect: ConnectOptions,
}

/// The arguments of `strandline undelete`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline undelete
  strandline undelete orders --restore
  strandline undelete orders --restore --as orders-old")]
pub struct UndeleteOptions {
    /// The name that the topic has or had.
    pub(super) topic: Option<String>,
    /// Brings the records back. Needs READ on the old name, and CREATE on the new one or ALTER_CONFIGS on a topic that exists.
    #[arg(long, requires = "topic")]
    pub(super) restore: bool,
    /// Deletes the topic that has the name now, and takes the name back. That topic enters the undo window. Needs DELETE on it.
    #[arg(long, requires = "restore")]
    pub(super) replace: bool,
    /// Restores the topic although a broker that is down or failing may have its last records, or --replace would delete records for good. Needs DELETE.
    #[arg(long, requires = "restore")]
    pub(super) accept_loss: bool,
    /// Restores the topic under this name. Needs DELETE on the old name too.
    #[arg(long = "as", value_name = "NAME", requires = "restore")]
    pub(super) new_name: Option<String>,
    /// Deletes the records from the bucket now. This is final. Needs DELETE on the topic.
    #[arg(long, requires = "topic", conflicts_with = "restore")]
    pub(super) purge: bool,
    /// Chooses one of several entries with the same name, by the id in the list.
    #[arg(long, value_name = "TOPIC_ID", allow_hyphen_values = true)]
    pub(super) id: Option<String>,
    #[command(flatten)]
    pub(super) connect: ConnectOptions,
}

/// The arguments of `strandline restore`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline restore --dry-run
  strandline restore --gone 2,3")]
pub struct RestoreOptions {
    /// Changes nothing. Lists the partitions that wait, and why.
    #[arg(long, conflicts_with_all = ["accept_loss", "no_wait", "timeout"])]
    pub(super) dry_run: bool,
    /// Brokers that will never return, separated by commas. The partitions that wait for them move to running brokers.
    #[arg(long, value_name = "ID", value_delimiter = ',')]
    pub(super) gone: Vec<i32>,
    /// Continues although objects are damaged or missing, or a transaction's coordinator is offline.
    #[arg(long)]
    pub(super) accept_loss: bool,
    #[command(flatten)]
    pub(super) wait: WaitOptions,
    #[command(flatten)]
    pub(super) connect: ConnectOptions,
}

/// The arguments of `strandline cut`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline cut
  strandline cut --list")]
pub struct CutOptions {
    /// Takes no cut. Lists the cuts that are kept because later ones lack some of their records.
    #[arg(long)]
    pub(super) list: bool,
    /// Takes no cut. Removes a kept cut. This is final.
    #[arg(long, value_name = "NUMBER", conflicts_with = "list")]
    pub(super) purge: Option<u64>,
    #[command(flatten)]
    pub(super) connect: ConnectOptions,
}

pub(super) fn address(text: &str) -> Result<HostPort, &'static str> {
    let address = HostPort::parse(text).filter(|address| !address.host.is_empty());
    address.ok_or("must be HOST:PORT")
}

/// Parses a regular expression for whole names.
pub(super) fn topic_pattern(pattern: &str) -> Result<Regex, regex::Error> {
    Regex::new(pattern).and_then(|_| Regex::new(&format!("^(?:{pattern})$")))
}

fn seconds(text: &str) -> Result<u32, &'static str> {
    let with_unit = || {
        humantime::parse_duration(text)
            .ok()?
            .as_millis()
            .div_ceil(1000)
            .try_into()
            .ok()
    };
    text.parse()
        .ok()
        .or_else(with_unit)
        .ok_or("must be seconds, or a duration such as 5m")
}

//! The arguments of `strandline drain`, `undrain` and `balance`.

use std::path::PathBuf;

use clap::Args;
use strandline_config::HostPort;

/// How a command reaches the cluster. The names are those of Kafka's tools.
#[derive(Debug, Args)]
pub(crate) struct ConnectOptions {
    /// Brokers to connect to, separated by commas. The command uses the first one that responds.
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = address, default_value = "localhost:9092")]
    pub(super) bootstrap_server: Vec<HostPort>,
    /// Properties file of a Kafka client: security.protocol, ssl.*, sasl.mechanism and sasl.jaas.config.
    #[arg(long, value_name = "FILE")]
    pub(super) command_config: Option<PathBuf>,
    /// Prints the result as JSON.
    #[arg(long)]
    pub(super) json: bool,
}

/// How long a command waits for the cluster to finish.
#[derive(Debug, Args)]
pub(crate) struct WaitOptions {
    /// Returns as soon as the cluster has accepted the request.
    #[arg(long)]
    pub(super) no_wait: bool,
    /// Stops waiting after this time, with exit code 1. The cluster continues.
    #[arg(long, value_name = "SECONDS", conflicts_with = "no_wait")]
    pub(super) timeout: Option<u32>,
}

/// The arguments of `strandline drain`.
#[derive(Debug, Args)]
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
pub struct UndrainOptions {
    /// The node.id of the broker.
    #[arg(value_parser = clap::value_parser!(i32).range(0..))]
    pub(super) broker: i32,
    #[command(flatten)]
    pub(super) connect: ConnectOptions,
}

/// The arguments of `strandline balance`.
#[derive(Debug, Args)]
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

fn address(text: &str) -> Result<HostPort, &'static str> {
    let address = HostPort::parse(text).filter(|address| !address.host.is_empty());
    address.ok_or("must be HOST:PORT")
}

//! The arguments of `strandline init`. The comments on variants and fields are the text of `--help`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use strandline_config::{setting_text, units};

use crate::init::host::Placement;

const DAY_SECONDS: i64 = 86_400;
const MAX_VALIDITY_DAYS: i64 = 5 * 365;

/// The arguments of `strandline init`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
#[command(after_help = "Examples:
  strandline init prod --bucket s3://my-bucket/strandline --node 10.0.1.5=eu-central-1a,10.0.2.5=eu-central-1b,10.0.3.5=eu-central-1c
  strandline init add-node prod --node 10.0.1.6=eu-central-1a
  strandline init renew prod
  strandline init rotate prod")]
pub struct InitOptions {
    #[command(subcommand)]
    pub(super) action: Option<Action>,
    #[command(flatten)]
    pub(super) create: Option<CreateOptions>,
    #[command(flatten)]
    pub(super) certificates: CertificateOptions,
}

#[derive(Debug, Subcommand)]
pub(super) enum Action {
    /// Writes the folder of a further broker, with the settings and secrets of the newest one.
    ///
    /// The broker does not vote, so no other node changes or restarts.
    #[command(after_help = "Examples:
  strandline init add-node prod --node kafka-4.example.org=eu-central-1a")]
    AddNode(AddNodeOptions),
    /// Replaces the certificates and keys of the nodes. They load the copied files without a restart.
    ///
    /// The command changes no other file. It refuses certificates that running nodes would reject.
    #[command(after_help = "Examples:
  strandline init renew prod
  strandline init renew prod --certificates issued")]
    Renew(RenewOptions),
    /// Gives the administrator a new password. The nodes load the copied files without a restart.
    ///
    /// The command changes admin.properties and your saved profiles only once the new password logs in.
    #[command(after_help = "Examples:
  strandline init rotate prod
  strandline init rotate prod --finish")]
    Rotate(RotateOptions),
}

#[derive(Debug, Args)]
pub(super) struct CreateOptions {
    /// The operator's folder, which must not exist yet.
    pub(super) folder: PathBuf,
    /// A node's DNS name or IP address, and its zone. Repeat it, or use commas.
    #[arg(long = "node", value_name = "HOST=ZONE", required = true, value_delimiter = ',', value_parser = Placement::parse)]
    pub(super) nodes: Vec<Placement>,
    /// URL of the bucket: s3://bucket/prefix, gs://bucket/prefix or az://container/prefix
    #[arg(long, value_name = "URL")]
    pub(super) bucket: String,
    /// A further setting for all nodes, such as strandline.store.s3.endpoint. May be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = further_setting)]
    pub(super) set: Vec<(String, String)>,
    /// The service's environment, with lines such as AWS_ACCESS_KEY_ID=…. Machines with a cloud identity need none.
    #[arg(long, value_name = "FILE")]
    pub(super) environment: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(super) struct AddNodeOptions {
    /// The operator's folder.
    pub(super) folder: PathBuf,
    /// The new node's DNS name or IP address, and its zone.
    #[arg(long, value_name = "HOST=ZONE", value_parser = Placement::parse)]
    pub(super) node: Placement,
    #[command(flatten)]
    pub(super) certificates: CertificateOptions,
}

#[derive(Debug, Args)]
pub(super) struct RenewOptions {
    /// The operator's folder.
    pub(super) folder: PathBuf,
    #[command(flatten)]
    pub(super) certificates: CertificateOptions,
}

#[derive(Debug, Args)]
pub(super) struct RotateOptions {
    /// The operator's folder.
    pub(super) folder: PathBuf,
    /// Chooses no new password. Waits up to 30 seconds until the brokers accept the copied one, and changes the profile.
    #[arg(long = "finish")]
    pub(super) must_finish: bool,
}

#[derive(Debug, Args)]
pub(super) struct CertificateOptions {
    /// Takes your certificates instead of issuing any: ca.pem, and HOST.pem or HOST.crt and HOST.key for each node.
    #[arg(long = "certificates", value_name = "DIRECTORY")]
    pub(super) directory: Option<PathBuf>,
    /// How long the issued certificates last.
    #[arg(long = "valid-for", value_name = "DURATION", default_value = "365d", value_parser = validity_seconds, conflicts_with = "directory")]
    pub(super) validity_seconds: i64,
}

/// The nodes' files keep a value as it is typed. They accept any bare number, so only this check can refuse one.
fn further_setting(text: &str) -> Result<(String, String), String> {
    let (name, value) = setting_text::split(text)?;
    if value.trim().parse::<i64>().is_ok() {
        setting_text::parse_value(&name, value.trim())?;
    }
    Ok((name, value))
}

fn validity_seconds(text: &str) -> Result<i64, String> {
    let seconds = units::duration_ms(text)? / 1000;
    if !(DAY_SECONDS..=MAX_VALIDITY_DAYS * DAY_SECONDS).contains(&seconds) {
        return Err(format!("must be from 1d to {MAX_VALIDITY_DAYS}d"));
    }
    Ok(seconds)
}

//! The command line of the `strandline` program.

#[cfg(test)]
mod manuals;

use std::ffi::OsString;
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Parser, Subcommand};
use strandline_config::{BrokerConfig, ConfigErrors, Loaded, LogLineFormat, Machine, Sources};
use strandline_metadata::OpenError;
use strandline_telemetry::LineFormat;
use strandline_types::BrokerId;

use crate::admin::{self, AdminError, BalanceOptions, DrainOptions, UndrainOptions};
use crate::copy_bucket;
use crate::format;
use crate::inspect::{self, Output, TierOptions, VerifyOptions};
use crate::rebuild::{self, RebuildOptions};
use crate::server;

/// Exit code for an invalid setting or argument.
const EXIT_USAGE: u8 = 2;
/// Exit code for a failure at startup or while running.
const EXIT_FAILURE: u8 = 1;

/// A Kafka-compatible broker that is built around object storage.
#[derive(Debug, Parser)]
#[command(name = "strandline", version, args_conflicts_with_subcommands = true)]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    /// Arguments for `server`, the default command.
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Runs a broker (the default command).
    Server(ServerArgs),
    /// Prints the table of all settings as Markdown.
    Settings,
    /// Copies the bucket of a stopped node to another location, for example from a directory to S3.
    ///
    /// First stop every broker that uses the source, and keep them stopped until the command
    /// succeeds. If the command is interrupted, run it again to resume. The source is not changed.
    /// Both URLs have the format of strandline.store.url, and the strandline.store.* settings
    /// apply to both.
    ///
    /// The exit code is 0 only if the copy is complete. Then set strandline.store.url to the target
    /// and start the broker.
    #[command(name = "copy-bucket")]
    CopyBucket(CopyBucketArgs),
    /// Brings a lost cluster back from its bucket, into the empty directories of this node.
    ///
    /// The command prints the recovery point of each partition and what is missing. It refuses if the
    /// old cluster is still alive. If it is interrupted, run it again. Afterwards, start this node
    /// with the same settings, and then the other nodes with empty directories.
    Rebuild(RebuildArgs),
    /// Checks every manifest and object in a bucket: presence, checksums, gaps, overlaps and orphans.
    ///
    /// The command only reads, and brokers may use the bucket while it runs. It downloads all tiered
    /// data. The exit code is 1 if it finds a problem or cannot finish.
    Verify(VerifyArgs),
    /// Shows which offsets and times of a topic are in the bucket, and their size.
    ///
    /// The command only reads the bucket, and needs no running broker.
    Tier(TierArgs),
    /// Moves all replicas off a broker, and keeps new partitions away from it.
    ///
    /// The cluster does the work, and continues if this command is interrupted. The exit code is 0
    /// once the broker holds no replicas.
    Drain(DrainOptions),
    /// Ends a drain, so that the broker receives partitions again.
    Undrain(UndrainOptions),
    /// Moves replicas and leaders until the brokers have similar shares.
    ///
    /// The cluster does the work, and continues if this command is interrupted. Use --plan to see the
    /// moves first.
    Balance(BalanceOptions),
    /// Stores the first SCRAM users of a new cluster. Run it before the node's first start.
    ///
    /// A node without such users needs no formatting.
    Format(FormatArgs),
    /// Manages the metadata of a stopped node.
    #[command(subcommand)]
    Metadata(MetadataCommand),
}

#[derive(Debug, Subcommand)]
enum MetadataCommand {
    /// Makes this node the only voter after a majority of the voters was permanently lost. Changes
    /// stored only on the lost voters are lost. Run it on the node with the newest metadata, then
    /// start that node first.
    Recover(ServerArgs),
}

#[derive(Args)]
struct FormatArgs {
    /// Adds a user, such as `SCRAM-SHA-512=[name=admin,password=secret]`. May be repeated.
    #[arg(long, short = 'S', value_name = "CREDENTIAL")]
    add_scram: Vec<String>,
    /// Succeeds without a change if the node has already been started.
    #[arg(long)]
    ignore_formatted: bool,
    #[command(flatten)]
    settings: ServerArgs,
}

impl std::fmt::Debug for FormatArgs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("FormatArgs").finish_non_exhaustive()
    }
}

#[derive(Debug, Args)]
struct CopyBucketArgs {
    /// URL of the bucket to copy, such as file:///srv/data/bucket
    from: String,
    /// URL of an empty bucket or prefix, such as s3://bucket/prefix
    to: String,
    #[command(flatten)]
    settings: ServerArgs,
}

#[derive(Debug, Args)]
struct RebuildArgs {
    #[command(flatten)]
    options: RebuildOptions,
    #[command(flatten)]
    settings: ServerArgs,
}

#[derive(Debug, Args)]
struct VerifyArgs {
    /// URL of the bucket, such as s3://bucket/prefix or file:///srv/data/bucket
    bucket: String,
    #[command(flatten)]
    options: VerifyOptions,
    #[command(flatten)]
    settings: ServerArgs,
}

#[derive(Debug, Args)]
struct TierArgs {
    /// URL of the bucket. The default is strandline.store.url.
    #[arg(long, value_name = "URL")]
    bucket: Option<String>,
    #[command(flatten)]
    options: TierOptions,
    #[command(flatten)]
    settings: ServerArgs,
}

#[derive(Debug, Clone, Args)]
struct ServerArgs {
    /// Properties file with settings, named as in Kafka.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Sets one setting, overriding the file and the environment.
    #[arg(long = "set", value_name = "KEY=VALUE")]
    set: Vec<String>,
}

/// Runs the program. The exit code is 2 for an invalid setting and 1 for a failed start.
pub fn run() -> ExitCode {
    let cli = match Cli::try_parse() {
        Ok(cli) => cli,
        Err(e) => {
            // There is nowhere to report a failure to print.
            let _ = e.print();
            return ExitCode::from(if e.use_stderr() { EXIT_USAGE } else { 0 });
        }
    };
    match cli.command.unwrap_or(Command::Server(cli.server)) {
        Command::Server(args) => run_server(&args),
        Command::CopyBucket(args) => copy_bucket(&args),
        Command::Rebuild(RebuildArgs { options, settings }) => {
            with_bucket(settings, Some(options.from.clone()), |config| {
                rebuild::run(config.clone(), &options)
            })
        }
        Command::Verify(args) => with_bucket(args.settings, Some(args.bucket), |config| {
            inspect::verify(config, &args.options)
        }),
        Command::Tier(args) => with_bucket(args.settings, args.bucket, |config| {
            inspect::tier(config, &args.options)
        }),
        Command::Drain(options) => finish_admin(admin::drain(&options)),
        Command::Undrain(options) => finish_admin(admin::undrain(&options)),
        Command::Balance(options) => finish_admin(admin::balance(&options)),
        Command::Format(args) => format_metadata(&args),
        Command::Metadata(MetadataCommand::Recover(args)) => recover_metadata(&args),
        Command::Settings => {
            let text = strandline_config::reference_markdown();
            let done = std::io::stdout().write_all(text.as_bytes());
            done.map_or(ExitCode::from(EXIT_FAILURE), |()| ExitCode::SUCCESS)
        }
    }
}

fn run_server(args: &ServerArgs) -> ExitCode {
    let loaded = match load(args) {
        Ok(loaded) => loaded,
        Err(lines) => return usage_error(&lines),
    };
    let format = match loaded.config.strandline.log_format {
        LogLineFormat::Human => LineFormat::Human,
        LogLineFormat::Json => LineFormat::Json,
    };
    if let Err(e) = strandline_telemetry::init_tracing(format, &loaded.config.strandline.log_level)
    {
        print_error(&e.to_string());
        return ExitCode::from(EXIT_USAGE);
    }
    for warning in &loaded.warnings {
        tracing::warn!("{warning}");
    }
    match server::run(loaded.config) {
        Ok(()) => ExitCode::SUCCESS,
        Err(e) => {
            // With JSON logs, report the cause as a log line unless logging is off.
            if format == LineFormat::Json && tracing::enabled!(tracing::Level::ERROR) {
                tracing::error!("{}", format_error(&e));
            } else {
                print_error(&format_error(&e));
            }
            ExitCode::from(EXIT_FAILURE)
        }
    }
}

fn format_metadata(args: &FormatArgs) -> ExitCode {
    let config = match load(&args.settings) {
        Ok(loaded) => loaded.config,
        Err(lines) => return usage_error(&lines),
    };
    let parsed = args
        .add_scram
        .iter()
        .map(|text| format::parse_credential(text));
    let Some(credentials) = parsed.collect::<Option<Vec<_>>>() else {
        return usage_error(&[format::USAGE.to_owned()]);
    };
    let node_id = BrokerId(config.settings.node_id);
    match strandline_metadata::format(&config.metadata_log_dir, node_id, &credentials) {
        Ok(()) => ExitCode::SUCCESS,
        Err(OpenError::AlreadyFormatted(_)) if args.ignore_formatted => ExitCode::SUCCESS,
        Err(error) => {
            print_error(&format_error(&error));
            ExitCode::from(EXIT_FAILURE)
        }
    }
}

fn recover_metadata(args: &ServerArgs) -> ExitCode {
    let config = match load(args) {
        Ok(loaded) => loaded.config,
        Err(lines) => return usage_error(&lines),
    };
    let node_id = BrokerId(config.settings.node_id);
    let runtime = match tokio::runtime::Builder::new_current_thread().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            print_error(&error.to_string());
            return ExitCode::from(EXIT_FAILURE);
        }
    };
    match runtime.block_on(strandline_metadata::recover(
        &config.metadata_log_dir,
        node_id,
    )) {
        Ok(found) => {
            let text = format!(
                "node {node_id} is the only voter now, with {} topics and the metadata log up to offset {}. Start it first; \
                 the other nodes of controller.quorum.voters then join it.\n",
                found.topics, found.offset
            );
            let _ = std::io::stdout().write_all(text.as_bytes());
            ExitCode::SUCCESS
        }
        Err(error) => {
            print_error(&format_error(&error));
            ExitCode::from(EXIT_FAILURE)
        }
    }
}

fn copy_bucket(args: &CopyBucketArgs) -> ExitCode {
    let with_url = |url: &String| {
        let mut args = args.settings.clone();
        args.set.push(format!("strandline.store.url={url}"));
        load(&args).map(|loaded| loaded.config.store_url)
    };
    let loaded = load(&args.settings)
        .and_then(|loaded| Ok((loaded.config, with_url(&args.from)?, with_url(&args.to)?)));
    let (config, from, to) = match loaded {
        Ok(loaded) => loaded,
        Err(lines) => return usage_error(&lines),
    };
    match copy_bucket::run(&config, &from, &to) {
        Ok(text) => {
            let _ = std::io::stdout().write_all(text.as_bytes());
            ExitCode::SUCCESS
        }
        Err(error) => {
            print_error(&format_error(&error));
            ExitCode::from(EXIT_FAILURE)
        }
    }
}

/// Runs a command that uses a bucket. `url` overrides the bucket in the settings.
fn with_bucket<E: std::error::Error>(
    mut settings: ServerArgs,
    url: Option<String>,
    command: impl FnOnce(&BrokerConfig) -> Result<Output, E>,
) -> ExitCode {
    settings
        .set
        .extend(url.map(|url| format!("strandline.store.url={url}")));
    let config = match load(&settings) {
        Ok(loaded) => loaded.config,
        Err(lines) => return usage_error(&lines),
    };
    finish(command(&config))
}

fn finish_admin(result: Result<Output, AdminError>) -> ExitCode {
    match result {
        Err(AdminError::Settings(lines)) => usage_error(&lines),
        result => finish(result),
    }
}

/// Prints the result of a command and returns its exit code.
fn finish(result: Result<Output, impl std::error::Error>) -> ExitCode {
    match result {
        Ok(output) => {
            let printed = writeln!(std::io::stdout(), "{}", output.text);
            if printed.is_ok() && !output.has_problems {
                return ExitCode::SUCCESS;
            }
        }
        Err(error) => print_error(&format_error(&error)),
    }
    ExitCode::from(EXIT_FAILURE)
}

fn usage_error(lines: &[String]) -> ExitCode {
    for line in lines {
        print_error(line);
    }
    ExitCode::from(EXIT_USAGE)
}

/// Loads the settings from the file, the environment and the flags. On failure, returns one message
/// per error.
fn load(args: &ServerArgs) -> Result<Loaded, Vec<String>> {
    let file = match &args.config {
        None => None,
        Some(path) => {
            let text = std::fs::read_to_string(path)
                .map_err(|e| vec![format!("cannot read {}: {e}", path.display())])?;
            Some((path.display().to_string(), text))
        }
    };
    let environment = environment(std::env::vars_os())?;
    let sources = Sources {
        file,
        environment,
        flags: args.set.clone(),
        read_file: Some(|path| std::fs::read_to_string(path)),
    };
    let machine = Machine {
        memory_bytes: strandline_env::memory_bytes(),
        disk_free_bytes: &strandline_env::disk_free_bytes,
        host_name: strandline_env::host_name(),
        current_dir: std::env::current_dir().unwrap_or_else(|_| PathBuf::from("/")),
    };
    BrokerConfig::load(&sources, &machine)
        .map_err(|errors: ConfigErrors| errors.iter().map(ToString::to_string).collect())
}

/// Formats an error and its causes on one line.
fn format_error(error: &dyn std::error::Error) -> String {
    let mut line = error.to_string();
    let mut cause = error.source();
    while let Some(e) = cause {
        let text = e.to_string();
        if !line.ends_with(&text) {
            line = format!("{line}: {text}");
        }
        cause = e.source();
    }
    line
}

/// Collects the environment variables. Invalid UTF-8 is an error in `STRANDLINE_` variables. Other
/// variables with invalid UTF-8 are skipped.
fn environment(
    variables: impl Iterator<Item = (OsString, OsString)>,
) -> Result<Vec<(String, String)>, Vec<String>> {
    let mut read = Vec::new();
    let mut wrong = Vec::new();
    for (name, value) in variables {
        let shown = name.to_string_lossy().into_owned();
        match (name.into_string(), value.into_string()) {
            (Ok(name), Ok(value)) => read.push((name, value)),
            _ if shown.starts_with("STRANDLINE_") => {
                wrong.push(format!("environment variable {shown}: must be valid UTF-8"));
            }
            _ => {}
        }
    }
    if wrong.is_empty() {
        Ok(read)
    } else {
        Err(wrong)
    }
}

fn print_error(line: &str) {
    // If standard error is closed, there is nowhere to report that.
    let _ = writeln!(std::io::stderr(), "strandline: {line}");
}

#[cfg(test)]
mod tests {
    use std::os::unix::ffi::OsStringExt as _;

    use super::*;

    #[test]
    fn server_is_the_default_command() {
        let set = |words: &[&str]| {
            let cli = Cli::try_parse_from([&["strandline"], words].concat()).unwrap();
            match cli.command.unwrap_or(Command::Server(cli.server)) {
                Command::Server(args) => args.set,
                _ => Vec::new(),
            }
        };
        assert_eq!(set(&["server", "--set", "a=b"]), ["a=b"]);
        assert_eq!(set(&["--set", "a=b", "--set", "c=d"]), ["a=b", "c=d"]);
        assert!(set(&[]).is_empty());
        assert!(Cli::try_parse_from(["strandline", "--set", "a=b", "settings"]).is_err());
    }

    #[test]
    fn non_utf8_setting_in_the_environment_is_rejected() {
        let not_utf8 = || OsString::from_vec(vec![b'a', 0xff]);
        let good = ("STRANDLINE_DATA_DIR".into(), "/d".into());
        let foreign = ("PS1".into(), not_utf8());
        let read = environment([good, foreign].into_iter());
        let expected = vec![("STRANDLINE_DATA_DIR".to_owned(), "/d".to_owned())];
        assert_eq!(read, Ok(expected));
        let wrong = ("STRANDLINE_DATA_DIR".into(), not_utf8());
        let errors = environment([wrong].into_iter()).unwrap_err();
        assert_eq!(
            errors,
            ["environment variable STRANDLINE_DATA_DIR: must be valid UTF-8"]
        );
    }
}

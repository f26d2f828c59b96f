//! The command line of the `strandline` program. `strandline-commands` has every command except
//! `server`, `replay` and those that describe the command line itself.

mod help;
mod manuals;
mod option_order;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand};
use clap_complete::Shell;
use strandline_commands::exit::{EXIT_FAILURE, EXIT_USAGE, format_error, print_error, usage_error};
use strandline_commands::settings::{
    NodeSettings, ServerArgs, load, load_for_bucket, older_cluster_refusal,
};
use strandline_config::{Loaded, LogLineFormat};
use strandline_replay::{FIXED_SETTINGS, ReplayOptions};
use strandline_telemetry::LineFormat;

use crate::server;
use crate::server::error::ServerError;

/// A Kafka-compatible broker that is built around object storage.
#[derive(Debug, Parser)]
#[command(name = "strandline", version, args_conflicts_with_subcommands = true)]
#[command(after_help = "Examples:
  strandline server --set strandline.store.url=s3://bucket/prefix
  strandline topic create orders -b localhost:9092
  echo hello | strandline produce orders
  strandline consume orders --group billing --follow")]
struct Cli {
    #[command(subcommand)]
    command: Option<Command>,
    /// Arguments for `server`, the default command.
    #[command(flatten)]
    server: ServerArgs,
}

#[derive(Debug, Subcommand)]
#[allow(clippy::large_enum_variant, reason = "the program has one value")]
enum Command {
    /// Runs a broker (the default command).
    Server(ServerCommand),
    /// Runs a read-only broker that serves a cluster's topics from its bucket.
    ///
    /// It needs only read access to the bucket, and never contacts the cluster. It keeps group offsets
    /// of its own in its data directory, and enforces the cluster's ACLs.
    Replay(ReplayCommand),
    /// Prints the script with which a shell completes commands and options.
    ///
    /// The Debian package installs those for bash, fish and zsh.
    #[command(after_help = "Examples:
  strandline completion bash > ~/.local/share/bash-completion/completions/strandline
  strandline completion fish > ~/.config/fish/completions/strandline.fish
  strandline completion zsh > /usr/local/share/zsh/site-functions/_strandline")]
    Completion {
        /// The shell that reads the script.
        shell: Shell,
    },
    /// Writes a man page for each command.
    ///
    /// The Debian package installs them.
    #[command(after_help = "Examples:
  strandline man-pages /usr/local/share/man/man1")]
    ManPages {
        /// A directory that exists. Its pages of the same names are replaced.
        directory: PathBuf,
    },
    #[command(flatten)]
    Operator(strandline_commands::Command),
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline server
  strandline server --config /etc/strandline/server.properties
  strandline server --set strandline.store.url=s3://bucket/prefix")]
struct ServerCommand {
    /// The same as --config. 'strandline FILE' works too.
    #[arg(conflicts_with = "config")]
    file: Option<PathBuf>,
    #[command(flatten)]
    settings: ServerArgs,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline replay --from s3://bucket/prefix
  strandline replay --from s3://bucket/prefix --acls rules.txt --config replay.properties")]
struct ReplayCommand {
    /// URL of the bucket, such as s3://bucket/prefix or file:///srv/bucket
    #[arg(long, value_name = "URL")]
    from: String,
    /// The cluster to replay, if the bucket holds several.
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    cluster: Option<String>,
    /// Access rules that replace the cluster's ACLs, with lines such as 'allow read topic orders User:alice'.
    #[arg(long, value_name = "FILE")]
    acls: Option<PathBuf>,
    /// Allows listeners without logins on other addresses than loopback. ACLs still apply.
    #[arg(long)]
    allow_anonymous: bool,
    #[command(flatten)]
    settings: ServerArgs,
}

/// Runs the program. The exit code is 2 for an invalid setting and 1 for a failed start.
pub fn run() -> ExitCode {
    let command = match parse(std::env::args_os().collect()) {
        Ok(command) => command,
        Err(e) => {
            // There is nowhere to report a failure to print.
            let _ = e.print();
            return ExitCode::from(if e.use_stderr() { EXIT_USAGE } else { 0 });
        }
    };
    match command {
        Command::Server(ServerCommand { file, mut settings }) => {
            settings.config = settings.config.or(file);
            strandline_commands::warn_of_root(&settings);
            run_node(load(&settings), serve)
        }
        Command::Replay(mut command) => {
            command
                .settings
                .set
                .extend(FIXED_SETTINGS.map(str::to_owned));
            let settings = load_for_bucket(&command.settings, &command.from);
            run_node(settings, |settings| replay(settings.loaded, command))
        }
        Command::Completion { shell } => manuals::print_completion(definition(), shell),
        Command::ManPages { directory } => manuals::write_man_pages(definition(), &directory),
        Command::Operator(command) => strandline_commands::run(command),
    }
}

/// Returns all commands with their help pages.
fn definition() -> clap::Command {
    help::arrange(Cli::command())
}

/// Reads the arguments. `strandline FILE` is short for `strandline server FILE`.
fn parse(words: Vec<OsString>) -> Result<Command, clap::Error> {
    // Any other word stays a command, so that a misspelt one gets a suggestion.
    let is_file = |word: &str| {
        !word.starts_with('-')
            && word != "help"
            && !Command::has_subcommand(word)
            && (word.contains(['.', '/']) || Path::new(word).is_file())
    };
    match words.get(1) {
        Some(word) if is_file(&word.to_string_lossy()) => parse_with_file(words),
        _ => parse_command(words),
    }
}

/// A settings file may be named like an alias, such as `config`. The other words then decide.
fn parse_with_file(words: Vec<OsString>) -> Result<Command, clap::Error> {
    let is_alias = definition().find_subcommand(&words[1]).is_some();
    let mut as_server = words.clone();
    as_server.insert(1, "server".into());
    match parse_command(as_server) {
        Err(_) if is_alias => parse_command(words),
        result => result,
    }
}

fn parse_command(words: Vec<OsString>) -> Result<Command, clap::Error> {
    let mut definition = definition();
    let matches = definition
        .try_get_matches_from_mut(&words)
        .map_err(|error| option_order::explain(error, &definition, &words))?;
    let cli = Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut definition))?;
    let file = None;
    let settings = cli.server;
    Ok(cli
        .command
        .unwrap_or(Command::Server(ServerCommand { file, settings })))
}

fn run_node(
    settings: Result<NodeSettings, Vec<String>>,
    serve: impl FnOnce(NodeSettings) -> Result<ExitCode, ServerError>,
) -> ExitCode {
    let settings = match settings {
        Ok(settings) => settings,
        Err(lines) => return usage_error(&lines),
    };
    let loaded = &settings.loaded;
    let format = match loaded.config.strandline.log_format {
        LogLineFormat::Human => LineFormat::Human,
        LogLineFormat::Json => LineFormat::Json,
    };
    if let Err(e) = strandline_telemetry::init_tracing(format, &loaded.config.strandline.log_level)
    {
        print_error(&e.to_string());
        return ExitCode::from(EXIT_USAGE);
    }
    match serve(settings) {
        Ok(code) => code,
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

fn serve(settings: NodeSettings) -> Result<ExitCode, ServerError> {
    let Loaded { config, warnings } = settings.loaded;
    let refusal = older_cluster_refusal(&config);
    let older_config = settings.older_config.as_ref();
    if older_config.is_some_and(server::is_in_older_cluster) {
        return Ok(usage_error(&refusal));
    }
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    match server::run(config) {
        Err(ServerError::OlderCluster) => Ok(usage_error(&refusal)),
        result => result.map(|()| ExitCode::SUCCESS),
    }
}

fn replay(loaded: Loaded, command: ReplayCommand) -> Result<ExitCode, ServerError> {
    let Loaded { config, warnings } = loaded;
    let rules = command.acls.as_deref();
    let options = match ReplayOptions::new(&config, command.cluster, rules, command.allow_anonymous)
    {
        Ok(options) => options,
        Err(error) => return Ok(usage_error(&[error.to_string()])),
    };
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    server::run_replay(config, options).map(|()| ExitCode::SUCCESS)
}

#[cfg(test)]
mod tests;

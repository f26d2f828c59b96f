//! The command line of the `strandline` program. `strandline-commands` has every command except
//! `server`.

#[cfg(test)]
mod manuals;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use strandline_commands::exit::{EXIT_FAILURE, EXIT_USAGE, format_error, print_error, usage_error};
use strandline_commands::settings::{ServerArgs, load};
use strandline_config::LogLineFormat;
use strandline_telemetry::LineFormat;

use crate::server;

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
    #[command(flatten)]
    Operator(strandline_commands::Command),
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
        Command::Operator(command) => strandline_commands::run(command),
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

#[cfg(test)]
mod tests {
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
}

//! Loads the settings that a command needs, runs the command, and prints its result.

use std::io::Write;
use std::process::ExitCode;

use strandline_config::BrokerConfig;
use strandline_metadata::OpenError;
use strandline_types::BrokerId;

use crate::admin::{self, AdminError};
use crate::arguments::{Command, CopyBucketArgs, FormatArgs, MetadataCommand, RebuildArgs};
use crate::exit::{EXIT_FAILURE, Output, fail, finish, print_error, usage_error};
use crate::progress::count;
use crate::settings::{ServerArgs, load, load_for_bucket, load_with_bucket, older_cluster_refusal};
use crate::{copies, copy_bucket, doctor, format, init, inspect, rebuild, recover, service};

/// Runs a command. The exit code is 2 for an invalid setting and 1 for a failure.
pub fn run(mut command: Command) -> ExitCode {
    if let Err(error) = service::adopt(&mut command) {
        return fail(&error);
    }
    dispatch(command).unwrap_or_else(|lines| usage_error(&lines))
}

/// Fails with one line for each error in the settings or arguments.
fn dispatch(command: Command) -> Result<ExitCode, Vec<String>> {
    Ok(match command {
        Command::Init(options) => init::run(&options),
        Command::Doctor(args) => doctor::run(&args.settings, args.json),
        Command::CopyBucket(args) => copy_bucket(&args)?,
        Command::Rebuild(args) => rebuild(&args)?,
        Command::Copies(command) => {
            let location = command.location();
            let config = load_with_bucket(&location.settings, location.bucket.as_deref())?;
            finish(copies::run(&config, &command))
        }
        Command::Verify(args) => {
            let config = load_with_bucket(&args.settings, Some(args.bucket.as_str()))?;
            finish(inspect::verify(&config, &args))
        }
        Command::Tier(args) => {
            let config = load_with_bucket(&args.settings, args.bucket.as_deref())?;
            finish(inspect::tier(&config, &args))
        }
        Command::Topics(options) => finish_admin(admin::topics(&options)),
        Command::Groups(options) => finish_admin(admin::groups(&options)),
        Command::Configs(options) => finish_admin(admin::configs(&options)),
        Command::Acls(options) => finish_admin(admin::acls(&options)),
        Command::Users(options) => finish_admin(admin::users(&options)),
        Command::Cluster(options) => finish_admin(admin::cluster(&options)),
        Command::Top(options) => finish_admin(admin::top(&options)),
        Command::Clients(options) => finish_admin(admin::clients(&options)),
        Command::Cost(options) => finish_admin(admin::cost(&options)),
        Command::Profile(options) => finish_admin(admin::profile(&options)),
        Command::Quotas(options) => finish_admin(admin::quotas(&options)),
        Command::Partitions(options) => finish_admin(admin::partitions(&options)),
        Command::Transactions(options) => finish_admin(admin::transactions(&options)),
        Command::Features(options) => finish_admin(admin::features(&options)),
        Command::Quorum(options) => finish_admin(admin::quorum(&options)),
        Command::Unregister(options) => finish_admin(admin::unregister(&options)),
        Command::DumpLog(options) => finish_admin(admin::dump_log(&options)),
        Command::Produce(options) => finish_admin(admin::produce(&options)),
        Command::Consume(options) => finish_admin(admin::consume(&options)),
        Command::Import(options) => finish_admin(admin::import(&options)),
        Command::Apply(options) => finish_admin(admin::apply(&options)),
        Command::Dump(options) => finish_admin(admin::dump(&options)),
        Command::Drain(options) => finish_admin(admin::drain(&options)),
        Command::Undrain(options) => finish_admin(admin::undrain(&options)),
        Command::Balance(options) => finish_admin(admin::balance(&options)),
        Command::Undelete(options) => finish_admin(admin::undelete(&options)),
        Command::Restore(options) => finish_admin(admin::restore(&options)),
        Command::Cut(options) => finish_admin(admin::cut(&options)),
        Command::Format(args) => {
            with_directories(&args.settings, |config| format_metadata(config, &args))?
        }
        Command::Metadata(MetadataCommand::Recover(args)) => {
            with_directories(&args, |config| finish(recover::run(config)))?
        }
        Command::Settings => {
            let text = strandline_config::reference_markdown();
            let done = std::io::stdout().write_all(text.as_bytes());
            done.map_or(ExitCode::from(EXIT_FAILURE), |()| ExitCode::SUCCESS)
        }
    })
}

fn rebuild(args: &RebuildArgs) -> Result<ExitCode, Vec<String>> {
    let settings = load_for_bucket(&args.settings, &args.options.from)?;
    let config = settings.loaded.config;
    if let Err(error) = strandline_hosting::check_directories(&config) {
        return Ok(fail(&error));
    }
    let refusal = older_cluster_refusal(&config);
    match rebuild::run(config, &args.options) {
        Err(rebuild::RebuildError::OlderCluster) => Err(refusal),
        result => Ok(finish(result)),
    }
}

/// Runs a command that writes to the node's directories.
fn with_directories(
    settings: &ServerArgs,
    command: impl FnOnce(&BrokerConfig) -> ExitCode,
) -> Result<ExitCode, Vec<String>> {
    let config = &load(settings)?.loaded.config;
    Ok(match strandline_hosting::check_directories(config) {
        Ok(()) => command(config),
        Err(error) => fail(&error),
    })
}

fn format_metadata(config: &BrokerConfig, args: &FormatArgs) -> ExitCode {
    let parsed = args
        .add_scram
        .iter()
        .map(|text| format::parse_credential(text));
    let Some(credentials) = parsed.collect::<Option<Vec<_>>>() else {
        return usage_error(&[format::USAGE.to_owned()]);
    };
    let node_id = BrokerId(config.settings.node_id);
    match strandline_metadata::format(&config.metadata_log_dir, node_id, &credentials) {
        Ok(()) => {
            let users = count(credentials.len() as u64, "credential");
            let dir = config.metadata_log_dir.display();
            print_error(&format!("stored {users} in {dir}"));
            ExitCode::SUCCESS
        }
        Err(OpenError::AlreadyFormatted(_)) if args.ignore_formatted => ExitCode::SUCCESS,
        Err(error) => fail(&error),
    }
}

fn copy_bucket(args: &CopyBucketArgs) -> Result<ExitCode, Vec<String>> {
    let config = load_with_bucket(&args.settings, None)?;
    let from = load_with_bucket(&args.settings, Some(args.from.as_str()))?.store_url;
    let to = load_with_bucket(&args.settings, Some(args.to.as_str()))?.store_url;
    Ok(match copy_bucket::run(&config, &from, &to) {
        Ok(text) => {
            let _ = std::io::stdout().write_all(text.as_bytes());
            ExitCode::SUCCESS
        }
        Err(error) => fail(&error),
    })
}

fn finish_admin(result: Result<Output, AdminError>) -> ExitCode {
    match result {
        Err(AdminError::Settings(lines)) => usage_error(&lines),
        // `consume` has printed its records, and an empty line would look like another one.
        Ok(output) if output.text.is_empty() => {
            ExitCode::from(if output.has_problems { EXIT_FAILURE } else { 0 })
        }
        result => finish(result),
    }
}

//! `strandline init`: writes the files of a secure cluster, adds nodes, renews certificates, and
//! changes the administrator's password.
//!
//! The operator's folder is the only state, and contains the folder of each node. Later commands
//! read the nodes' settings files, so they follow the operator's edits. Only `rotate` contacts the
//! nodes, and no command the bucket.

mod add_node;
mod arguments;
mod certificates;
mod create;
mod error;
mod files;
mod folder;
mod host;
mod renew;
mod report;
mod rotate;
mod store;
#[cfg(test)]
mod tests;
mod topology;

use std::process::ExitCode;

use strandline_env::Clock;

use crate::admin::login_test::test_login;
use crate::exit::{Output, fail, finish, print_error, usage_error};
use crate::init::arguments::Action;
use crate::init::error::InitError;
use crate::init::report::Report;

pub(crate) use arguments::InitOptions;

/// The exit code is 2 for an invalid argument or input file, and 1 for a failure.
pub(crate) fn run(options: &InitOptions) -> ExitCode {
    let report = match execute(options, Clock::system().now_ms() / 1000) {
        Ok(report) => report,
        Err(InitError::Invalid(lines)) => return usage_error(&lines),
        Err(error) => return fail(&error),
    };
    let code = finish(Ok::<_, InitError>(Output {
        text: report.text,
        has_problems: false,
    }));
    let lookups = report.new_hosts.iter().filter_map(host::lookup_warning);
    for warning in report.warnings.into_iter().chain(lookups) {
        print_error(&format!("warning: {warning}"));
    }
    code
}

fn execute(options: &InitOptions, now_seconds: i64) -> Result<Report, InitError> {
    match (&options.action, &options.create) {
        (Some(Action::AddNode(options)), _) => add_node::run(options, now_seconds),
        (Some(Action::Renew(options)), _) => renew::run(options, now_seconds),
        (Some(Action::Rotate(options)), _) => rotate::run(options, test_login),
        (None, Some(create)) => create::run(create, &options.certificates, now_seconds),
        (None, None) => Err(InitError::invalid("give a folder, --node and --bucket")),
    }
}

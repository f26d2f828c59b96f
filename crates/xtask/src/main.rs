//! Development commands: `cargo xtask <command>`.
#![allow(
    clippy::disallowed_methods,
    reason = "the commands of the project may use the real time"
)]

mod audit;
mod background;
mod bench;
mod budgets;
mod checks;
mod cluster;
mod fuzz;
mod run;
mod tests;
mod tidy;

use std::process::{Command, ExitCode};

use background::Background;
use run::{Failure, Profile};

const USAGE: &str = "\
usage: cargo xtask <command>

  test [--quick] [--only NAME]   installs the test dependencies and runs all tests
  cluster [--fresh]              runs three brokers and an S3 server on this machine until Ctrl-C
  ci                             runs all CI steps: formatting, lints, tidy, tests, fuzzers, audit, budgets
  checks                         checks formatting, then runs tidy and clippy
  audit                          checks the licenses, sources and known vulnerabilities of the dependencies
  tidy                           checks the project's style rules; see docs/STYLE.md
  files                          writes docs/FILES.md, the list of all source files
  fuzz [SECONDS]                 runs every fuzz target for SECONDS (default: 60)
  bench [scenario] [options]     measures a release build; see docs/benchmarks/README.md
  budgets [--update]             checks the instruction counts of hot functions against their budgets
";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (command, rest) = match arguments.split_first() {
        Some((command, rest)) => (command.as_str(), rest),
        None => ("", [].as_slice()),
    };
    let result = match command {
        "test" => tests::run(rest),
        "cluster" => cluster::run(rest),
        "ci" => ci(),
        "checks" => checks::run(),
        "audit" => audit::run(),
        "tidy" => tidy::run(),
        "files" => tidy::write_index(),
        "fuzz" => fuzz::run(rest.first().and_then(|s| s.parse().ok()).unwrap_or(60)),
        "bench" => bench::run(Profile::Release, rest),
        "budgets" => budgets::run(Profile::Release, rest),
        _ => {
            run::say(USAGE);
            return ExitCode::from(2);
        }
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(Failure(why)) => {
            run::say(&format!("xtask: {why}\n"));
            ExitCode::FAILURE
        }
    }
}

/// Runs the CI steps for `.ci/run`, starting with the fast checks. Downloads and the optimised build
/// run in the background, because they often cannot use a second core.
fn ci() -> Result<(), Failure> {
    checks::quick()?;
    let tools = Background::start(
        "download of tools",
        Command::new("bash").arg("tests/install.sh"),
    )?;
    let build = Background::start("background build", &mut Profile::Ci.build_command())?;
    // The test and fuzzer builds also run clippy.
    tests::run_crate_tests(tests::Lints::Yes)?;
    run::step("fuzzers", || fuzz::run(60))?;
    tools.finish()?;
    run::step("audit of the dependencies", audit::offline)?;
    build.finish()?;
    run::step("instruction budgets", || budgets::run(Profile::Ci, &[]))?;
    tests::run_system_tests(Profile::Ci, &[])?;
    run::step("benchmark smoke", || {
        bench::run(Profile::Ci, &["--smoke".to_owned()])
    })
}

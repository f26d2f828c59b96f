//! Development commands: `cargo xtask <command>`.
#![allow(
    clippy::disallowed_methods,
    reason = "the commands of the project may use the real time"
)]

mod audit;
mod bench;
mod budgets;
mod checks;
mod cluster;
mod fuzz;
mod life;
mod profile;
mod run;
mod simulate;
mod tests;
mod tidy;

use std::process::ExitCode;

use profile::Profile;
use run::Failure;

const USAGE: &str = "\
usage: cargo xtask <command>

  test                           runs the crates' tests and the main job; needs only Rust and a C compiler
  test --system [--long] [ARGS]  also installs real clients and stores, and runs pytest with ARGS; needs root
  system [--long] [ARGS]         runs only those system tests
  life [options]                 runs random histories of a cluster; needs root; see tests/life.md
  simulate [options]             runs histories of three nodes on one thread; see tests/simulation.md
  cluster [--fresh]              runs three brokers and an S3 server on this machine until Ctrl-C
  ci                             runs what CI adds to `test`: checks, audit, budgets, system tests
  checks                         checks formatting, then runs tidy, ruff, mypy, eslint, tsc and clippy
  audit                          checks the licenses, sources and known vulnerabilities of the dependencies
  tidy                           checks the project's style rules; see CONTRIBUTING.md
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
        "system" => tests::run_system_tests(Profile::Release, rest),
        "life" => life::run(rest),
        "simulate" => simulate::run(rest),
        "cluster" => cluster::run(rest),
        "ci" => ci(),
        "checks" => checks::run(),
        "audit" => audit::run(),
        "tidy" => tidy::run(),
        "fuzz" => fuzz::run(rest.first().and_then(|s| s.parse().ok()).unwrap_or(60)),
        "bench" => bench::run(rest),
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

/// Runs the steps of `.ci/run` that follow `cargo xtask test`, starting with the fast checks.
fn ci() -> Result<(), Failure> {
    checks::quick()?;
    run::install_tools(&[])?;
    checks::python()?;
    checks::console()?;
    run::step("audit of the dependencies", audit::offline)?;
    checks::release()?;
    run::step("instruction budgets", || budgets::run(Profile::Tests, &[]))?;
    tests::run_system_tests(Profile::Tests, &[])?;
    let smoke = ["--smoke", "produce-1p", "cold-replay-file"].map(str::to_owned);
    run::step("benchmark smoke", || bench::measure(Profile::Tests, &smoke))
}

//! The project's own commands: `cargo xtask <command>`.
#![allow(
    clippy::disallowed_methods,
    reason = "the commands of the project may use the real time"
)]

mod bench;
mod beside;
mod budgets;
mod checks;
mod cluster;
mod fuzz;
mod run;
mod tests;
mod tidy;

use std::process::ExitCode;

use beside::Beside;
use run::Failure;

const USAGE: &str = "\
usage: cargo xtask <command>

  test [--quick] [--only NAME]   installs what the tests need, and runs all of them
  cluster [--fresh]              runs three brokers and an S3 server on this machine until Ctrl-C
  ci                             what CI runs: formatting, lints, the checks of the house, tests, fuzzers, budgets
  checks                         formatting, the checks of the house, lints
  tidy                           the checks of the house alone
  files                          writes docs/FILES.md, the list of all source files
  fuzz [SECONDS]                 runs every fuzz target for so long (60)
  bench [scenario] [options]     measures a release build; see docs/benchmarks/README.md
  budgets [--update]             counts the instructions of hot functions against their budgets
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
        "tidy" => tidy::run(),
        "files" => tidy::write_index(),
        "fuzz" => fuzz::run(rest.first().and_then(|s| s.parse().ok()).unwrap_or(60)),
        "bench" => bench::run(rest),
        "budgets" => budgets::run(rest),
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

/// What `.ci/run` calls. The cheap checks come first. Downloads and the release build take what the other parts leave of the machine.
fn ci() -> Result<(), Failure> {
    checks::quick()?;
    let tools = Beside::start("download of tools", &["bash", "tests/install.sh"])?;
    let release = [&["cargo"][..], &run::RELEASE].concat();
    let release = Beside::start("release build beside the tests", &release)?;
    // The builds of the tests and of the fuzzers say what clippy would.
    tests::of_crates(tests::Lints::Yes)?;
    run::step("fuzzers", || fuzz::run(60))?;
    tools.finish()?;
    release.finish()?;
    tests::of_whole_system(&[])?;
    run::step("instruction budgets", || budgets::run(&[]))?;
    run::step("benchmark smoke", || bench::run(&["--smoke".to_owned()]))
}

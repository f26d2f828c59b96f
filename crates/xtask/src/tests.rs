//! Runs the crates' tests, and the system tests with real clients and stores.

use crate::profile::Profile;
use crate::run::{Failure, install_tools, program, python_tool, step};
use crate::{bench, fuzz};

/// Runs the crates' tests. With `--system`, the system tests follow, and get the other arguments.
pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    let Some(for_system) = system_arguments(arguments)? else {
        return run_crate_tests();
    };
    install_tools(&["--plan"])?;
    run_crate_tests()?;
    run_system_tests(Profile::Release, &for_system)
}

/// Returns `None` if no system tests are wanted.
fn system_arguments(arguments: &[String]) -> Result<Option<Vec<String>>, Failure> {
    let mut is_wanted = false;
    let mut passed = Vec::new();
    let mut names = Vec::new();
    let mut rest = arguments.iter();
    while let Some(argument) = rest.next() {
        match argument.as_str() {
            "--system" | "--quick" => is_wanted = true,
            "--only" => match rest.next() {
                Some(name) => names.push(name.as_str()),
                None => return Err(Failure("--only needs the name of a suite".to_owned())),
            },
            _ => passed.push(argument.clone()),
        }
    }
    if !names.is_empty() {
        is_wanted = true;
        passed.extend(["-k".to_owned(), names.join(" or ")]);
    }
    match passed.first() {
        Some(first) if !is_wanted => Err(Failure(format!(
            "`{first}` needs --system. To run some of the crates' tests, use `cargo test`"
        ))),
        _ => Ok(is_wanted.then_some(passed)),
    }
}

/// Needs only Rust and a C compiler. `broker/tests/main_job` runs three broker processes.
fn run_crate_tests() -> Result<(), Failure> {
    step("tests of the crates", || {
        let mut tests = Profile::Tests.cargo("test");
        tests.arg("--no-fail-fast");
        // Tests run commands in their own process, and those reject variables that name no setting.
        tests.env_remove("STRANDLINE_TOOLS");
        program(tests.env("PROPTEST_RNG_SEED", proptest_seed()))
    })
}

/// Runs pytest with `arguments`. `--long` alone also runs the fuzzers and every benchmark scenario.
pub(crate) fn run_system_tests(profile: Profile, arguments: &[String]) -> Result<(), Failure> {
    profile.build_with_tools()?;
    let mut pytest = python_tool("pytest");
    pytest.env("STRANDLINE_BIN", profile.binary("strandline"));
    step("system tests", || program(pytest.args(arguments)))?;
    if arguments == ["--long"] {
        step("fuzzers", || fuzz::run(60))?;
        step("benchmark smoke", || bench::run(&["--smoke".to_owned()]))?;
    }
    Ok(())
}

/// Returns the seed for property tests. It is fixed by default, so runs are reproducible and a
/// failure points to the change under test. Plain `cargo test` picks a new seed each time.
fn proptest_seed() -> String {
    std::env::var("PROPTEST_RNG_SEED").unwrap_or_else(|_| "0".to_owned())
}

#[cfg(test)]
mod arguments {
    fn parsed(line: &str) -> Result<Option<String>, String> {
        let words: Vec<_> = line.split_whitespace().map(str::to_owned).collect();
        let found = super::system_arguments(&words).map_err(|failure| failure.0)?;
        Ok(found.map(|words| words.join("|")))
    }

    #[test]
    fn system_tests_run_only_on_request() {
        assert_eq!(parsed(""), Ok(None));
        assert_eq!(parsed("--long --system"), Ok(Some("--long".into())));
        assert_eq!(parsed("--quick"), Ok(Some(String::new())));
        assert_eq!(parsed("--only a --only b"), Ok(Some("-k|a or b".into())));
        assert!(parsed("--long").is_err());
        assert!(parsed("--only").is_err());
    }
}

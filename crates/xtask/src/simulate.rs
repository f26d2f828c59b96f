//! Runs histories of three real nodes in the deterministic simulation. See `tests/simulation.md`.

use crate::run::{Failure, cargo_command, program};

const USAGE: &str =
    "usage: cargo xtask simulate [--seed FIRST] [--count N] [--trace LEVEL] [--twice]";

pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    let mut command = cargo_command(&["test", "--locked", "--profile", "simulation"]);
    command.envs([("STRANDLINE_SEED", "0"), ("STRANDLINE_SEEDS", "1")]);
    let mut test = "histories_keep_all_promises";
    let mut arguments = arguments.iter();
    while let Some(option) = arguments.next() {
        let variable = match option.as_str() {
            "--seed" => "STRANDLINE_SEED",
            "--count" => "STRANDLINE_SEEDS",
            "--trace" => "STRANDLINE_TRACE",
            "--twice" => {
                test = "a_seed_gives_the_same_trace_twice";
                continue;
            }
            _ => return Err(Failure(USAGE.to_owned())),
        };
        let value = arguments.next().ok_or_else(|| Failure(USAGE.to_owned()))?;
        command.env(variable, value);
    }
    command.args(["--package", "strandline-broker", "--test", "simulation"]);
    program(command.args(["--", "--exact", test, "--no-capture"]))
}

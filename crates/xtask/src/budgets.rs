//! Checks the instruction counts of hot functions against budgets, which should only decrease.
//!
//! Callgrind's counts do not depend on the machine's load. They depend on the compiler. They also
//! depend slightly on the CPU model, which determines the `memcpy` that the C library uses. After
//! changing the compiler or the CPU, run `--update` and explain why in the commit message.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::profile::Profile;
use crate::run::{Failure, install_tools, root, say, target_dir};

/// A count within this percentage of its budget is considered unchanged.
const TOLERANCE_PERCENT: f64 = 3.0;
/// `memcmp` takes a longer path near the end of a page, so a small count depends on the addresses.
const TOLERANCE_INSTRUCTIONS: f64 = 8.0;
/// Path of the budget file, relative to the workspace root.
const FILE: &str = "crates/bench/budgets.txt";
const HEAD: &str = "\
# Instructions of one call, by case of crates/bench/src/bin/bench-instructions.
# Checked and written by `cargo xtask budgets [--update]`; see docs/benchmarks/profiling.md.
";

/// A case and its instructions per call.
type Count = (String, f64);

/// Counts the instructions of every case. With `--update`, saves the counts as the new budgets.
/// Otherwise fails if a case is over budget, and reports cases that are under budget.
pub(crate) fn run(profile: Profile, arguments: &[String]) -> Result<(), Failure> {
    let update = match arguments {
        [] => false,
        [only] if only == "--update" => true,
        _ => return Err(Failure("usage: cargo xtask budgets [--update]".to_owned())),
    };
    install()?;
    profile.build()?;
    let counts = count_all(&profile.binary("bench-instructions"))?;
    let file = root().join(FILE);
    if update {
        let lines = counts
            .iter()
            .map(|(name, count)| format!("{name:<32} {count:>10.0}\n"));
        let text = HEAD.to_owned() + &lines.collect::<String>();
        return std::fs::write(&file, text).map_err(|e| Failure(format!("write {FILE}: {e}")));
    }
    let text = std::fs::read_to_string(&file).map_err(|e| Failure(format!("read {FILE}: {e}")))?;
    compare(&counts, &pairs(&text)?)
}

/// Runs `tests/install.sh` if Valgrind is missing.
fn install() -> Result<(), Failure> {
    let version = Command::new("valgrind").arg("--version").output();
    if version.is_ok_and(|output| output.status.success()) {
        return Ok(());
    }
    install_tools(&[])
}

fn count_all(binary: &Path) -> Result<Vec<Count>, Failure> {
    let names = Command::new(binary).output();
    let names = names.map_err(|e| Failure(format!("{}: {e}", binary.display())))?;
    // Without arguments, the binary prints each case's name and number of calls.
    pairs(&String::from_utf8_lossy(&names.stdout))?
        .into_iter()
        .map(|(name, calls)| Ok((name.clone(), count(binary, &name)? / calls)))
        .collect()
}

/// Returns the total instruction count over all calls of a case.
fn count(binary: &Path, name: &str) -> Result<f64, Failure> {
    let out: PathBuf = target_dir().join(format!("callgrind.{name}"));
    let output = Command::new("valgrind")
        .args(["--tool=callgrind", "--toggle-collect=*count_only_this*"])
        .arg(format!("--callgrind-out-file={}", out.display()))
        .arg(binary)
        .arg(name)
        .output()
        .map_err(|e| Failure(format!("valgrind: {e}")))?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        return Err(Failure(format!("{name} under valgrind: {stderr}")));
    }
    let text =
        std::fs::read_to_string(&out).map_err(|e| Failure(format!("{}: {e}", out.display())))?;
    let total = text.lines().find_map(|line| line.strip_prefix("totals:"));
    match total.and_then(|total| total.trim().parse().ok()) {
        Some(total) if total > 0.0 => Ok(total),
        _ => Err(Failure(format!("{name}: callgrind counted nothing"))),
    }
}

/// Parses lines that contain a name and a number. Skips lines that start with `#`.
fn pairs(text: &str) -> Result<Vec<Count>, Failure> {
    let lines = text
        .lines()
        .filter(|l| !l.is_empty() && !l.starts_with('#'));
    lines
        .map(|line| {
            let (name, number) = line.split_once(' ').unwrap_or((line, ""));
            let number = number.trim().parse();
            let number =
                number.map_err(|_| Failure(format!("`{line}`: expected a name and a number")))?;
            Ok((name.to_owned(), number))
        })
        .collect()
}

/// Prints each count with its budget. Fails if a case is over budget, a case has no budget, or a
/// budget has no case.
fn compare(counts: &[Count], budgets: &[Count]) -> Result<(), Failure> {
    let budget_of = |name: &str| budgets.iter().find(|(n, _)| n == name).map(|(_, b)| *b);
    let mut wrong = 0;
    for (name, count) in counts {
        let (verdict, is_wrong) = verdict(*count, budget_of(name));
        wrong += usize::from(is_wrong);
        let budget = budget_of(name).map_or("-".to_owned(), |b| format!("{b:.0}"));
        say(&format!(
            "{name:<32} {count:>10.0} of {budget:>8}  {verdict}\n"
        ));
    }
    for (name, _) in budgets {
        if !counts.iter().any(|(n, _)| n == name) {
            wrong += 1;
            say(&format!("{name:<32} has a budget but no case\n"));
        }
    }
    if wrong == 0 {
        return Ok(());
    }
    Err(Failure(format!(
        "{wrong} budget checks failed: optimize the code, or justify it in the commit and run \
         `cargo xtask budgets --update`"
    )))
}

fn verdict(count: f64, budget: Option<f64>) -> (String, bool) {
    let Some(budget) = budget else {
        return ("NO BUDGET: run with --update".to_owned(), true);
    };
    let percent = (count / budget - 1.0) * 100.0;
    if percent > TOLERANCE_PERCENT && count - budget > TOLERANCE_INSTRUCTIONS {
        (format!("{percent:+.1} % OVER BUDGET"), true)
    } else if percent < -TOLERANCE_PERCENT {
        let text = format!("{percent:+.1} %: lower the budget, `cargo xtask budgets --update`");
        (text, false)
    } else {
        (format!("{percent:+.1} %"), false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counts(pairs: &[(&str, f64)]) -> Vec<Count> {
        pairs.iter().map(|(n, c)| ((*n).to_owned(), *c)).collect()
    }

    #[test]
    fn a_case_fails_above_its_budget_and_not_within_the_tolerance() {
        let budgets = counts(&[("append", 1000.0)]);
        assert!(compare(&counts(&[("append", 1031.0)]), &budgets).is_err());
        assert!(compare(&counts(&[("append", 1029.0)]), &budgets).is_ok());
        assert!(compare(&counts(&[("append", 500.0)]), &budgets).is_ok());
        assert!(!verdict(147.0, Some(141.0)).1 && verdict(150.0, Some(141.0)).1);
        assert!(verdict(969.0, Some(1000.0)).0.contains("lower the budget"));
        assert!(!verdict(971.0, Some(1000.0)).0.contains("lower the budget"));
    }

    #[test]
    fn missing_case_or_budget_fails() {
        let one = counts(&[("append", 1000.0)]);
        let two = counts(&[("append", 1000.0), ("lookup", 1.0)]);
        assert!(compare(&two, &one).is_err());
        assert!(compare(&one, &two).is_err());
        assert!(compare(&two, &two).is_ok());
    }

    #[test]
    fn parses_names_and_numbers() {
        let found = pairs("# head\nappend    12\n\nlookup 3\n").expect("valid input");
        assert_eq!(found, counts(&[("append", 12.0), ("lookup", 3.0)]));
        assert!(pairs("append twelve\n").is_err());
    }
}

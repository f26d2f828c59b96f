//! Runs hot functions on fixed inputs, so that `cargo xtask budgets` can count their instructions
//! with callgrind.
//!
//! The counts do not depend on the machine's load. The cases use the C library's allocator. With
//! the broker's allocator, the counts would depend on earlier allocations and even on the length of
//! the program's path.
//!
//! Without an argument, the program lists its cases. `bench-instructions CASE` runs one case
//! [`counted::CALLS`] times through [`counted::count_only_this`].
#![forbid(unsafe_code)]

mod acls;
mod batches;
mod counted;
mod fetching;
mod log;
mod requests;
mod sessions;

use std::io::{self, Write};

use clap::Parser;

type Outcome<T> = Result<T, Box<dyn std::error::Error>>;

/// A function that prepares an input and runs the counted code.
type Case = fn() -> Outcome<()>;

const CASES: [(&str, Case); 24] = [
    ("request-header", requests::header),
    ("produce-decode", requests::produce),
    ("produce-authorize-10000-acls", acls::produce),
    ("fetch-decode-1-partition", requests::fetch_one),
    ("fetch-decode-100-partitions", requests::fetch_many),
    ("batch-header", batches::header),
    ("validate-1-record-of-1k", batches::validate_one),
    ("validate-64-records-of-1k", batches::validate_plain),
    ("validate-640-records-of-100b", batches::validate_small),
    ("validate-64-records-lz4", batches::validate_lz4),
    ("append", log::append),
    ("fetch-plan-in-memory", fetching::from_memory),
    ("index-lookup-in-file", fetching::from_file),
    ("offsets-view", fetching::offsets),
    ("fetch-response-6-partitions", requests::fetch_response),
    // The steps of one batch on the ordinary day.
    ("ordinary-produce-decode", requests::ordinary_produce),
    ("ordinary-validate", batches::validate_ordinary),
    ("ordinary-append", log::append_ordinary),
    (
        "ordinary-produce-response",
        requests::ordinary_produce_response,
    ),
    ("ordinary-fetch-decode", requests::ordinary_fetch),
    (
        "ordinary-session-100-partitions",
        sessions::of_100_partitions,
    ),
    (
        "ordinary-session-10000-partitions",
        sessions::of_10000_partitions,
    ),
    ("ordinary-fetch-from-tail", fetching::from_tail),
    ("ordinary-fetch-response", requests::ordinary_fetch_response),
];

/// Runs a hot function on a fixed input, so that callgrind can count its instructions.
#[derive(Parser)]
struct Options {
    /// The case to run. Without one, the program lists its cases.
    case: Option<String>,
}

fn main() -> Outcome<()> {
    let Some(requested) = Options::parse().case else {
        for (name, _) in CASES {
            writeln!(io::stdout(), "{name} {}", counted::CALLS)?;
        }
        return Ok(());
    };
    let (_, case) = CASES
        .iter()
        .find(|(name, _)| *name == requested)
        .ok_or_else(|| format!("unknown case {requested}"))?;
    case()
}

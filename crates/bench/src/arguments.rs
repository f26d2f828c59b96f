//! Parses the benchmarks' command-line options, which have the form `--name value`.

use std::str::FromStr;

use crate::Outcome;

/// Splits arguments into name-value pairs. Yields an error for a name without a value.
pub fn pairs(arguments: &[String]) -> impl Iterator<Item = Outcome<(&str, &str)>> {
    arguments.chunks(2).map(|pair| match pair {
        [name, value] => Ok((name.as_str(), value.as_str())),
        other => Err(format!("{other:?}: expected a name and a value").into()),
    })
}

/// Parses an option's value as a number or any other `FromStr` type.
pub fn number<T: FromStr>(name: &str, value: &str) -> Outcome<T> {
    let parsed = value.parse();
    parsed.map_err(|_| format!("{name} {value}: invalid value").into())
}

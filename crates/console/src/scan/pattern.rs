//! Searches bytes for a text or a regular expression, in a limited number of steps. Rules: W-13.
//!
//! A search of the `regex` crate cannot be interrupted, and a limit for its worst case would refuse usual
//! expressions. So the library only compiles the automaton, and this module counts the states that it visits.

use regex_automata::nfa::thompson::{self, NFA, State, WhichCaptures};
use regex_automata::util::primitives::StateID;
use regex_automata::util::syntax;

use crate::error::{ApiError, ErrorKind};

const MAX_COMPILED_BYTES: usize = 1 << 20;
/// These take a few seconds.
const MAX_STEPS: usize = 1 << 28;

pub(super) struct Pattern {
    nfa: NFA,
    /// Whether a match can start with each byte. The others cost no step while no match is in progress.
    can_start: [bool; 256],
}

/// The steps that remain for some searches with one pattern, and their memory.
pub(crate) struct Searches {
    pub(super) left_steps: usize,
    /// The states to visit at the current byte, and at the next one.
    current: Vec<StateID>,
    next: Vec<StateID>,
    /// Counts the bytes of all searches.
    round: u64,
    /// The last round in which each state was visited.
    visited: Vec<u64>,
}

/// A search has used up the steps.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct OutOfSteps;

impl Default for Searches {
    fn default() -> Self {
        Self {
            left_steps: MAX_STEPS,
            current: Vec::new(),
            next: Vec::new(),
            round: 0,
            visited: Vec::new(),
        }
    }
}

impl Pattern {
    /// A text that is not a regular expression matches in any case.
    pub(super) fn new(text: &str, is_regex: bool) -> Result<Self, ApiError> {
        let pattern = if is_regex {
            text.to_owned()
        } else {
            regex::escape(text)
        };
        let syntax = (syntax::Config::new().utf8(false)).case_insensitive(!is_regex);
        let parsed = syntax::parse_with(&pattern, &syntax).map_err(unusable)?;
        let config = thompson::Config::new()
            .utf8(false)
            .which_captures(WhichCaptures::None)
            .nfa_size_limit(Some(MAX_COMPILED_BYTES));
        let compiled = NFA::compiler().configure(config).build_from_hir(&parsed);
        let nfa = compiled.map_err(|error| match error.size_limit() {
            Some(bytes) => unusable(format!(
                "its compiled form exceeds the size limit of {bytes} bytes"
            )),
            None => unusable(error),
        })?;
        let can_start = first_bytes(&nfa);
        Ok(Self { nfa, can_start })
    }

    pub(super) fn is_in(&self, bytes: &[u8], searches: &mut Searches) -> Result<bool, OutOfSteps> {
        let nfa = &self.nfa;
        let Searches {
            left_steps,
            current,
            next,
            round,
            visited,
        } = searches;
        visited.resize(nfa.states().len(), 0);
        next.clear();
        let mut at = 0;
        while let Some(rest) = bytes.get(at..) {
            if next.is_empty() {
                let start = rest
                    .iter()
                    .position(|byte| self.can_start[usize::from(*byte)]);
                at += start.unwrap_or(rest.len());
            }
            *round += 1;
            current.clear();
            std::mem::swap(current, next);
            // A match can start at any byte.
            current.push(nfa.start_anchored());
            while let Some(id) = current.pop() {
                *left_steps = left_steps.checked_sub(1).ok_or(OutOfSteps)?;
                if std::mem::replace(&mut visited[id], *round) == *round {
                    continue;
                }
                match nfa.state(id) {
                    State::ByteRange { trans } if trans.matches(bytes, at) => next.push(trans.next),
                    State::Sparse(ranges) => next.extend(ranges.matches(bytes, at)),
                    State::Dense(table) => next.extend(table.matches(bytes, at)),
                    State::Look { look, next } if nfa.look_matcher().matches(*look, bytes, at) => {
                        current.push(*next);
                    }
                    State::Union { alternates } => current.extend_from_slice(alternates),
                    State::BinaryUnion { alt1, alt2 } => current.extend([*alt1, *alt2]),
                    State::Capture { next, .. } => current.push(*next),
                    State::Match { .. } => return Ok(true),
                    State::ByteRange { .. } | State::Look { .. } | State::Fail => {}
                }
            }
            at += 1;
        }
        Ok(false)
    }
}

/// Assumes that each assertion holds, such as a word's boundary.
fn first_bytes(nfa: &NFA) -> [bool; 256] {
    let mut can_start = [false; 256];
    let mut visited = vec![false; nfa.states().len()];
    let mut pending = vec![nfa.start_anchored()];
    while let Some(id) = pending.pop() {
        if std::mem::replace(&mut visited[id], true) {
            continue;
        }
        let ranges = match nfa.state(id) {
            State::ByteRange { trans } => std::slice::from_ref(trans),
            State::Sparse(ranges) => &ranges.transitions,
            State::Look { next, .. } | State::Capture { next, .. } => {
                pending.push(*next);
                continue;
            }
            State::Union { alternates } => {
                pending.extend_from_slice(alternates);
                continue;
            }
            State::BinaryUnion { alt1, alt2 } => {
                pending.extend([*alt1, *alt2]);
                continue;
            }
            State::Dense(_) | State::Match { .. } => return [true; 256],
            State::Fail => continue,
        };
        for byte in ranges.iter().flat_map(|range| range.start..=range.end) {
            can_start[usize::from(byte)] = true;
        }
    }
    can_start
}

fn unusable(error: impl ToString) -> ApiError {
    // The earlier lines only point at the place.
    let text = error.to_string();
    let why = text.lines().last().unwrap_or_default();
    ErrorKind::Invalid.with(format!(
        "the filter is not a usable regular expression: {}",
        why.trim_start_matches("error: ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn searches_agree_with_the_regex_crate() {
        let atoms = [
            "",
            "a",
            "ä",
            "(?i)Ä",
            ".",
            r"\w",
            "[^a]",
            "^",
            "$",
            "(?m)^",
            r"\b",
            r"\B",
            "(a|b)*",
            "(a*)+",
            "b{1,2}?",
            "(|a|ab)",
            r"(?-u:\xff)",
        ];
        let letters: [&[u8]; 6] = [b"", b"a", b"b", "ä".as_bytes(), b"\n", b"\xff"];
        let texts = letters.map(|a| letters.map(|b| letters.map(|c| [a, b, c].concat())));
        for expression in atoms.iter().flat_map(|a| atoms.map(|b| format!("{a}{b}"))) {
            let regex = regex::bytes::Regex::new(&expression).unwrap();
            let pattern = Pattern::new(&expression, true).ok().unwrap();
            let mut searches = Searches::default();
            for text in texts.as_flattened().as_flattened() {
                let found = pattern.is_in(text, &mut searches);
                assert_eq!(found, Ok(regex.is_match(text)), "{expression} {text:?}");
            }
        }
    }

    // W-13
    #[test]
    fn only_the_states_that_a_record_reaches_cost_steps() {
        let pattern = Pattern::new("error.{0,500}timeout", true).ok().unwrap();
        let mut searches = Searches::default();
        let record = "0".repeat(100_000) + "error: timeout";
        assert_eq!(pattern.is_in(record.as_bytes(), &mut searches), Ok(true));
        assert!(MAX_STEPS - searches.left_steps < 100);
    }
}

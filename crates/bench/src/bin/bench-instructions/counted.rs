//! Runs a benchmark case so that callgrind counts only the instructions inside [`count_only_this`]
//! (`--toggle-collect`).

use std::hint::black_box;

use crate::Outcome;

/// Number of counted calls per case. The result is their average.
pub(crate) const CALLS: u32 = 64;
/// Number of warm-up calls, which resolve symbols and give the allocator its first pages.
const WARM_CALLS: u32 = 4;

/// Runs the counted work. `cargo xtask budgets` passes this function's name to callgrind.
#[inline(never)]
fn count_only_this<I, T>(input: I, work: &mut impl FnMut(I) -> T) -> T {
    black_box(work(black_box(input)))
}

/// Calls `work` repeatedly, on inputs that `prepare` builds from the call number.
///
/// Preparing inputs and dropping results are not counted. `is_correct` checks each result, so a
/// broken case cannot look fast.
pub(crate) fn calls<I, T>(
    mut prepare: impl FnMut(u32) -> Outcome<I>,
    mut work: impl FnMut(I) -> T,
    mut is_correct: impl FnMut(&T) -> bool,
) -> Outcome<()> {
    for call in 0..WARM_CALLS + CALLS {
        let input = prepare(call)?;
        let result = if call < WARM_CALLS {
            work(black_box(input))
        } else {
            count_only_this(input, &mut work)
        };
        if !is_correct(&result) {
            return Err(format!("call {call} returned a wrong result").into());
        }
    }
    Ok(())
}

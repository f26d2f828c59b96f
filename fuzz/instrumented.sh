#!/bin/sh
# The rustc wrapper for workspace crates in the fuzz build. clippy-driver both lints and compiles them. The flags make the code report
# coverage and comparisons to libFuzzer. Dependencies are not instrumented, so they are shared with the test build.
exec clippy-driver "$@" -Copt-level=1 --cfg fuzzing -Cpasses=sancov-module \
  -Cllvm-args=-sanitizer-coverage-level=4 -Cllvm-args=-sanitizer-coverage-inline-8bit-counters \
  -Cllvm-args=-sanitizer-coverage-pc-table -Cllvm-args=-sanitizer-coverage-trace-compares \
  -Cllvm-args=-sanitizer-coverage-stack-depth -Cllvm-args=-simplifycfg-branch-fold-threshold=0

#!/bin/sh
# The rustc wrapper for workspace crates in the fuzz build. clippy-driver both lints and compiles them. The flags make the code report
# coverage and comparisons to libFuzzer. Dependencies are not instrumented, so they are shared with the debug build.
case "$CARGO_PKG_NAME" in
  # No target runs these crates. They are only dependencies of the others.
  strandline-balancer | strandline-bucket | strandline-calls | strandline-client | strandline-cut-writer | strandline-fetch-session | strandline-hosting | strandline-net | \
    strandline-partition | strandline-replication | strandline-telemetry | strandline-transaction-coordinator) exec clippy-driver "$@" ;;
  # The decoders are a small part of these crates, and optimising all of them takes too long.
  strandline-commands | strandline-console | strandline-lake | strandline-log | strandline-text | strandline-tiering) level=0 ;;
  *) level=1 ;;
esac
exec clippy-driver "$@" -Copt-level=$level -Ccodegen-units=1 --cfg fuzzing -Cpasses=sancov-module \
  -Cllvm-args=-sanitizer-coverage-level=4 -Cllvm-args=-sanitizer-coverage-inline-8bit-counters \
  -Cllvm-args=-sanitizer-coverage-pc-table -Cllvm-args=-sanitizer-coverage-trace-compares \
  -Cllvm-args=-sanitizer-coverage-stack-depth -Cllvm-args=-simplifycfg-branch-fold-threshold=0

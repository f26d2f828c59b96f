#!/bin/sh
# The rustc wrapper for workspace crates in the build of the tests. Cargo gives all targets of a package the same settings,
# but here the libraries and programs are optimised, and the tests are not.
case " $* " in
  *" --test "* | *"/examples/"*) is_test=true ;;
  *) is_test=false ;;
esac
if $is_test || [ "$CARGO_PKG_NAME" = strandline-fuzz ] || [ "$CARGO_PKG_NAME" = strandline-xtask ]; then
  # Linting during the build saves CI a pass over the tests.
  exec ${CLIPPY_ARGS:+clippy-driver} "$@" -Copt-level=0 -Cdebug-assertions=on -Coverflow-checks=on
fi
case "$CARGO_PKG_NAME" in
  # The instruction budgets count the code of these crates, so it must be the release's.
  strandline-bench | strandline-env | strandline-fetch-session | strandline-log | strandline-records | strandline-types | strandline-wire) exec "$@" ;;
  # The release's level doubles the build time of this crate.
  strandline-broker) exec "$@" -Coverflow-checks=on -Copt-level=s ;;
  *) exec "$@" -Coverflow-checks=on ;;
esac

"""The parts of the benchmark of searches. See docs/benchmarks/searches.md."""

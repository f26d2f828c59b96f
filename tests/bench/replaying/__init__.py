"""The parts of the matrix of replays. tests/bench/replays.py runs it."""

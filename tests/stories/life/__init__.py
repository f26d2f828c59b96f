"""The life test: random histories of a cluster under running clients. See tests/life.md."""

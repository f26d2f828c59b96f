"""Collects what the brokers serve and store, and passes it to the oracle."""

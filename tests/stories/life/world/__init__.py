"""The clock, the store and the brokers of one history."""

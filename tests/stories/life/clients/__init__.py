"""The clients that run throughout a history, and note in the ledger what they see."""

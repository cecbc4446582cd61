"""Checks the guarantees of a cluster under faults. See README.md."""

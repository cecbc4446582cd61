"""Runs Kubernetes' tests of its storage layer against Truss. See the program `run`."""

"""Runs the tests of the etcd project against Truss. See docs/reference/compatibility.md."""

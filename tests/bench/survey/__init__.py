"""The survey, which times each command of the tools and each call of the server beside its peer. See ../README.md."""

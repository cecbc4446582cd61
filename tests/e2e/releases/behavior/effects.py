"""Describes what a command did to files and to the keys of a cluster."""
import hashlib
import re
import stat

from e2e.releases.behavior.facts import digest, summary
from harness import run

BOLT_MAGIC, BOLT_MAGIC_OFFSET = bytes.fromhex("edda0ced"), 16


def digests(directory):
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in directory.rglob("*") if path.is_file()}


def on_files(directory, before, reader):
    """Returns facts about the files that were created, changed or removed since digests() returned `before`."""
    after, changed = digests(directory), {}
    for path in sorted(before.keys() | after.keys()):
        if before.get(path) != after.get(path):
            name = re.sub(r"\b\d{10}(?=-)", "TIME", str(path.relative_to(directory)))  # A quarantined file has the time in its name.
            changed[name] = {stat.filemode(path.stat().st_mode), _contents(path, reader)} if path in after else {"removed"}
    return {"file list": {summary(sorted(changed))}} | {f"file {name}": tokens for name, tokens in changed.items()}


def on_keys(before, after):
    """Returns a token that names the keys that differ between two results of Member.items(), with a digest of their new values."""
    changed = {key: after.get(key) for key in sorted(before.keys() | after.keys()) if before.get(key) != after.get(key)}
    return f"{summary(list(changed))} {digest(repr(changed))}" if changed else "none"


def _contents(path, reader):
    """Returns a digest of the records in a database or a WAL. Their layout in the file may change between releases."""
    if path.suffix == ".wal":
        dump = run(reader / "walctl", "dump", ".", "--fields", "-o", "json", cwd=path.parent, code=None)
    elif path.read_bytes().startswith(BOLT_MAGIC, BOLT_MAGIC_OFFSET):
        dump = run(reader / "boltctl", "dump", path.name, "--raw", "-o", "json", cwd=path.parent, code=None)
    else:
        return "not empty" if path.stat().st_size else "empty"
    return f"{len(dump.lines)} records {digest(dump.out)} (exit {dump.code})"

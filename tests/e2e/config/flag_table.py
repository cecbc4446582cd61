"""Reads the flag table of `member` from its source in cmd/member/flags."""
import pathlib
import re
from dataclasses import dataclass

RELEASES = ["3.4", "3.5", "3.6", "3.7"]
ENTRY = re.compile(r'\{"([a-z0-9-]+)",\s*k(\w+),\s*"([^"]*)",\s*k\w+,(.*?)\},\n', re.S)
LEVEL = re.compile(r"\bk3([4-7])\b")


@dataclass
class Flag:
    name: str
    type: str
    default: str
    releases: list


def read(source):
    """Returns the flags of all etcd releases, without those that only Truss has."""
    flags = []
    for path in sorted(pathlib.Path(source, "cmd/member/flags").glob("*.cc")):
        for name, kind, default, rest in ENTRY.findall(path.read_text()):
            levels = ["3." + n for n in LEVEL.findall(rest.rsplit('"', 1)[-1])]
            first = RELEASES.index(levels[0]) if levels else 0
            last = RELEASES.index(levels[1]) if len(levels) > 1 else len(RELEASES) - 1
            flags.append(Flag(name, kind, default, RELEASES[first:last + 1]))
    assert len(flags) > 100, "the flag table has changed its format"
    return [f for f in flags if f.name not in TRUSS_ONLY]


TRUSS_ONLY = {"auto-defrag", "auto-disarm", "disk-reserve-bytes", "rejoin", "rejoin-cert-file", "rejoin-key-file", "rejoin-password-file",
              "auto-repair", "rejoin-user", "compat", "enable-ui", "map-populate", "memory-limit", "snapshot-send-rate",
              "bump-revision", "mark-compacted", "audit-log", "audit-log-file", "client-fairness", "turn-clients-away",
              "scrub-bytes-per-second"}

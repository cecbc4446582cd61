"""Runs archivers and the commands that read their archives."""
import datetime
import os
import time

import pytest

from harness import BIN, TRUSS, b64, etcd, run, snapctl, wait_for
from harness.programs import ETCD_VERSIONS

CLOCK_SOURCE = r"""
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t id, struct timespec* now) {
  int result = syscall(SYS_clock_gettime, id, now);
  char offset[32] = {0};
  if (id == CLOCK_REALTIME && readlink(getenv("CLOCK_OFFSET_LINK"), offset, sizeof offset - 1) > 0) now->tv_sec += atol(offset);
  return result;
}
"""


def seconds_of(text):
    return datetime.datetime.strptime(text, "%Y-%m-%dT%H:%M:%S.%f%z").timestamp()


def utc(seconds):
    return datetime.datetime.fromtimestamp(seconds, datetime.UTC).isoformat(timespec="milliseconds")


def records(member, revision=0):
    """Returns everything that a client can know about each key, by the key in base64."""
    found = member.call("kv/range", key=b"\0", range_end=b"\0", revision=revision).get("kvs", [])
    numbers = ("create_revision", "mod_revision", "version", "lease")
    return {kv["key"]: (kv.get("value", ""), *(int(kv.get(name, 0)) for name in numbers)) for kv in found}


def leases(member):
    ids = [int(lease["ID"]) for lease in member.call("lease/leases").get("leases", [])]
    return {lease: int(member.call("lease/timetolive", ID=lease)["grantedTTL"]) for lease in ids}


def transact(member, puts, deleted_prefix=None, lease=0):
    steps = [{"request_put": {"key": b64(key), "value": b64(value), "lease": lease}} for key, value in puts.items()]
    if deleted_prefix:
        steps.insert(1, {"request_delete_range": {"key": b64(deleted_prefix), "range_end": b64(deleted_prefix + "~")}})
    return int(member.call("kv/txn", success=steps)["header"]["revision"])


def compact(member, revision):
    member.call("kv/compaction", revision=revision, physical=True)


def freeze(process):
    """Pauses a process and waits until all of its threads have stopped. They keep running until one thread has handled the signal."""
    process.pause()
    wait_for(lambda: os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WNOHANG | os.WNOWAIT), "the process to stop")


def new_member(lab, kind, *flags, **options):
    return lab.member(kind, "--heartbeat-interval=40", "--election-timeout=400", *flags, **options)


def twin_of(lab, member):
    """Starts another cluster that has the same cluster ID, as two clusters with default settings do."""
    return new_member(lab, member.kind, f"--initial-advertise-peer-urls={member.peer_url}", f"--initial-cluster={member.name}={member.peer_url}")


class Clock:
    """A wall clock that the test can set, for the programs that are started with `env`."""

    def __init__(self, lab):
        library, self.link = lab.dir / "clock.so", lab.unique_path("offset")
        if not library.exists():
            run("cc", "-shared", "-fPIC", "-xc", "-", "-o", library, stdin=CLOCK_SOURCE)
        sanitizer = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        self.env = {"LD_PRELOAD": library, "CLOCK_OFFSET_LINK": self.link, "ASAN_OPTIONS": sanitizer}

    def set(self, offset_seconds):
        os.symlink(str(offset_seconds), f"{self.link}.new")
        os.rename(f"{self.link}.new", self.link)


class Archive:
    """An archive in a new directory, or at `address`. `env` tells snapctl how to reach a bucket."""

    def __init__(self, lab, address=None, env=None):
        self.lab, self.address, self.env = lab, address or lab.unique_path("archive"), {"TMPDIR": lab.dir, **(env or {})}
        assert not str(self.address).startswith("s3://") or "//127.0.0.1:" in self.env["AWS_ENDPOINT_URL"]

    def snapctl(self, *words, **options):
        return snapctl(*words, env=self.env, **options)

    def command(self, name, *flags, **options):
        return self.snapctl(name, self.address, *flags, **options)

    def json_lines(self, name, *flags, **options):
        return self.command(name, *flags, "-o", "json", **options).json_lines

    def archiver_words(self, endpoints, *flags):
        addresses = ",".join(getattr(endpoint, "endpoint", endpoint) for endpoint in endpoints)
        return ["archive", "--to", self.address, "--endpoints", addresses, *flags]

    def spawn(self, endpoints, *flags, every="50ms", env=None):
        """Starts an archiver. `endpoints` are members or addresses."""
        words = self.archiver_words(endpoints, "--every", every, "--command-timeout=60s", "--dial-timeout=60s", *flags)
        return self.lab.spawn(BIN / "snapctl", *words, env=self.env | (env or {}))

    def follow(self, member, *flags, **options):
        """Starts an archiver and waits until the archive is current."""
        archiver = self.spawn([member], *flags, **options)
        self.caught_up(archiver)
        return archiver

    def finish(self, archiver):
        status = self.caught_up(archiver)
        assert archiver.stop() == 0
        return status

    def status(self):
        return (self.json_lines("status", code=None) or [{"spans": []}])[0]

    def reasons(self):
        return [span["reason"] for span in self.status()["spans"]]

    def wait_status(self, condition, what, archiver=None):
        def check():
            assert not archiver or archiver.running, archiver.log
            status = self.status()
            return status if status["spans"] and condition(status) else None
        return wait_for(check, what)

    def caught_up(self, archiver=None):
        """Waits until everything that has happened so far can be restored, and returns the status."""
        now = time.time()
        return self.wait_status(lambda status: now < seconds_of(status["time"]) < now + 3600, "the archive to catch up", archiver)

    def reaches(self, revision):
        return self.wait_status(lambda status: status["revision"] == revision, f"the archive to reach revision {revision}")

    def extract(self, *flags, code=0):
        """Returns the result of `snapctl get`, and the keys in the form of records()."""
        result = self.command("get", *flags, "-o", "json", code=None)
        assert code is None or result.code == (code if result.out else 1), result  # Exit code 1 means that there is no key.
        fields = ("value", "createRevision", "modRevision", "version", "lease")
        return result, {kv["key"]: tuple(kv[name] for name in fields) for kv in result.json_lines}

    def records(self, *flags):
        return self.extract(*flags)[1]

    def drill(self, member, *flags, code=0):
        return self.json_lines("drill", "--member", member.kind.program, *flags, code=code)[0]

    def replace(self, member, source, *flags):
        """Loses the member's disk, restores it from `source`, and starts it under the same name and addresses."""
        member.wipe()
        self.snapctl("restore", source, *member.identity_flags, *flags)
        return member.start()

    def save(self, member):
        path = self.lab.unique_path("snapshot", ".db")
        self.snapctl("save", path, "--endpoints", member.endpoint)
        return path

    def keygen(self):
        """Returns the flags that encrypt to a new key, and those that decrypt with it."""
        key = self.lab.unique_path("key")
        self.snapctl("keygen", key)
        return ("--encrypt-to", f"{key}.pub"), ("--decrypt-with", key)


def against_etcd(everyday=True):
    """Parametrizes `kind` with Truss and every etcd release. etcd 3.4 runs every day if `everyday` is set, and the others in the long run."""
    releases = [pytest.param(etcd(release), marks=[] if everyday and release == "3.4" else pytest.mark.long) for release in ("3.4", *ETCD_VERSIONS)]
    return pytest.mark.parametrize("kind", [TRUSS, *releases], ids=str)

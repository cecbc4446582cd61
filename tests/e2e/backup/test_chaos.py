"""Kills the archiver, the members and the store at random under load, and then loses every disk.

The restored cluster must hold the acknowledged history up to the archive's end, as the linearizability checker of tests/linearizability confirms.
"""
import base64
import collections
import os
import random
import threading
import time

import pytest

from e2e.backup import s3
from e2e.backup.archive import Archive, compact, records, seconds_of, transact
from harness import BIN, TRUSS, Transient, b64, run, wait_for
from harness.plugin import Scenario

pytestmark = pytest.mark.long

KEYS = 64
LOAD = BIN / "truss_cluster_load"
SECONDS = int(os.environ.get("TRUSS_SECONDS", 120))
# One line of a history; see tests/linearizability/history.h.
Call = collections.namedtuple("Call", "client kind outcome via start end key argument expected read applied revision")


def is_write(call):
    return call.outcome == "ok" and (call.kind == "put" or call.applied == "1")


def in_hex(encoded):
    return "=" + base64.b64decode(encoded).hex()


class Extras(threading.Thread):
    """Does what the checked clients do not: transactions, expiring leases and compactions. Records the state after each transaction."""

    def __init__(self, members, seed):
        super().__init__(daemon=True)
        self.members, self.random, self.states, self.done = members, random.Random(seed), {}, threading.Event()

    def run(self):
        while not self.done.wait(0.5):
            try:
                self.step(self.random.choice(self.members), self.random.random())
            except Transient:
                pass

    def step(self, member, dice):
        written, deleted = self.random.sample(range(8), 2)
        lease = int(member.call("lease/grant", TTL=self.random.choice((2, 40)))["ID"]) if dice < 0.3 else 0
        revision = transact(member, {f"extra/{written}/{i}": self.random.randbytes(50) for i in range(3)}, f"extra/{deleted}/", lease)
        self.states[revision] = records(member, revision)
        if dice > 0.95:  # Rarely, the compaction is so recent that an archiver that is down misses revisions.
            compact(member, revision if dice > 0.995 else max(revision - 1000, 1))


class TestChaos(Scenario):
    def prepare(self):
        lab, seed = self.lab, int(os.environ.get("TRUSS_SEED", random.randrange(1 << 30)))
        print(f"TRUSS_SEED={seed}")
        self.random, self.store = random.Random(seed), s3.Mock(page=200)
        self.cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--heartbeat-interval=100", "--election-timeout=1000"])
        # The load deletes all other keys. After a gap, the archiver needs one surviving key to recognize the cluster.
        self.cluster[0].put("permanent", "value")
        self.front = s3.Front(self.store, period=13, slowest=2)
        lab.defer(self.front.close)
        self.archive = Archive(lab, f"s3://{s3.BUCKET}/etcd", self.front.env)
        encrypt, self.key = self.archive.keygen()
        words = self.archive.archiver_words(self.cluster, "--every=1s", f"--base-every={max(SECONDS // 10, 10)}s", "--hash-every=5s", *encrypt)
        self.archiver = lab.spawn(BIN / "snapctl", *words, env=self.archive.env)
        self.archive.caught_up()
        self.extras = Extras(self.cluster.members, seed)

    def strike(self):
        members = self.cluster.members
        groups = [[self.archiver], [self.random.choice(members)], [self.store], members, [self.archiver, self.store, *members]]
        victims = self.random.choices(groups, (5, 5, 2, 1, 1))[0]
        assert self.archiver.running, self.archiver.log
        for victim in victims:
            victim.stop() if victim is self.store else victim.kill()
        time.sleep(self.random.uniform(0, 4))
        for victim in victims:
            victim.start() if victim is self.store else victim.launch()
        time.sleep(self.random.expovariate(1 / 6))

    def test_the_archiver_survives_random_kills(self):
        endpoints, history = ",".join(member.endpoint for member in self.cluster), self.lab.dir / "history"
        load = self.lab.spawn(LOAD, "--endpoints", endpoints, "--out", history, "--clients", 2, "--keys", KEYS)
        self.extras.start()
        end = time.monotonic() + SECONDS
        while time.monotonic() < end:
            self.strike()
        self.archive.caught_up()
        time.sleep(self.random.uniform(0, 3))
        self.archiver.kill()
        for member in self.cluster:
            member.wipe()
        self.extras.done.set()
        self.extras.join()
        assert load.stop() == 0
        time.sleep(self.front.slowest + 1)  # The front end may still be delaying the last segment.
        self.front.slowest = 0.1
        self.calls = [Call(*line.split("\t")) for line in history.read_text().splitlines()]
        self.archive.command("verify")
        self.status = self.archive.status()

    def assert_linearizable(self, revision, keys):
        """Checks the calls up to `revision`, followed by reads that return `keys`."""
        writes = [call for call in self.calls if is_write(call) and int(call.revision) <= revision]
        last_start = max((int(call.start) for call in writes), default=0)
        others = [call for call in self.calls if not is_write(call) and (call.outcome != "ok" or int(call.end) < last_start)]
        now, reads = time.monotonic_ns(), []
        for name in (b64(f"load/{i}") for i in range(KEYS)):
            found = keys.get(name)
            value, modified = (in_hex(found[0]), found[2]) if found else ("-", 0)
            reads.append(Call(0, "get", "ok", "restored", now, now + 1, in_hex(name), "=", "-", value, 0, modified))
        path = self.lab.write("restored-history", "".join("\t".join(map(str, call)) + "\n" for call in writes + others + reads))
        assert run(LOAD, "--check", path, code=None).out.endswith(": linearizable\n")

    def test_the_restored_cluster_is_linearizable(self):
        flags = ("--all-members", "--initial-cluster", self.cluster.initial_cluster, "--data-dir", self.lab.dir, *self.key)
        assert self.archive.json_lines("restore", *flags)[0]["archivedRevision"] == self.status["revision"]
        for member in self.cluster:
            member.data = self.lab.dir / f"{member.name}.etcd"
        for member in self.cluster.start():
            self.assert_linearizable(self.status["revision"], records(member))

    def test_keys_with_leases_expire(self):
        wait_for(lambda: not any(kv[4] for kv in records(self.cluster[0]).values()), "the leases to expire")
        self.cluster.kill()

    def test_no_write_before_the_end_is_lost(self):
        complete = seconds_of(self.status["time"]) - time.time() + time.monotonic()
        lost = [call for call in self.calls if is_write(call) and int(call.revision) > self.status["revision"]]
        assert [call for call in lost if int(call.end) / 1e9 <= complete - 0.01] == []

    def timeline_of(self, revision):
        return next((span["timeline"] for span in self.status["spans"] if span["firstRevision"] < revision <= span["lastRevision"]), None)

    def test_every_write_is_in_the_history(self):
        changes = {change["revision"]: change for change in self.archive.json_lines("history", "--prefix=load/", *self.key)}
        writes = [call for call in self.calls if is_write(call) and self.timeline_of(int(call.revision))]
        assert writes
        for call in writes:
            change = changes[int(call.revision)]
            assert (in_hex(change["key"]), in_hex(change.get("value", ""))) == (call.key, call.argument)

    def test_past_states_come_back(self):
        held = [revision for revision in self.extras.states if self.timeline_of(revision)]
        assert held
        for revision in self.random.sample(held, min(len(held), 20)):
            assert self.archive.records("--rev", revision, "--timeline", self.timeline_of(revision), *self.key) == self.extras.states[revision]

    def test_timelines_begin_only_for_good_reasons(self):
        expected = ("compacted", "had no base", "no recent revision", "was closed", "cannot be proven")
        assert [span for span in self.status["spans"][1:] if not any(reason in span["reason"] for reason in expected)] == []

    def test_a_drill_passes(self):
        self.archive.drill(self.cluster[0], *self.key)

    def test_each_corrupt_object_is_named(self):
        archive = Archive(self.lab, self.lab.dir / "etcd")
        for key, content in self.store.objects.items():
            self.lab.write(key, content)
        base = max(archive.address.glob("*/*.base"))
        expected = archive.command("get", *self.key).out
        for path in [base, *(path for path in base.parent.glob("*.seg") if path > base)]:
            intact = path.read_bytes()
            at = self.random.randrange(len(intact))
            flipped = intact[:at] + bytes([intact[at] ^ 1 << self.random.randrange(8)]) + intact[at + 1:]
            path.write_bytes(self.random.choice((intact[:at], flipped)))
            result = archive.command("get", *self.key, code=None)
            assert str(path) in result.err and (result.code == 4 or (path == base and result.out == expected)), f"{path} at {at}: {result.err}"
            path.write_bytes(intact)

#!/usr/bin/env python3
"""Kills the archiver, the members and the store at random under a light load, then loses all disks. What comes back must be
the acknowledged history up to the archive's end, by the checker of tests/cluster. Then objects are damaged, one at a time."""
import argparse
import base64
import collections
import glob
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time

sys.dont_write_bytecode = True
import rig
import s3

KEYS = 64
LOAD = f"{rig.BIN}/truss_cluster_load"
# A line of tests/cluster/history.h
Call = collections.namedtuple("Call", "client kind outcome via start end key argument expected read applied revision")


def is_write(call):
    return call.outcome == "ok" and (call.kind == "put" or call.applied == "1")


def in_hex(coded):
    return "=" + base64.b64decode(coded).hex()


class Extras(threading.Thread):
    """What the checked clients don't do: transactions, leases that run out, compactions. Notes all keys now and then."""

    def __init__(self, members, seed):
        super().__init__(daemon=True)
        self.members, self.random, self.states, self.over = members, random.Random(seed), {}, threading.Event()

    def run(self):
        while not self.over.wait(0.5):
            try:
                self.step(self.random.choice(self.members), self.random.random())
            except rig.Refused:
                pass

    def step(self, member, dice):
        written, deleted = self.random.sample(range(8), 2)
        lease = int(member.call("lease/grant", TTL=self.random.choice((2, 40)))["ID"]) if dice < 0.3 else 0
        revision = member.transact({f"extra/{written}/{i}": self.random.randbytes(50) for i in range(3)}, f"extra/{deleted}/", lease)
        self.states[revision] = member.keys(revision)
        if dice > 0.95:  # seldom so close that an archiver which is away misses revisions
            member.compact(revision if dice > 0.995 else max(revision - 1000, 1))


class Chaos:
    def __init__(self, settings, folder):
        self.settings, self.folder, self.random = settings, folder, random.Random(settings.seed)
        self.members = [rig.Member(settings.member, folder, f"n{i}", ["--heartbeat-interval=100", "--election-timeout=1000"]) for i in (1, 2, 3)]
        self.cluster = rig.cluster_of(self.members)
        self.store = s3.Minio(settings.minio, folder, "etcd") if settings.minio else s3.Mock(page=200)
        self.front = s3.Front(self.store, period=13, slowest=2)
        self.archive = rig.Archive(f"{folder}/archive" if settings.to_folder else f"s3://{s3.BUCKET}/etcd", folder, self.front.env)
        self.archive.snapctl("keygen", f"{folder}/key")
        self.key = ("--decrypt-with", f"{folder}/key")
        self.archiver = self.archive.archiver(self.members, "--every", "1s", "--base-every", f"{max(settings.seconds // 10, 10)}s", "--hash-every", "5s",
                                              "--encrypt-to", f"{folder}/key.pub")
        self.load = rig.Process([LOAD, "--endpoints", ",".join(member.address for member in self.members), "--out", f"{folder}/history",
                                 "--clients", str(settings.clients), "--keys", str(KEYS)], f"{folder}/load.log")
        self.extras = Extras(self.members, settings.seed)
        self.calls = []

    def strike(self):
        victims = {"archiver": [self.archiver], "member": [self.random.choice(self.members)], "store": [self.store], "all members": self.members,
                   "everything": [self.archiver, self.store, *self.members]}
        name = self.random.choices(list(victims), (5, 5, 0 if self.settings.to_folder else 2, 1, 1))[0]
        assert self.archiver.child.poll() is None, "the archiver ended by itself"
        for victim in victims[name]:
            victim.stop()
        time.sleep(self.random.uniform(0, 4))
        for victim in victims[name]:
            victim.start()
        time.sleep(self.random.expovariate(1 / 6))
        return name

    def rage(self):
        for process in (*self.members, self.archiver):
            process.start()
        self.archive.caught_up()
        self.load.start()
        self.extras.start()
        kills, end = collections.Counter(), time.monotonic() + self.settings.seconds
        while time.monotonic() < end:
            kills[self.strike()] += 1
        self.archive.caught_up()
        time.sleep(self.random.uniform(0, 3))
        for process in (self.archiver, *self.members):
            process.stop()
        self.extras.over.set()
        self.extras.join()
        assert self.load.stop(signal.SIGTERM) == 0, self.load.said()
        for member in self.members:
            shutil.rmtree(member.data)
        time.sleep(self.front.slowest + 1)  # a last segment may still be on its way
        self.front.slowest = 0.1
        with open(f"{self.folder}/history", encoding="utf-8") as lines:
            self.calls = [Call(*line.rstrip("\n").split("\t")) for line in lines]
        print(f"killed {dict(kills)}; {self.load.said().strip()}")

    def check_by_model(self, revision, keys):
        """The calls up to `revision`, followed by reads that give `keys`, must be linearizable."""
        writes = [call for call in self.calls if is_write(call) and int(call.revision) <= revision]
        last_start = max((int(call.start) for call in writes), default=0)
        others = [call for call in self.calls if not is_write(call) and (call.outcome != "ok" or int(call.end) < last_start)]
        now, reads = time.monotonic_ns(), []
        for name in (f"load/{i}" for i in range(KEYS)):
            found = keys.get(rig.coded(name))
            reads.append(Call(0, "get", "ok", "restored", now, now + 1, in_hex(rig.coded(name)), "=", "-", in_hex(found[0]) if found else "-", 0,
                              found[2] if found else 0))
        with open(f"{self.folder}/restored-history", "w", encoding="utf-8") as out:
            out.writelines("\t".join(map(str, call)) + "\n" for call in writes + others + reads)
        verdict = subprocess.run([LOAD, "--check", out.name], capture_output=True, text=True, check=False)
        assert verdict.stdout.endswith(": linearizable\n"), f"at revision {revision}: {verdict.stdout}{verdict.stderr}"

    def check_end(self, status):
        made = self.archive.lines("restore", "--from", self.archive.address, "--all-members", "--initial-cluster", self.cluster, "--data-dir", self.folder, *self.key)
        assert made[0]["archivedRevision"] == status["revision"]
        for member in self.members:
            member.start()
        for member in self.members:
            self.check_by_model(status["revision"], rig.soon(member.keys, "it serves"))
        rig.soon(lambda: not any(kv[4] for kv in self.members[0].keys().values()) or time.sleep(1), "the keys with a lease run out")
        for member in self.members:
            member.stop()
        lost = [call for call in self.calls if is_write(call) and int(call.revision) > status["revision"]]
        complete = rig.seconds_of(status["time"]) - time.time() + time.monotonic()
        assert all(int(call.end) / 1e9 > complete - 0.01 for call in lost), "a write from before the archive's end is lost"
        print(f"three members restored to revision {status['revision']}: linearizable; {len(lost)} writes came after the archive's end")

    def check_past(self, status):
        def timeline_of(revision):
            return next((span["timeline"] for span in status["spans"] if span["firstRevision"] < revision <= span["lastRevision"]), None)
        changes = {change["revision"]: change for change in self.archive.lines("history", self.archive.address, "--prefix", "load/", *self.key)}
        writes = [call for call in self.calls if is_write(call) and timeline_of(int(call.revision))]
        for call in writes:
            change = changes[int(call.revision)]
            assert (in_hex(change["key"]), in_hex(change.get("value", ""))) == (call.key, call.argument), f"{call} is archived as {change}"
        held = [revision for revision in self.extras.states if timeline_of(revision)]
        sample = self.random.sample(held, min(len(held), 20))
        for revision in sample:
            assert self.archive.keys("--rev", revision, "--timeline", timeline_of(revision), *self.key) == self.extras.states[revision], revision
        reasons = [span["reason"] for span in status["spans"][1:]]
        assert writes and sample and all("compacted" in reason or "had none" in reason or "recognise" in reason for reason in reasons), reasons
        print(f"{len(writes)} writes found in the archive, {len(sample)} past states alike; new timelines: {reasons}")

    def check_damage(self):
        """Of the objects that the end needs. In a folder, where the test can reach them."""
        archive = rig.Archive(f"{self.folder}/archive", self.folder)
        for key, content in self.store.objects.items():
            path = f"{archive.address}/{key.removeprefix('etcd/')}"
            os.makedirs(os.path.dirname(path), exist_ok=True)
            write(path, content)
        base = max(glob.glob(f"{archive.address}/*/*.base"))
        paths = [base] + [path for path in glob.glob(f"{os.path.dirname(base)}/*.seg") if path > base]
        right = archive.snapctl("extract", archive.address, *self.key).stdout
        for path in paths:
            with open(path, "rb") as file:
                sound = file.read()
            at = self.random.randrange(len(sound))
            write(path, self.random.choice((sound[:at], sound[:at] + bytes([sound[at] ^ 1 << self.random.randrange(8)]) + sound[at + 1:])))
            done = archive.snapctl("extract", archive.address, *self.key, code=None)
            assert path in done.stderr and (done.returncode == 4 or (path == base and done.stdout == right)), f"{path} at {at}: {done.stderr}"
            write(path, sound)
        print(f"{len(paths)} objects cut or flipped: each named")

    def run(self):
        self.rage()
        self.archive.snapctl("verify", self.archive.address)
        status = self.archive.status()
        self.check_end(status)
        self.check_past(status)
        print(self.archive.snapctl("drill", self.archive.address, "--member", self.settings.member, *self.key).stdout.strip())
        if not self.settings.minio:
            self.check_damage()
        self.store.stop()
        print(f"{self.front.requests} requests to the store, {self.front.later_pages} of them for later pages of a listing")


def write(path, content):
    with open(path, "wb") as file:
        file.write(content)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=int, default=18 * int(os.environ.get("TRUSS_SOAK_PERCENT", 100)), help="of killing (1800)")
    parser.add_argument("--member", default=rig.OURS, help="the cluster's program: ours, or any etcd")
    parser.add_argument("--minio", help="MinIO's program, in place of the mock")
    parser.add_argument("--to-folder", action="store_true", help="archive to a folder")
    parser.add_argument("--clients", type=int, default=2, help="each makes 20 calls a second")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30))
    settings = parser.parse_args()
    sys.stdout.reconfigure(line_buffering=True)
    folder = tempfile.mkdtemp(prefix="archive-chaos-")
    print(f"seed {settings.seed}; after a failure all stays in {folder}")
    Chaos(settings, folder).run()
    shutil.rmtree(folder)
    print("PASSED")


if __name__ == "__main__":
    main()

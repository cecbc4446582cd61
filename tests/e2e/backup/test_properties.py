"""Random sequences of faults around two archivers and two clusters with the same ID.

Every read of the archive must return a state that the right cluster had at the requested point, or fail with a reason.
A seed fixes the sequence of actions. It does not fix the scheduling of the processes.
"""
import dataclasses
import os
import random
import re
import time

import pytest

from e2e.backup.archive import Clock, compact, records, transact, twin_of, utc
from harness import wait_for

MONTH = 30 * 86400
STEPS = 24
# A revision's time is its arrival at the archiver. With --every=50ms, a delay of more than 0.57 s makes --at fail.
ACCURACY = 0.6
FIRST_SEED = int(os.environ.get("TRUSS_SEED", 100))
LONG_SEEDS = [pytest.param(FIRST_SEED + i, marks=pytest.mark.long) for i in range(int(os.environ.get("TRUSS_ROUNDS", 40)))]


@dataclasses.dataclass
class State:
    requested: float  # The cluster cannot have had this state earlier.
    acknowledged: float  # The cluster had this state by then.
    revision: int
    records: dict


class World:
    def __init__(self, lab, member, bucket, archive, seed):
        self.random, self.member, self.store, self.archive = random.Random(seed), member, bucket.backend, archive
        self.encrypt, self.decrypt = archive.keygen() if seed % 2 else ((), ())
        self.twin, self.clocks, self.states, self.intruders = twin_of(lab, member), [Clock(lab), Clock(lab)], [], []
        self.twin.put("owner", "the other cluster")
        self.change(lambda: member.put("owner", "right"))
        self.flags = ("--base-every=700ms", "--keep=3s", *self.encrypt)
        self.archivers = [archive.follow(member, *self.flags, env=clock.env) for clock in self.clocks]

    def change(self, action):
        requested = time.time()
        action()
        self.states.append(State(requested, time.time(), self.member.revision(), records(self.member)))

    def write(self):
        for _ in range(self.random.randint(1, 4)):
            key, deleted = self.random.sample("abcdef", 2)
            value = self.random.randbytes(self.random.randint(4, 40)).hex()
            self.change(lambda: transact(self.member, {key: value}, deleted if self.random.random() < 0.3 else None))  # noqa: B023
            self.twin.put(key, value[::-1])

    def compact(self):
        self.write()
        compact(self.member, self.member.revision())

    def restore_snapshot(self):
        snapshot = self.archive.save(self.member)
        self.write()
        if self.encrypt:  # An encrypted archive accepts a restored snapshot only with --new-timeline.
            self.settle()
            for archiver in self.archivers:
                archiver.kill()
        self.change(lambda: self.archive.replace(self.member, snapshot, "--keep-revisions"))
        self.write()
        if self.encrypt:
            self.archive.finish(self.follow_in_new_timeline())
        self.settle()

    def follow_in_new_timeline(self):
        last = max(int(re.search(r"timeline-(\d+)", name)[1]) for name in list(self.store.objects))
        return self.archive.follow(self.member, *self.flags, f"--new-timeline={last + 1}")

    def restore_archive(self):
        self.settle()
        self.change(lambda: self.archive.replace(self.member, self.archive.address, *self.decrypt))
        assert self.states[-1].records == self.states[-2].records
        self.settle()

    def restart_archiver(self):
        archiver = self.random.choice(self.archivers)
        archiver.kill()
        archiver.launch()

    def freeze_archiver(self):
        archiver = self.random.choice(self.archivers)
        archiver.pause() if self.random.random() < 0.6 else archiver.resume()

    def jump_clock(self):
        self.random.choice(self.clocks).set(self.random.choice((0, MONTH, -MONTH)))

    def toggle_store(self):
        self.store.up = not self.store.up

    def intrude(self):
        self.intruders.append(self.archive.spawn([self.twin], "--base-every=100ms", "--keep=1ms", "--keep-bases=1", *self.encrypt))

    def settle(self):
        """Ends all faults, and checks that the archive catches up with the cluster."""
        self.store.start()
        for archiver, clock in zip(self.archivers, self.clocks, strict=True):
            clock.set(0)
            if not archiver.running:  # An archiver exits if the cluster is restored while it starts and the other one still writes.
                archiver.launch()
            archiver.resume()
        self.archive.caught_up()
        wait_for(lambda: self.archive.extract(*self.decrypt, code=None)[1] == self.states[-1].records, "the archive to hold the latest state")

    def read(self):
        if not self.store.up:
            return
        target = self.random.choice(self.states[-12:])
        moment = min(target.acknowledged + self.random.uniform(0, 1), time.time())
        by_revision, by_time = ("--rev", target.revision), ("--at", utc(moment))
        for flags in (), by_revision, by_time:
            result, found = self.archive.extract(*flags, *self.decrypt, code=None)
            if result.code != 0:
                assert result.code in (2, 4, 5) and result.err.startswith("snapctl: "), result
                continue
            allowed = [state for state in self.states if flags != by_revision or state.revision == target.revision]
            if flags == by_time:
                allowed = [state for state in allowed if state.requested <= moment + 0.002]
                certain = [i for i, state in enumerate(allowed) if state.acknowledged < moment - ACCURACY]
                allowed = allowed[certain[-1] if certain and "clock had jumped" not in result.err else 0:]
            assert found in [state.records for state in allowed], f"get {flags} returned a wrong state: {result.err}"


@pytest.mark.parametrize("seed", [1, 2, *LONG_SEEDS])
def test_every_restore_is_right_or_fails(lab, member, bucket, bucket_archive, seed):
    world = World(lab, member, bucket, bucket_archive, seed)
    weights = {world.write: 5, world.read: 4, world.compact: 1, world.restore_snapshot: 1, world.restore_archive: 1, world.restart_archiver: 2,
               world.freeze_archiver: 2, world.jump_clock: 3, world.toggle_store: 2, world.intrude: 1}
    for action in world.random.choices(list(weights), list(weights.values()), k=STEPS):
        print(utc(time.time()), action.__name__)
        action()
        time.sleep(world.random.uniform(0, 0.2))
    world.settle()
    for _ in range(3):
        world.read()
    assert [intruder.wait() for intruder in world.intruders] == [5] * len(world.intruders)
    for archiver in world.archivers:
        archiver.stop()
    bucket_archive.command("verify")
    bucket_archive.drill(member, *world.decrypt)

"""`--auto-disarm` recovers within 60 seconds from any layout of a full quota whose live keys take less than 75% of it.

A seed determines the layout, the size of the cluster, and a complication. TRUSS_SEEDS=FIRST:END[:STEP] selects the seeds of the long test.
"""
import concurrent.futures
import math
import multiprocessing
import os
import random
import shutil
import time

import pytest

from e2e.cluster.snapshot_download import SnapshotDownload
from e2e.cluster.test_full_disk import wait_for_next_segment
from harness import TRUSS, wait_for
from harness.clients import GatewayError
from harness.faults import SmallDisk
from harness.lab import Lab

pytestmark = pytest.mark.isolated

LONG_SEEDS = range(*map(int, os.environ.get("TRUSS_SEEDS", "1:201").split(":")))
CONCURRENT_LAYOUTS = 8
MAX_LIVE_SHARE, MAX_LIVE_SHARE_IN_PLACE = 0.74, 0.73
COMPLICATIONS = ["none", "no room for a copy", "stalled download", "restart"]


def stored_bytes(size):
    """Returns an upper bound of the space that a value takes in a defragmented database."""
    return min(2 * size + 200, size + 2200)


class QuotaIsFull(Exception):
    pass


class Layout:
    """A cluster whose quota is full."""

    def __init__(self, lab, seed):
        self.random = dice = random.Random(seed)
        self.quota, self.complication = dice.choice([4, 8, 16]) << 20, COMPLICATIONS[seed % len(COMPLICATIONS)]
        max_share = MAX_LIVE_SHARE
        if self.complication == "no room for a copy":
            max_share = MAX_LIVE_SHARE_IN_PLACE
            self.quota = min(self.quota, 8 << 20)  # The writes must fit into the first WAL segment.
        share = dice.uniform(0.05, 0.9)
        self.live_budget, self.live, self.is_dense = self.quota * min(share, max_share), {}, share > MAX_LIVE_SHARE
        self.cluster = lab.cluster(*[TRUSS] * dice.choice([1, 1, 3]), start=False,
                                   flags=("--auto-disarm", f"--quota-backend-bytes={self.quota}"))
        self.name = f"seed {seed} ({len(self.cluster)} members, {self.quota >> 20} MiB, {self.complication}{', dense' * self.is_dense})"
        disks = [SmallDisk(lab, member.data, 200) for member in self.cluster if self.complication == "no room for a copy"]
        self.member = dice.choice(list(self.cluster.start()))
        self.call("kv/put", key=b"compact_rev_key")
        for disk, member in zip(disks, self.cluster):
            # A filler that ran later, or before these allocations, could take the member's reserve and really fill its disk.
            wait_for_next_segment(member)
            wait_for(lambda member=member: member.metrics()["truss_disk_reserve_bytes"] > 25 << 20, "the disk reserve")
            with open(disk.path / "filler", "wb") as filler:
                os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(disk.path).free - self.quota - (7 << 20))
        self.fill()
        self.full_at = time.monotonic()
        if self.complication == "restart":
            leader = self.cluster.leader()
            leader.kill()
            leader.start()

    def fill(self):
        """Writes phases with different sizes and patterns of live values, and then updates one key until the quota is full."""
        dice, largest = self.random, min(self.quota // 16, 1_000_000)
        phases = dice.randint(1, 4)
        # The phases alone rarely leave more than half of the quota live.
        base_bytes = self.is_dense * (self.live_budget - self.quota / 12)
        if self.is_dense:
            self.write_phase("base", base_bytes, dice.uniform(largest / 16, largest / 4), all_live=True)
        with pytest.raises(QuotaIsFull):
            for phase in range(phases):
                typical = math.exp(dice.uniform(math.log(300), math.log(largest / 2)))
                self.write_phase(phase, (self.quota - base_bytes) * dice.uniform(0.3, 0.7) / phases, typical)
                if dice.random() < 0.2:
                    wait_for(lambda: self.member.call("kv/compaction", revision=self.member.put("compact_rev_key"), physical=True), "a compaction")
            if self.complication == "stalled download":
                self.download = SnapshotDownload(dice.choice(list(self.cluster)))
            size = int(largest * (1 if self.is_dense else dice.choice([0.1, 0.5, 1])))
            for _ in range(3 * self.quota // size):
                self.call("kv/put", key=b"updated", value=b"v" * size)

    def write_phase(self, phase, total_bytes, typical, all_live=False):
        """Writes alternating runs of live values and of values that a later deletion turns into history."""
        dice = self.random
        live_run, dead_run, spread = dice.randint(1, 20), dice.randint(1, 40), dice.choice([0, 0.5, 0.9])
        puts, batch_bytes = [], 0
        for number in range(int(total_bytes / stored_bytes(typical)) + 1):
            size = int(typical * dice.uniform(1 - spread, 1 + spread))
            # The last value of the updated key is live too.
            fits = stored_bytes(size) + self.quota / 16 <= self.live_budget
            is_live = fits and (all_live or number % (live_run + dead_run) < live_run or self.live_budget > self.quota / 2)
            key = f"{'live' if is_live else 'dead'}/{phase}/{number}"
            self.live_budget -= is_live * stored_bytes(size)
            puts.append((key, size))
            batch_bytes += size
            if len(puts) == 100 or batch_bytes > 200_000:
                self.write(puts)
                puts, batch_bytes = [], 0
        self.write(puts)

    def write(self, puts):
        self.call("kv/txn", success=[{"request_put": {"key": key.encode(), "value": b"v" * size}} for key, size in puts])
        self.live.update((key, size) for key, size in puts if key.startswith("live"))
        self.call("kv/deleterange", key=b"dead/", range_end=b"dead0")

    def call(self, path, **request):
        """Repeats a request that an election has interrupted."""
        def attempt():
            try:
                return self.member.call(path, **request)
            except GatewayError as error:
                raise QuotaIsFull if "database space exceeded" in str(error) else error from None
        return wait_for(attempt, f"a response to {path}")

    def recover(self):
        """Returns the seconds from the first rejected write until every member accepts writes and has no alarm."""
        def accepts_writes():
            time.sleep(0.25)
            return not self.member.call("maintenance/alarm").get("alarms") and all(member.put("probe", "v" * 1000) for member in self.cluster)
        wait_for(lambda: self.member.call("maintenance/alarm").get("alarms") or "alarm disarmed" in self.member.full_log, f"the alarm of {self.name}")
        wait_for(accepts_writes, f"writes to resume with {self.name}", 60)
        seconds = time.monotonic() - self.full_at
        stored = self.call("kv/range", key=b"live/", range_end=b"live0", count_only=True)
        assert int(stored.get("count", 0)) >= len(self.live), self.name
        wait_for(self.cluster.assert_same_hashes, f"the hashes of {self.name}")
        return seconds, self.name


def fill_and_recover(seed):
    with Lab() as lab:
        try:
            return Layout(lab, seed).recover()
        except Exception as error:
            raise AssertionError(f"seed {seed} failed: {error}\n{lab.log_tails(15)}") from error


@pytest.mark.parametrize("seeds", [pytest.param(range(1, 5), id="short"), pytest.param(LONG_SEEDS, id="long", marks=pytest.mark.long)])
def test_every_layout_recovers(seeds):
    results, count = [], len(seeds)
    with concurrent.futures.ProcessPoolExecutor(min(count, CONCURRENT_LAYOUTS), multiprocessing.get_context("fork")) as pool:
        for seconds, name in pool.map(fill_and_recover, seeds):
            print(f"{name}: {seconds:.1f} s", flush=True)
            results.append((seconds, name))
    results.sort()
    print(f"{count} layouts recovered: the median in {results[count // 2][0]:.1f} s, the slowest in {results[-1][0]:.1f} s with {results[-1][1]}")

"""Ordinary clients that fit into the memory limit are served. A member without a limit shows how much they need.

A seed chooses the clients, their sizes and their connections. TRUSS_SEED is the first seed of the long test.
"""
import asyncio
import math
import random
import shutil

import pytest

from e2e.security.exposure import MIB, NOT_SANITIZED
from e2e.security.http2 import PUT, RANGE, WATCH, message
from e2e.security.memory_clients import FIRST_SEED, IS_SANITIZED, RANGE_STREAM, Clients, limited_member, prefix, put, revision, watch
from e2e.security.protobuf import number, parse, part

pytestmark = NOT_SANITIZED
LOADS = ["slow_lists", "watches", "slow_lists", "streams", "slow_lists", "slow_replays", "puts"]
LOADS_MIB = [70, 150, 340, 720]
LIST_SECONDS = 60  # A slow list would take this long. It is read at full speed once the prompt clients have finished.
ROUNDS = 5


class Mix:
    """One load that needs about `mib` MiB, a little of each other load, and clients that expect prompt responses.

    Each load begins its work, and returns the coroutines that finish it.
    """

    def __init__(self, seed, load, mib):
        self.rng, self.load, self.size, self.lists = random.Random(seed), load, mib * MIB, []
        self.is_proxied, self.has_tls = self.rng.random() < 0.4, self.rng.random() < 0.4
        self.value_bytes, self.count = self.rng.choice([1_000, 5_000, 100_000]), self.rng.choice([25, 100, 200])
        self.keys = max(self.size // self.count if load == "slow_lists" else 2 * MIB, MIB // 2) // self.value_bytes

    async def slow_lists(self, clients, size):
        each = self.keys * self.value_bytes
        self.lists = [await clients.begin_list(b"data", 0, each / LIST_SECONDS) for _ in range(max(1, size // each))]
        await clients.settle(self.lists)
        return [self.finish_list(call) for call in self.lists]

    async def finish_list(self, call):
        assert await call.finish() > self.keys * self.value_bytes

    async def watches(self, clients, size):
        key_bytes = max(50, size // 30_000)
        calls = [(await clients.dial()).open(WATCH) for _ in range(self.rng.choice([1, 1, 20]))]
        await asyncio.gather(*(clients.add_watches(call, size // (700 + 3 * key_bytes) // len(calls), key_bytes) for call in calls))
        return []

    async def streams(self, clients, size):
        key_bytes, links = size // 30_000, [await clients.dial() for _ in range(self.rng.choice([1, 50]))]
        for _ in range(size // (7_000 + 3 * key_bytes) // 50):
            await asyncio.gather(*(clients.add_watches(links[index % len(links)].open(WATCH), 1, key_bytes + 9) for index in range(50)))
        return []

    async def slow_replays(self, clients, size):
        starts = [self.rng.randrange(len(self.history)) for _ in range(max(1, min(size // MIB, 300)))]
        calls = [await clients.begin_watch(prefix(b"data"), self.history[start], self.rng.random() < 0.5, 20_000) for start in starts]
        return [clients.expect(call, self.history[start:]) for call, start in zip(calls, starts)]

    async def puts(self, clients, size):
        each = self.rng.choice([30_000, 200_000, 1_000_000])
        count = max(1, size // 4 // each)
        links = [await clients.dial() for _ in range(min(count, self.rng.choice([1, 20, 500])))]
        watcher = await clients.begin_watch(prefix(b"burst"), rate=self.rng.choice([None, 50_000]))
        calls = {links[index % len(links)].open(PUT): message(put(b"burst/%d" % index, each)) for index in range(count)}
        # The puts end together. Otherwise, the peak would depend on how many of them the member finishes while the others arrive.
        await asyncio.gather(*(call.send_bytes(body[:-1]) for call, body in calls.items()))
        await asyncio.gather(*(call.send_bytes(body[-1:], end=True) for call, body in calls.items()))
        return [clients.expect(watcher, sorted([revision(await call.next()) for call in calls]))]

    async def fast_lists(self, clients):
        for path in RANGE, RANGE_STREAM:
            await self.finish_list(await clients.begin_list(b"data", 0, path=path))

    async def prompt_clients(self, clients, established):
        writer, reader = await clients.dial(), await clients.dial()
        lease = (await writer.call("/etcdserverpb.Lease/LeaseGrant", number(1, 600)))[2][0]
        for size in [300_000] + [self.rng.choice([10, 5_000, 60_000, 1_000_000]) for _ in range(ROUNDS - 1)]:
            written = revision(await writer.call(PUT, put(b"config", size)))
            await clients.expect(established, [written])
            resumed = await clients.begin(WATCH, watch(part(1, b"config"), written, True), link=reader)
            await clients.expect(resumed, [written])
            resumed.cancel()
            await writer.call(PUT, put(b"small", 50_000))
            assert len(parse((await reader.call(RANGE, part(1, b"small")))[2][0])[5][0]) == 50_000
            await clients.hand_over_lock(writer, reader, b"lock")
            assert (await writer.call("/etcdserverpb.Lease/LeaseKeepAlive", number(1, lease)))[3] == [600]
            assert (await asyncio.to_thread(clients.member.http, "/health")).status == 200

    async def scenario(self, clients):
        self.history = await clients.fill(b"data", self.keys, self.value_bytes)
        established, rest = await clients.begin_watch(part(1, b"config")), []
        for name in [*sorted(set(LOADS) - {self.load}), self.load]:
            rest += map(asyncio.create_task, await getattr(self, name)(clients, self.size if name == self.load else 2 * MIB))
        rest.append(asyncio.create_task(self.fast_lists(clients)))
        await self.prompt_clients(clients, established)
        if self.load == "slow_lists":
            assert not any(call.ended.is_set() for call in self.lists), "a list ended before the events and the lock handovers"
        clients.hurry()
        await asyncio.gather(*rest)
        assert await clients.metric("rejections_total") == 0
        self.delayed = await clients.metric("delayed_requests_total")

    def run(self, lab, limit_mib, in_cgroup=False):
        member = limited_member(lab, limit_mib, in_cgroup, tls=lab.mutual_tls if self.has_tls else None)
        peak = Clients(member, self.is_proxied).run(self.scenario)
        print(f"{self.load}, proxy {self.is_proxied}, TLS {self.has_tls}: peak {peak:.0f} of {limit_mib} MiB, {self.delayed:.0f} waits")
        assert not limit_mib or IS_SANITIZED or peak < limit_mib
        member.stop()
        shutil.rmtree(member.data)
        return peak


def check_mix(lab, seed, load, mib, in_cgroup=False):
    peak = Mix(seed, load, mib).run(lab, 0)
    Mix(seed, load, mib).run(lab, math.ceil(1.3 * peak + 24), in_cgroup)
    if load == "slow_lists":
        tight = Mix(seed, load, mib)
        tight.run(lab, int(0.8 * peak), in_cgroup)
        assert tight.delayed > 0


@pytest.mark.parametrize(("seed", "load", "mib"), [(1, "watches", 150), (6, "slow_lists", 150)])
def test_sample(lab, seed, load, mib):
    check_mix(lab, seed, load, mib)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(FIRST_SEED, FIRST_SEED + 30))
def test_seeded_mix(lab, seed):
    check_mix(lab, seed, LOADS[seed % len(LOADS)], LOADS_MIB[seed % len(LOADS_MIB)], in_cgroup=seed % 3 == 0 and not IS_SANITIZED)

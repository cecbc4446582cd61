"""The requests and the clients with which the memory limit is tested."""
import asyncio
import contextlib
import os
import resource

from e2e.security import async_grpc
from e2e.security.exposure import MIB
from e2e.security.http2 import PUT, RANGE, WATCH
from e2e.security.protobuf import number, parse, part
from harness import TIMEOUT, TRUSS
from harness.containers import container

DELETE, TXN, COMPACT = "/etcdserverpb.KV/DeleteRange", "/etcdserverpb.KV/Txn", "/etcdserverpb.KV/Compact"
RANGE_STREAM = "/etcdserverpb.KV/RangeStream"
FIRST_SEED = int(os.environ.get("TRUSS_SEED", "100"))
IS_SANITIZED = bool(os.environ.get("TRUSS_SANITIZE"))  # A sanitizer's allocator keeps freed memory, so no bound holds.
STEP_SECONDS = 0.2  # A slow client reads this often.


def put(key, size):
    return part(1, key) + part(2, b"v" * size)


def prefix(name):
    return part(1, name + b"/") + part(2, name + b"0")


def watch(keys, start=0, previous=False):
    return part(1, keys + number(3, start) + number(6, previous))


def revision(response):
    return parse(response[1][0])[3][0]


def revisions(response):
    assert not response[4], f"a watch was canceled: {response[6] or 'compacted'}"
    return [parse(parse(event)[2][0])[3][0] for event in response[11]]


def limited_member(lab, mib, in_cgroup=False, syncs=False, **options):
    """Starts a member with a limit of `mib` MiB, or with none if that is 0. In a cgroup, the member must find the limit itself."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    flags = [f"--unsafe-no-fsync={not syncs}", "--quota-backend-bytes=8000000000"]
    if in_cgroup:
        return lab.member(TRUSS, *flags, wrapper=container(lab, f"member-{mib}", 2000, mib), **options)
    return lab.member(TRUSS, *flags, f"--memory-limit={mib * MIB}", **options)


class Clients:
    """The clients of one member. With `is_proxied`, they all share one connection. Each method fails on any error."""

    def __init__(self, member, is_proxied=False):
        self.member, self.is_proxied, self.links, self.slow_calls, self.peak = member, is_proxied, [], {}, 0

    def run(self, scenario):
        """Runs the coroutine function, and returns the member's peak of anonymous memory in MiB."""
        async def main():
            background = [asyncio.create_task(task) for task in (self._measure(), self._read_slowly())]
            try:
                self.admin = await self.dial()
                await asyncio.wait_for(scenario(self), TIMEOUT * (5 if IS_SANITIZED else 1))
            finally:
                for task in background:
                    task.cancel()
                for link in self.links:
                    link.transport.abort()
        asyncio.run(main())
        return self.peak / MIB

    def used(self):
        """Returns the anonymous memory, without that of a sanitizer."""
        return self.member.metrics()["truss_memory_used_bytes"] if IS_SANITIZED else self.member.memory("RssAnon")

    async def metric(self, name):
        return (await asyncio.to_thread(self.member.metrics))[f"truss_memory_{name}"]

    async def dial(self, host=None, **options):
        """Without a `host`, consecutive clients come from different loopback addresses."""
        if not (self.is_proxied and self.links):
            self.links.append(await async_grpc.dial(self.member, host or f"127.0.0.{len(self.links) % 200 + 1}", **options))
        return self.links[-1]

    async def fill(self, name, count, size):
        """Writes `count` keys below `name`, and returns the revisions."""
        batch, written = max(1, min(100, 200_000 // size)), []
        for first in range(0, count, batch):
            keys = (b"%s/%06d" % (name, index) for index in range(first, min(count, first + batch)))
            written.append(revision(await self.admin.call(TXN, b"".join(part(2, part(2, put(key, size))) for key in keys))))
        return written

    async def begin(self, path, request, rate=None, link=None, discards=False):
        """Begins a call that is read at `rate` bytes per second until hurry() is called. None is fast, and 0 is stalled."""
        call = (link or await self.dial()).open(path, is_slow=rate is not None, discards=discards)
        if rate is not None:
            self.slow_calls[call] = int(rate * STEP_SECONDS)
        return await call.send(request, end=path != WATCH)

    async def begin_list(self, name, count, rate=None, link=None, path=RANGE):
        return await self.begin(path, prefix(name) + number(3, count), rate, link, discards=True)

    async def begin_watch(self, keys, start=0, previous=False, rate=None, link=None):
        call = await self.begin(WATCH, watch(keys, start, previous), rate, link)
        assert revisions(await call.next()) == []
        return call

    async def settle(self, calls):
        """Waits until each of the calls has begun to receive its response, or waits for memory."""
        while sum(not call.begun.is_set() for call in calls) > await self.metric("waiting_requests"):
            await asyncio.sleep(0.1)

    def stall(self):
        self.slow_calls = {}

    def hurry(self):
        for call in self.slow_calls:
            call.widen()
        self.slow_calls = {}

    async def add_watches(self, call, count, key_bytes=50):
        for first in range(0, count, 20):
            await call.send(*(watch(part(1, os.urandom(key_bytes))) for _ in range(first, min(count, first + 20))))
            for _ in range(first, min(count, first + 20)):
                assert revisions(await call.next()) == []

    async def expect(self, call, wanted):
        """Receives the events of exactly these revisions."""
        received = []
        while received[-1:] < wanted[-1:]:
            received += dict.fromkeys(revisions(await call.next()))
        assert received == wanted

    async def hand_over_lock(self, holder, waiter, key):
        """Waits for a lock as etcd's Go client does: it watches the holder's key from the revision at which it has read it."""
        await holder.call(PUT, put(key, 0))
        call = await self.begin_watch(part(1, key), revision(await waiter.call(RANGE, part(1, key))), link=waiter)
        released = revision(await holder.call(DELETE, part(1, key)))
        while released not in revisions(await call.next()):
            pass
        call.cancel()

    async def _measure(self):
        with contextlib.suppress(TypeError, OSError):  # If the member has exited, its clients report that.
            while True:
                self.peak = max(self.peak, self.used())
                await asyncio.sleep(0.1 if IS_SANITIZED else 0.005)

    async def _read_slowly(self):
        while True:
            for call, step in self.slow_calls.items():
                if step and call.begun.is_set():
                    call.allow(step)
            await asyncio.sleep(STEP_SECONDS)

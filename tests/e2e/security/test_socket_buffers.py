"""cgroup v2 charges socket buffers to the container. The tests show the member the files of such a cgroup, and keep its `sock` line current."""
import asyncio
import contextlib
from pathlib import Path

import pytest

from e2e.security.async_grpc import CallFailed
from e2e.security.exposure import MIB, NOT_SANITIZED
from e2e.security.http2 import PUT
from e2e.security.memory_clients import Clients, put
from e2e.security.protobuf import part
from harness import TRUSS, namespaces

pytestmark = [pytest.mark.isolated, *NOT_SANITIZED]
LIMIT_MIB = 128
CGROUP = Path("/sys/fs/cgroup")


def queued_bytes(member):
    rows = (line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:])
    return sum(int(queue, 16) for row in rows if row[1].endswith(f":{member.client_port:04X}") for queue in row[4].split(":"))


def peak_mib(lab, scenario):
    """Returns the peak of the member's anonymous memory and its socket queues together."""
    namespaces.configure(f"mount -t tmpfs none {CGROUP}", "can't mount in a namespace")
    (CGROUP / "memory.max").write_text(f"{LIMIT_MIB * MIB}\n")
    member, totals = lab.member(TRUSS), []

    async def measured(clients):
        work = asyncio.create_task(scenario(clients))
        while not work.done():
            queued = queued_bytes(member)
            totals.append(queued + member.memory("RssAnon"))
            (CGROUP / "next").write_text(f"sock {queued}\n")
            (CGROUP / "next").rename(CGROUP / "memory.stat")
            await asyncio.sleep(0.01)
        await work
    Clients(member).run(measured)
    return max(totals) / MIB


def test_a_burst_of_writes_stays_within_the_limit(lab):
    async def write(link):
        with contextlib.suppress(CallFailed):
            await link.call(PUT, put(b"flood", 500_000))

    async def scenario(clients):
        links = [await clients.dial() for _ in range(48)]
        await asyncio.gather(*(write(link) for link in links for _ in range(12)))
        await clients.admin.call(PUT, put(b"afterwards", 100))
    assert peak_mib(lab, scenario) < LIMIT_MIB


def test_watchers_that_do_not_read_their_sockets_stay_within_the_limit(lab):
    async def scenario(clients):
        for _ in range(700):
            link = await clients.dial()
            await clients.begin_watch(part(1, b"watched"), link=link)
            link.transport.pause_reading()
        for _ in range(100):
            await clients.admin.call(PUT, put(b"watched", 10_000))
            await asyncio.sleep(0.02)
    assert peak_mib(lab, scenario) < LIMIT_MIB

"""The scenarios of the section environments. A function's docstring describes it on the page, with the arguments filled in."""
import dataclasses
import inspect
import time
from collections.abc import Callable
from typing import Any

from e2e.proxy.balancers import start_haproxy
from harness import wait_for

from .deployment import FAR, TIMEOUT, VOTERS, Client, Deployment, DiskLimits
from .restart import set_page_cache

DISKS = {"small": DiskLimits(120, 25, 2), "medium": DiskLimits(500, 100, 2)}
LATENCY, THROUGHPUT, DURATION = ("p50_ms", "p99_ms"), ("per_s", "p99_ms"), ("seconds",)

# The end of a figure's name is its unit. Higher is better only for `per_s`.
Figures = dict[str, float]


@dataclasses.dataclass(frozen=True)
class Scenario:
    function: Callable[..., Figures]
    arguments: dict[str, Any]
    alone: bool  # It needs much CPU time, so nothing may run concurrently.
    extra: bool  # It runs only on request.

    @property
    def description(self) -> str:
        return " ".join(inspect.getdoc(self.function).split()).format(**self.arguments)


SCENARIOS: dict[str, Scenario] = {}


def scenario(name: str, alone: bool = False, extra: bool = False, **arguments: Any) -> Callable:
    def register(function: Callable[..., Figures]) -> Callable[..., Figures]:
        SCENARIOS[name] = Scenario(function, arguments, alone, extra)
        return function
    return register


def figures(label: str, client: Client, names: tuple[str, ...] = LATENCY) -> Figures:
    return {f"{label}_{name}": client.wait()[name] for name in names}


def light_client(site: Deployment, seconds: int, operation: str = "put", **options: Any) -> Client:
    return site.send(operation, rate=20, size=200, prefix="/light/", duration=f"{seconds}s", **options)


def seconds_of(work: Callable[[], object]) -> float:
    start = time.monotonic()
    work()
    return time.monotonic() - start


# --- Distance ------------------------------------------------------------------------------------

@scenario("steady-80ms")
def steady(site: Deployment) -> Figures:
    """A newly started follower gets 100 puts/s of 10 KB, while a light client reads from it."""
    site.network.link(VOTERS, VOTERS, 80)
    site.start()
    light_client(site, 8, "get", to=[1])
    return figures("put", site.send("put", to=[1], rate=100, size=10_000, duration="8s"))


@scenario("far-quorum")
def far_quorum(site: Deployment) -> Figures:
    """The followers are 2 ms and 80 ms away. The near one stops while the leader gets 150 puts/s of 10 KB."""
    site.network.link([0], [1], 2)
    site.network.link([0, 1], [2], 80)
    site.start()
    light_client(site, 10)
    writer = site.send("put", rate=150, size=10_000, duration="10s")
    time.sleep(3)
    site.cluster[1].stop()
    return figures("put", writer)


@scenario("bulk-small-disk", alone=True, round_trip=2, disk="small")
@scenario("bulk-medium-disk", alone=True, extra=True, round_trip=2, disk="medium")
@scenario("bulk-30ms", alone=True, round_trip=30)
@scenario("bulk-2ms", alone=True, extra=True, round_trip=2)
def bulk(site: Deployment, round_trip: int, disk: str | None = None) -> Figures:
    """A follower {round_trip} ms away serves a light client. It also gets 500 concurrent puts of 10 KB, and then 1 KB puts from 300 writers."""
    site.network.link(VOTERS, VOTERS, round_trip)
    site.start(disks=VOTERS if disk else ())
    if disk:
        site.limit_disks(DISKS[disk])
    light = light_client(site, 9, to=[1])
    time.sleep(4)
    burst = figures("burst", site.send("put", to=[1], clients=500, count=500, size=10_000), DURATION)
    return burst | figures("puts", site.send("put", to=[1], clients=300, duration="4s"), THROUGHPUT) | figures("light_client", light)


@scenario("forwarded-80ms", alone=True)
def forwarded(site: Deployment) -> Figures:
    """After 45 small puts, a follower gets 80 puts/s of 70 KB."""
    site.network.link(VOTERS, VOTERS, 80)
    site.start()
    site.send("put", to=[1], count=45).wait()
    return figures("put", site.send("put", to=[1], rate=80, size=70_000, duration="8s"))


@scenario("follower-leases-80ms", alone=True, round_trip=80, count=15_000, member="a follower")
@scenario("leader-leases-80ms", alone=True, round_trip=80, count=15_000, member="the leader")
@scenario("leases-80ms", round_trip=80, count=5000, member="the leader")
@scenario("leases-30ms", alone=True, extra=True, round_trip=30, count=15_000, member="the leader")
def leases(site: Deployment, round_trip: int, count: int, member: str) -> Figures:
    """A client of {member} renews a single lease, and then keeps {count:,} leases of 5 s alive."""
    site.network.link(VOTERS, VOTERS, round_trip)
    site.start()
    to = [0 if member == "the leader" else 1]
    single = figures("single_renewal", site.send("renew", to=to, rate=30, duration="2s"), ("p50_ms",))
    return single | figures("renewals", site.client("leases", to=to, count=count, ttl=5, clients=count // 25, duration="12s"), ("per_s",))


@scenario("far-client")
def far_client(site: Deployment) -> Figures:
    """A client 80 ms from a single member puts 100 KB, lists 10 MB on a new and a used connection, and saves a snapshot."""
    site.network.link([0], [FAR], 80)
    site.start(1)
    site.fill(1000, 10_000)
    return (figures("put", site.send("put", on=FAR, size=100_000, count=11, prefix="/far/"), ("p50_ms",))
            | figures("first_list", site.send("list", on=FAR, count=1), DURATION)
            | figures("later_list", site.send("list", on=FAR, count=1, warm_up="2s"), DURATION)
            | figures("snapshot", site.send("snapshot", on=FAR, count=1, timeout="30s"), DURATION))


# --- Narrow links and proxies --------------------------------------------------------------------

@scenario("narrow-link")
def narrow_link(site: Deployment) -> Figures:
    """A light client reads from a follower that is 30 ms away, on a 10 Mbit/s link. The leader gets two bursts of 4 MB."""
    site.network.link([0, 1], [2], 30, megabits=10)
    site.start()
    site.send("put", to=[2], count=10).wait()
    reader = light_client(site, 20, "get", to=[2], timeout="5s")
    for pause in 1, 7:
        time.sleep(pause)
        site.fill(400, 10_000)
    return figures("get", reader)


@scenario("two-lists")
def two_lists(site: Deployment) -> Figures:
    """While a client lists 70 MB from a single member at 12 MB/s, it lists 100 small keys on the same connection."""
    site.network.link([0], [FAR], 2, megabits=96)
    site.start(1)
    site.fill(70, 1_000_000, prefix="/large/")
    site.fill(100, 50)
    reader = site.send("list", on=FAR, rate=10, duration="5s", beside_list="/large/", timeout="30s")
    return figures("small_list", reader) | {"large_list_seconds": reader.wait()["beside_list_seconds"]}


@scenario("haproxy", alone=True)
def behind_haproxy(site: Deployment) -> Figures:
    """A single member gets 12 concurrent puts of 1 MB through HAProxy with HTTP/2."""
    site.start(1)
    with site.network.on(0):
        port = start_haproxy(site.lab, site.cluster[0].client_port)
    return figures("puts", site.send("put", endpoints=f"127.0.0.1:{port}", clients=12, count=12, size=1_000_000), DURATION)


# --- Disks ---------------------------------------------------------------------------------------

@scenario("stalls-2s", length=2)
@scenario("stalls-1s", extra=True, length=1)
def stalls(site: Deployment, length: int) -> Figures:
    """A follower's disk stalls for {length} s in every 10 s. Three writers use its address, its loopback address and all members, respectively.
    Another client renews 10 leases through that follower."""
    site.start(disks=[1])
    options = {"rate": 10, "duration": "30s", "timeout": "5s"}
    writers = {"one_member": site.send("put", to=[1], **options),
               "loopback": site.send("put", to=[1], endpoints=f"127.0.0.1:{site.cluster[1].client_port}", **options),
               "all_members": site.send("put", to=VOTERS, **options)}
    site.client("leases", to=[1], count=10, ttl=10, duration="30s")
    for pause in 1, 10, 10:
        time.sleep(pause)
        site.disks[1].stall(length)
    return {f"{label}_p99_ms": writer.wait()["p99_ms"] for label, writer in writers.items()}


@scenario("slower-disk", alone=True, extra=True)
def slower_disk(site: Deployment) -> Figures:
    """One follower has the small disk and a light client, while 50 writers of 2 KB use the leader."""
    site.start(disks=[1])
    site.limit_disks(DISKS["small"])
    light = light_client(site, 8, to=[1])
    return figures("puts", site.send("put", clients=50, size=2000, duration="6s"), THROUGHPUT) | figures("light_client", light)


@scenario("quiet-small-disk", disk="small")
@scenario("quiet-medium-disk", extra=True, disk="medium")
def quiet(site: Deployment, disk: str) -> Figures:
    """A single member with 20 MB of data serves a light client, once the member's background maintenance has begun."""
    site.start(1, disks=[0])
    background_work_begins = time.monotonic() + 31
    site.fill(10_000, 2000)
    # Updates and a compaction scatter the pages, as in any database that has been in use.
    site.send("put-batch", keys=10_000, size=2000, batch=50, count=100, clients=2).wait()
    site.compact()
    time.sleep(max(0, background_work_begins - time.monotonic()))
    site.limit_disks(DISKS[disk])
    before = site.disks[0].operations
    return figures("put", light_client(site, 8)) | {"disk_iops": (site.disks[0].operations - before) / 8}


@scenario("large-writes")
def large_writes(site: Deployment) -> Figures:
    """A single member on the small disk serves a light client, and 800 puts of 100 KB from 16 writers. A compaction follows."""
    site.start(1, disks=[0])
    site.limit_disks(DISKS["small"])
    light = light_client(site, 8)
    writes = figures("puts", site.send("put", keys=100, size=100_000, clients=16, count=800), THROUGHPUT)
    # The database commits that a server has postponed must not count as part of the compaction.
    site.client("flush").wait()
    return writes | {"compaction_seconds": seconds_of(site.compact)} | figures("light_client", light)


@scenario("reboot", alone=True, extra=True, cache="evicted")
@scenario("restart", alone=True, cache="cached")
def restart(site: Deployment, cache: str) -> Figures:
    """After 200 MB of writes, a single member restarts on the small disk with its files {cache}. A client lists the remaining 10 MB."""
    site.start(1, disks=[0])
    member, disk = site.cluster[0], site.disks[0]
    for _ in range(10):
        site.fill(1000, 10_000)
        site.fill(1000, 10_000)
        site.compact()
    member.stop()
    if cache == "evicted":
        set_page_cache(member.data, cached=False)
    site.limit_disks(DISKS["small"])
    before = disk.bytes_read
    start = {"start_seconds": member.timed_start(), "reads_mb": (disk.bytes_read - before) / 1e6}
    return start | figures("list", site.send("list", count=1, timeout="60s"), DURATION)


@scenario("backup-after-reboot", alone=True, megabytes=80)
@scenario("large-backup-after-reboot", alone=True, extra=True, megabytes=300)
def backup_after_reboot(site: Deployment, megabytes: int) -> Figures:
    """A single member with {megabytes} MB restarts on the small disk with its files evicted. It then serves a light client, and sends a snapshot."""
    site.start(1, disks=[0])
    member = site.cluster[0]
    site.fill(100 * megabytes, 10_000)
    member.stop()
    set_page_cache(member.data, cached=False)
    site.limit_disks(DISKS["small"])
    start = {"start_seconds": member.timed_start()}
    light = light_client(site, 12)
    return start | figures("snapshot", site.send("snapshot", count=1, timeout="120s"), DURATION) | figures("light_client", light)


# --- Operations and containers -------------------------------------------------------------------

@scenario("join")
def join(site: Deployment) -> Figures:
    """A learner 30 ms away fetches 50 MB from a single member that serves a light client. Both members have the small disk."""
    site.network.link([0], [1], 30)
    site.start(1, disks=[0, 1])
    site.fill(5000, 10_000)
    site.send("put", count=6000, clients=200, size=10, prefix="/small/").wait()  # The log then no longer has the data.
    site.limit_disks(DISKS["small"])
    light, revision = light_client(site, 6), site.cluster[0].revision()
    learner = site.add_learner().launch()

    def has_caught_up() -> bool:
        return int(learner.call("maintenance/status")["header"]["revision"]) >= revision
    return {"join_seconds": seconds_of(lambda: wait_for(has_caught_up, "the learner", TIMEOUT))} | figures("light_client", light)


@scenario("rolling-restart", extra=True)
def rolling_restart(site: Deployment) -> Figures:
    """Members that are 30 ms apart restart in turn, while a client of all of them sends 100 puts/s of 5 KB."""
    site.network.link(VOTERS, VOTERS, 30)
    site.start()
    writer = site.send("put", to=VOTERS, rate=100, size=5000, duration="14s", timeout="5s")
    for number in 1, 0, 2:
        time.sleep(2)
        site.cluster[number].restart()
    return figures("put", writer)


@scenario("small-container", alone=True)
def small_container(site: Deployment) -> Figures:
    """Members with 100 millicores and 256 MB serve a light client, and 1 KB puts from 100 writers."""
    site.start(millicores=100, megabytes=256)
    light = light_client(site, 6, to=VOTERS)
    return figures("puts", site.send("put", to=VOTERS, clients=100, duration="6s"), THROUGHPUT) | figures("light_client", light)

"""A member fits its threads and its memory to the cgroup files, which each test makes in its own mount namespace."""
import json
import os
import time
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPConnection, HTTPSConnection
from pathlib import Path

import pytest

from e2e.security import http2
from e2e.security.protobuf import part
from harness import TIMEOUT, TRUSS, b64, namespaces, wait_for

pytestmark = [pytest.mark.isolated, pytest.mark.skipif(bool(os.environ.get("TRUSS_SANITIZE")), reason="sanitizers change the memory use")]

MIB, MB, LISTS = 1 << 20, 1_000_000, 16
LONG = pytest.mark.long


def start_in_container(lab, version, mib, *flags, env=None, **options):
    """Starts a member whose cgroup files state one CPU and `mib` MiB. With mib=None, they state no limits."""
    namespaces.configure("mount -t tmpfs none /sys/fs/cgroup", "can't mount in a namespace")
    files = {"v1": {"cpu/cpu.cfs_quota_us": 100000 if mib else -1, "cpu/cpu.cfs_period_us": 100000,
                    "memory/memory.limit_in_bytes": mib * MIB if mib else (1 << 63) - 4096},
             "v2": {"cpu.max": "100000 100000" if mib else "max 100000", "memory.max": mib * MIB if mib else "max"}}
    for name, value in files[version].items():
        path = Path("/sys/fs/cgroup", name)
        path.parent.mkdir(exist_ok=True)
        path.write_text(f"{value}\n")
    return lab.member(TRUSS, "--client-threads=0", "--unsafe-no-fsync", *flags, env={"GOMAXPROCS": None, "GOMEMLIMIT": None} | (env or {}), **options)


def choices(member):
    return next(record for record in member.records if record["msg"] == "chose the thread counts and the memory limit")


def fill(member, megabytes):
    for number in range(megabytes):
        member.put(f"list/{number:03}", b"v" * MB)


class GrpcList(http2.Http2):
    """Asks for all keys, and reads nothing until read() is called."""

    def __init__(self, member):
        link = http2.connect(member.client_port)
        if member.client_tls:
            context = member.client_tls.context
            context.set_alpn_protocols(["h2"])
            link = context.wrap_socket(link, server_hostname=member.host)
        super().__init__(link)
        stream = self.widen_windows().open(http2.fields(http2.RANGE))
        self.send(http2.frame(http2.DATA, http2.END_STREAM, stream, http2.message(part(1, b"list/") + part(2, b"list0"))))
        self.received = 0

    def _record(self, kind, flags, stream, content):
        if kind == http2.DATA:
            self.received, content = self.received + len(content), b""
        super()._record(kind, flags, stream, content)

    def read(self):
        """Returns the number of megabytes that were listed."""
        self.read_until(lambda: self.stream in self.ended)
        return self.received // MB


class JsonList:
    """The same through the JSON gateway."""

    def __init__(self, member):
        self.link = HTTPSConnection(member.endpoint, context=member.client_tls.context) if member.client_tls else HTTPConnection(member.endpoint)
        self.link.timeout = TIMEOUT
        self.link.request("POST", "/v3/kv/range", json.dumps({"key": b64("list/"), "range_end": b64("list0")}))

    def read(self):
        response = self.link.getresponse()
        return sum(len(piece) for piece in iter(lambda: response.read(MIB), b"")) * 3 // 4 // MB


def read_all(lists):
    with ThreadPoolExecutor(len(lists)) as pool:
        return list(pool.map(lambda one: one.read(), lists))


@pytest.mark.parametrize(("version", "client", "tls", "stall"), [
    pytest.param("v2", GrpcList, False, 0, marks=LONG),
    pytest.param("v1", GrpcList, False, 8, marks=LONG),
    pytest.param("v2", GrpcList, True, 8, marks=LONG),
    pytest.param("v1", JsonList, False, 8, marks=LONG),
    pytest.param("v2", JsonList, True, 0, marks=LONG),
])
def test_sixteen_lists_of_50_mb_are_served_within_512_mib(lab, version, client, tls, stall):
    member = start_in_container(lab, version, 512, tls=lab.mutual_tls if tls else None)
    assert (choices(member)["cpus"], choices(member)["client-threads"], choices(member)["memory-limit"]) == (1, 1, 512 * MIB)
    fill(member, 50)
    # The member drops a client after a pause of 10 s, so the steps below must be part of the pause instead of prolonging it.
    resume = time.monotonic() + stall
    lists = [client(member) for _ in range(LISTS)]
    wait_for(lambda: member.metrics()["truss_memory_waiting_requests"] > 0, "lists that wait")
    time.sleep(max(0, resume - time.monotonic()) / 2)
    member.put("other", b"w" * MB)
    assert len(member.get("other")) == MB
    time.sleep(max(0, resume - time.monotonic()))
    anonymous = member.memory("RssAnon")
    assert read_all(lists) == [50] * LISTS
    print(f"peak resident {member.memory() // MIB} MiB; anonymous while stalled {anonymous // MIB} MiB")
    assert member.memory() < 512 * MIB
    assert member.metrics()["truss_memory_rejections_total"] == 0


def test_a_small_container_serves_what_fits_although_the_database_is_larger(lab):
    member = start_in_container(lab, "v1", 64)
    fill(member, 25)
    for number in range(60):
        member.put(f"more/{number}", b"v" * MB)
    assert read_all([GrpcList(member), JsonList(member), GrpcList(member)]) == [25] * 3
    response, = member.call("kv/txn", success=[{"request_range": {"key": b"list/", "range_end": b"list/003"}}])["responses"]
    assert [kv["value"] for kv in response["response_range"]["kvs"]] == [b64(b"v" * MB)] * 3
    everything = member.http("/v3/kv/range", {"key": b"\0", "range_end": b"\0"})
    assert everything.status == 429 and "--memory-limit" in everything.text


def test_only_the_member_that_was_asked_reads_the_ranges_of_a_write(lab):
    cluster = lab.cluster(TRUSS, TRUSS, flags=["--unsafe-no-fsync", "--memory-limit=0"])
    asked, other = cluster
    fill(asked, 3)
    listing = {"request_range": {"key": b"list/", "range_end": b"list0", "sort_target": "VALUE", "keys_only": True}}
    erase = {"request_delete_range": {"key": b"list/000", "prev_kv": True}}
    responses = asked.call("kv/txn", success=[listing, erase, {"request_txn": {"success": [listing]}}])["responses"]
    assert len(responses[0]["response_range"]["kvs"]) == 3
    assert responses[1]["response_delete_range"]["prev_kvs"][0]["value"] == b64(b"v" * MB)
    future = {"request_range": {"key": b"list/", "range_end": b"list0", "revision": 1000}}
    assert asked.http("/v3/kv/txn", {"success": [{"request_put": {"key": b"never"}}, future]}).status == 400
    assert other.get("never") is None
    before = other.memory()
    whole = {"request_range": {"key": b"list/", "range_end": b"list0"}}
    assert asked.http("/v3/kv/txn", {"success": [{"request_put": {"key": b"z", "value": b"1"}}] + [whole] * 20}).status == 200
    assert other.get("z")
    assert other.memory() - before < 20 * MB
    cluster.assert_same_hashes()


def test_freed_memory_that_the_allocator_still_holds_rejects_no_write(lab):
    member = start_in_container(lab, "v2", 64, env={"MALLOC_CONF": "dirty_decay_ms:-1"})
    fill(member, 40)
    assert member.metrics()["truss_memory_rejections_total"] == 0


@pytest.mark.parametrize(("flags", "estimate_mib"), [([], 4), ([f"--memory-limit={128 * MIB}"], 0)])
def test_the_metric_of_used_memory_includes_the_estimate_of_kernel_memory(lab, flags, estimate_mib):
    member = start_in_container(lab, "v2", 128, *flags)
    for _ in range(512):
        connection = HTTPConnection(member.endpoint, timeout=TIMEOUT)
        lab.defer(connection.close)
        connection.request("GET", "/version")
        connection.getresponse().read()
    wait_for(lambda: round((member.metrics()["truss_memory_used_bytes"] - member.memory("RssAnon")) / MIB) == estimate_mib,
             f"a metric that exceeds the anonymous memory by {estimate_mib} MiB")


def test_large_values_cause_snapshots_even_across_short_runs(lab):
    member = start_in_container(lab, "v2", 48)
    fill(member, 13)
    wait_for(lambda: "saved snapshot" in member.log, "a snapshot after a quarter of the limit")
    member.stop()
    member.start()
    fill(member, 8)
    member.stop()
    snapshots = set(member.db.parent.glob("*.snap"))
    member.start()
    wait_for(lambda: set(member.db.parent.glob("*.snap")) - snapshots, "a snapshot after the replay")


@LONG
def test_json_watchers_that_catch_up_and_do_not_read_stay_within_the_limit(lab):
    member = start_in_container(lab, "v2", 128)
    for number in range(120):
        member.put(f"list/{number:03}", b"v" * 100_000)
    request = json.dumps({"create_request": {"key": b64("list/"), "range_end": b64("list0"), "start_revision": 1}})
    links = [HTTPConnection(member.endpoint, timeout=TIMEOUT) for _ in range(24)]
    for link in links:
        lab.defer(link.close)
        link.request("POST", "/v3/watch", request)
    time.sleep(4)
    assert member.memory("RssAnon") < 112 * MIB
    lines, events = links[0].getresponse(), 0
    while events < 120:
        events += len(json.loads(lines.readline())["result"].get("events", []))


@LONG
def test_gomemlimit_rejects_nothing(lab):
    member = start_in_container(lab, "v2", None, env={"GOMEMLIMIT": "32MiB", "GOMAXPROCS": "6"})
    assert (choices(member)["memory-limit"], choices(member)["memory-limit-from"], choices(member)["client-threads"]) == (32 * MIB, "GOMEMLIMIT", 3)
    fill(member, 40)
    assert read_all([GrpcList(member), GrpcList(member)]) == [40] * 2


def test_flags_win_and_malformed_variables_are_ignored(lab):
    member = start_in_container(lab, "v2", 64, "--memory-limit=0", "--client-threads=2", env={"GOMEMLIMIT": "64M"})
    assert (choices(member)["memory-limit"], choices(member)["client-threads"]) == (0, 2)
    assert member.log.count("ignoring a malformed resource limit") == 1

"""Each test fails without one rule of the memory limit. README.md names the rules."""
import asyncio
import contextlib
import time

import pytest

from e2e.security.async_grpc import WIDE_WINDOW, CallFailed
from e2e.security.exposure import MIB, NOT_SANITIZED
from e2e.security.http2 import PUT, RANGE, WATCH
from e2e.security.memory_clients import COMPACT, DELETE, STEP_SECONDS, Clients, limited_member, prefix, put, revision, revisions, watch
from e2e.security.protobuf import number, part
from harness import TIMEOUT, TRUSS, wait_for
from harness.faults import FaultyDisk

pytestmark = NOT_SANITIZED
LIMIT_MIB = 128
VALUE = 64 << 10
PER_MIB = MIB // VALUE
SLOW = 1_000  # bytes per second; no list ends at this rate


def within_the_limit(scenario):
    def test(lab):
        assert Clients(limited_member(lab, LIMIT_MIB)).run(scenario) < LIMIT_MIB
    return test


async def fill_with_lists(clients, link=None):
    """Begins more slow lists than fit."""
    await clients.fill(b"data", 2 * PER_MIB, VALUE)
    lists = [await clients.begin_list(b"data", 0, SLOW, link) for _ in range(80)]
    await clients.settle(lists)
    return lists


async def fill_with_one_list(clients):
    """Begins a slow list that reaches the reserve."""
    await clients.fill(b"data", 90 * PER_MIB, VALUE)
    await asyncio.sleep(3)  # The allocator returns what the writes have freed.
    for keys in range((LIMIT_MIB * MIB * 5 // 6 - clients.used()) // VALUE, 0, -PER_MIB):
        call = await clients.begin_list(b"data", keys, SLOW)
        await call.begun.wait()
        if call.received:
            return call


async def fill_with_replays(clients):
    """Begins more slow replays than fit."""
    for start in await clients.fill(b"history", 120, 1_000_000):
        await clients.begin_watch(prefix(b"history"), start, rate=SLOW)
    while not await clients.metric("waiting_requests"):
        await asyncio.sleep(0.1)


async def feed_slow_watchers(clients, count, events, size):
    for key in (b"slow/%d" % index for index in range(count)):
        await clients.begin_watch(part(1, key), rate=SLOW)
        for _ in range(events):
            await write(clients, key, size)


async def grow_index(clients, mib):
    for index in range(mib * MIB // 40_000):
        await write(clients, b"index/%040000d" % index, 0)


async def leak(clients, hosts):
    """Adds watches on one connection for each entry of `hosts`, until all of them are rejected."""
    async def until_rejected(call):
        with contextlib.suppress(AssertionError, CallFailed):
            await clients.add_watches(call, 30_000 // len(hosts), 2_000)
    await asyncio.gather(*[until_rejected((await clients.dial(host)).open(WATCH)) for host in hosts])


async def hold_watches(clients, count, host=None):
    await clients.add_watches((await clients.dial(host)).open(WATCH), count)


async def write(clients, key, size):
    return revision(await clients.admin.call(PUT, put(key, size)))


@within_the_limit
async def test_work_that_fits_does_not_wait_below_half(clients):
    await clients.fill(b"data", 50 * PER_MIB, VALUE)
    await asyncio.sleep(3)
    free = (100 * MIB - clients.used()) // VALUE
    for keys in max(free - 50 * PER_MIB, 8 * PER_MIB), 50 * PER_MIB:
        await (await clients.begin_list(b"data", keys, SLOW)).begun.wait()
    assert await clients.metric("rejections_total") == 0


@within_the_limit
async def test_a_slow_watcher_beside_lists_holds_back_no_other(clients):
    await fill_with_lists(clients)
    await clients.begin_watch(part(1, b"slow"), rate=SLOW)
    fast = await clients.begin_watch(part(1, b"fast"))
    await write(clients, b"slow", 1_000_000)
    await clients.expect(fast, [await write(clients, b"fast", 1_000_000)])


@within_the_limit
async def test_a_large_value_passes_the_lists_of_its_proxy(clients):
    await fill_with_lists(clients, clients.admin)
    await write(clients, b"value", 500_000)
    assert (await clients.admin.call(RANGE, part(1, b"value")))[2]


@within_the_limit
async def test_a_client_does_not_wait_for_all_lists_of_another(clients):
    lists = await fill_with_lists(clients, clients.admin)
    other = await clients.begin_list(b"data", 0)
    await clients.settle([*lists, other])
    for call in [call for call in lists if call.received][:10]:
        call.widen()
    await other.finish()


@within_the_limit
async def test_the_largest_list_leaves_room_for_writes_events_and_new_clients(clients):
    listing = await fill_with_one_list(clients)
    await hold_watches(clients, 2_000)
    watcher = await clients.begin_watch(part(1, b"value"))
    await clients.expect(watcher, [await write(clients, b"value", 1_450_000)])
    clients.hurry()
    await listing.finish()


@pytest.mark.long
@within_the_limit
async def test_the_largest_list_gives_way_to_growing_data(clients):
    listing = await fill_with_one_list(clients)
    await grow_index(clients, 31)
    assert listing.was_reset


@within_the_limit
async def test_a_lock_passes_slow_replays(clients):
    await fill_with_replays(clients)
    await clients.hand_over_lock(clients.admin, await clients.dial(), b"lock")


@within_the_limit
async def test_slow_watchers_neither_delay_nor_cancel_one_that_keeps_up(clients):
    fast = await clients.begin_watch(part(1, b"fast"))
    await clients.expect(fast, [await write(clients, b"fast", 300_000)])
    await fill_with_lists(clients)
    for key in (b"slow/%d" % index for index in range(24)):
        await clients.begin_watch(part(1, key), rate=SLOW)
        await write(clients, key, 400_000)
    for _ in range(60):
        await write(clients, key, 400_000)
    for _ in range(10):
        written = await write(clients, b"fast", 800_000)
        await clients.admin.call(COMPACT, number(1, await write(clients, b"other", 0)))
        await clients.expect(fast, [written])


@within_the_limit
async def test_a_burst_beside_lists_survives_a_compaction(clients):
    await fill_with_lists(clients)
    watcher = await clients.begin_watch(part(1, b"burst"), rate=SLOW)
    written = [await write(clients, b"burst", 50_000) for _ in range(30)]
    await clients.admin.call(COMPACT, number(1, written[-1]))
    watcher.widen()
    assert [revisions(await watcher.next()) for _ in written] == [[one] for one in written]


@within_the_limit
async def test_a_flood_of_writes_is_delayed_and_not_rejected(clients):
    links = [await clients.dial() for _ in range(50)]
    await asyncio.gather(*(link.call(PUT, put(b"flood", 60_000)) for link in links for _ in range(60)))


@within_the_limit
async def test_lists_do_not_stop_a_proxy_from_adding_watches(clients):
    proxy = clients.admin.open(WATCH)
    await clients.add_watches(proxy, 6_000, 2_000)
    await fill_with_lists(clients)
    await clients.add_watches(proxy, 800, 2_000)


@pytest.mark.parametrize("hosts", [["127.0.1.1"], ["127.0.1.1"] * 100], ids=["one connection", "one host"])
def test_a_leak_leaves_room_for_other_hosts(lab, hosts):
    async def scenario(clients):
        await leak(clients, hosts)
        await hold_watches(clients, 4_000, "127.0.2.1")
    assert Clients(limited_member(lab, LIMIT_MIB)).run(scenario) < LIMIT_MIB


@within_the_limit
async def test_a_leak_on_all_hosts_leaves_room_for_lists_and_locks(clients):
    await clients.fill(b"data", 3 * PER_MIB, VALUE)
    holder, waiter = await clients.dial(), await clients.dial()
    await leak(clients, [f"127.0.1.{index + 1}" for index in range(200)])
    await (await clients.begin_list(b"data", 0, link=holder)).finish()
    await clients.hand_over_lock(holder, waiter, b"lock")


@pytest.mark.long
def test_clients_are_served_if_the_data_fills_the_memory(lab):
    async def scenario(clients):
        await clients.fill(b"data", 10, 50_000)
        paused = await clients.begin_list(b"data", 0, rate=0)
        await grow_index(clients, 57)
        await asyncio.sleep(7)  # The memory then counts as lasting.
        await hold_watches(clients, 2_000)
        await clients.hand_over_lock(clients.admin, await clients.dial(), b"lock")
        clients.hurry()
        await paused.finish()
    Clients(limited_member(lab, 64)).run(scenario)


@pytest.mark.long
@within_the_limit
async def test_a_list_may_pause_but_not_stall(clients):
    await clients.fill(b"data", 50 * PER_MIB, VALUE)
    paused = await clients.begin_list(b"data", 0, rate=0)
    await paused.begun.wait()
    stalled = await clients.begin_list(b"data", 0, rate=0)
    await asyncio.sleep(4)
    paused.widen()
    await paused.finish()
    await stalled.begun.wait()
    await (await clients.begin_list(b"data", 0)).finish()
    assert stalled.was_reset


@pytest.mark.long
@within_the_limit
async def test_lists_that_share_a_narrow_link_have_not_stalled(clients):
    await clients.fill(b"data", 2 * PER_MIB, VALUE)
    proxy = await clients.dial(is_narrow=True)
    lists = [await clients.begin_list(b"data", 0, link=proxy) for _ in range(80)]
    for _ in range(30):
        proxy.allow(10_000)
        await asyncio.sleep(2 * STEP_SECONDS)
    proxy.allow(WIDE_WINDOW)
    await asyncio.gather(*(call.finish() for call in lists))


def test_a_soft_limit_only_delays(lab):
    async def scenario(clients):
        for call in await fill_with_lists(clients):
            await call.begun.wait()
            assert not call.ended.is_set()
    Clients(lab.member(TRUSS, "--unsafe-no-fsync", env={"GOMEMLIMIT": "64MiB"})).run(scenario)


@pytest.mark.parametrize(("writers", "size", "tolerated"), [
    pytest.param(100, 60_000, [], marks=pytest.mark.long),
    pytest.param(8, 1_400_000, [CallFailed], marks=pytest.mark.long),
    (1_000, 60_000, [CallFailed]),
])
def test_many_writers_beside_lists(lab, writers, size, tolerated):
    """Only the first group's requests fit beside the lists."""
    async def writer(link):
        with contextlib.suppress(*tolerated):
            for _ in range(120_000_000 // (writers * size)):
                await link.call(PUT, put(b"flood", size))

    async def scenario(clients):
        links = [await clients.dial() for _ in range(writers)]
        await fill_with_lists(clients)
        await asyncio.gather(*map(writer, links))
    assert Clients(limited_member(lab, LIMIT_MIB, syncs=True)).run(scenario) < LIMIT_MIB


@pytest.mark.long
@pytest.mark.parametrize(("mib", "writers"), [(64, 60), (128, 100)])
def test_a_member_in_a_container_survives_large_writers(lab, mib, writers):
    async def writer(index, link):
        for _ in range(3):
            with contextlib.suppress(CallFailed):
                await link.call(PUT, put(b"large/%d" % index, 1_500_000))

    async def scenario(clients):
        links = [await clients.dial() for _ in range(writers)]
        await asyncio.gather(*map(writer, range(writers), links))
        await clients.admin.call(PUT, put(b"afterwards", 100))
    assert Clients(limited_member(lab, mib, in_cgroup=True, syncs=True)).run(scenario) < mib


@pytest.mark.long
@pytest.mark.isolated
@pytest.mark.parametrize("mib", [128, 256, 512])
def test_writes_that_wait_for_a_slow_commit_fit_beside_lists(lab, mib):
    disk = FaultyDisk(lab, lab.dir / "disk")

    async def writer(link):
        with contextlib.suppress(CallFailed):
            for _ in range(10):
                await link.call(PUT, put(b"flood", 60_000))

    async def scenario(clients):
        links = [await clients.dial() for _ in range(150)]
        for _ in range(mib // 128):
            await fill_with_lists(clients)
        disk.slow_syncs(0.1, "db")
        await asyncio.gather(*map(writer, links))
    assert Clients(limited_member(lab, mib, syncs=True, data=disk.path / "data")).run(scenario) < mib


def test_a_new_client_takes_a_lock_if_no_memory_is_left(lab):
    async def scenario(clients):
        await leak(clients, ["127.0.1.1"])
        await grow_index(clients, 35)
        await clients.hand_over_lock(clients.admin, await clients.dial(), b"lock")
    Clients(limited_member(lab, 64)).run(scenario)


def test_a_huge_deletion_passes_slow_replays(lab):
    async def scenario(clients):
        await grow_index(clients, 7)
        watcher = await clients.begin_watch(prefix(b"index"))
        await fill_with_replays(clients)
        await clients.expect(watcher, [revision(await clients.admin.call(DELETE, prefix(b"index")))])
    Clients(limited_member(lab, LIMIT_MIB)).run(scenario)  # The limit does not cover the records of a deletion.


@within_the_limit
async def test_overlapping_watches_share_a_deletion_and_stay_in_order(clients):
    await clients.fill(b"data", 7_000, 1)
    stream = await clients.begin_watch(part(1, b"done"), rate=SLOW)
    await stream.send(*(watch(part(1, b"data/%06d" % index) + part(2, b"data0")) for index in range(100)))
    for _ in range(100):
        await stream.next()
    deleted = revision(await clients.admin.call(DELETE, prefix(b"data")))
    done = await write(clients, b"done", 0)
    await clients.admin.call(COMPACT, number(1, done))
    clients.hurry()
    for index in range(100):
        response = await stream.next()
        assert (revision(response), len(response[11])) == (deleted, 7_000 - index)
    assert revisions(await stream.next()) == [done]


@pytest.mark.long
@within_the_limit
async def test_a_list_waits_until_stalled_watchers_are_dropped(clients):
    await clients.fill(b"data", 70 * PER_MIB, VALUE)
    await feed_slow_watchers(clients, 20, 50, 50_000)
    clients.stall()
    await (await clients.begin_list(b"data", 0)).finish()


@pytest.mark.long
@within_the_limit
async def test_stalled_watchers_give_way_before_a_paused_list(clients):
    await clients.fill(b"data", 40 * PER_MIB, VALUE)
    paused = await clients.begin_list(b"data", 20 * PER_MIB, SLOW)
    await feed_slow_watchers(clients, 20, 50, 50_000)
    del clients.slow_calls[paused]
    await asyncio.sleep(1)
    clients.stall()
    await (await clients.begin_list(b"data", 30 * PER_MIB)).finish()
    paused.widen()
    await paused.finish()


@pytest.mark.long
@within_the_limit
async def test_paused_lists_give_way_in_the_reserve(clients):
    await fill_with_lists(clients)
    clients.stall()
    await asyncio.sleep(3)
    await grow_index(clients, 40)


@within_the_limit
async def test_bursts_shrink_beside_lists(clients):
    await fill_with_lists(clients)
    await feed_slow_watchers(clients, 4, 300, 50_000)
    await grow_index(clients, 5)


@pytest.mark.long
@within_the_limit
async def test_waiting_events_count_as_a_burst(clients):
    await fill_with_lists(clients)
    await feed_slow_watchers(clients, 80, 1, 1_000_000)


def test_lists_of_small_keys_on_many_cpus(lab):
    async def scenario(clients):
        await clients.fill(b"data", 150_000, 100)
        for call in [await clients.begin_list(b"data", 150_000 - index) for index in range(16)]:
            await call.finish()
    assert Clients(limited_member(lab, LIMIT_MIB, env={"GOMAXPROCS": "16"})).run(scenario) < LIMIT_MIB


@within_the_limit
async def test_a_list_that_cannot_fit_is_rejected(clients):
    await clients.fill(b"data", 102 * PER_MIB, VALUE)
    with pytest.raises(CallFailed, match="rejected"):
        await (await clients.begin_list(b"data", 0)).finish()


@within_the_limit
async def test_a_leak_on_one_connection_after_another(clients):
    for _ in range(30):
        await leak(clients, ["127.0.1.1"])
    await hold_watches(clients, 2_000, "127.0.2.1")


def test_a_stopped_follower_does_not_fill_the_leader(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--unsafe-no-fsync", f"--memory-limit={LIMIT_MIB * MIB}"])
    leader = cluster.leader()
    follower = next(member for member in cluster if member is not leader)
    follower.stop()
    assert Clients(leader).run(lambda clients: clients.fill(b"data", 150, 1_000_000)) < LIMIT_MIB
    assert follower.start().get("data/000149")


DROPPED = "dropped raft entries that a member needs after its snapshot"


def begin_transfer(lab, bytes_per_second):
    """Returns a leader with a limit of 256 MiB, and a learner that is receiving its database of 30 MB."""
    cluster = lab.cluster(TRUSS, flags=["--unsafe-no-fsync", f"--memory-limit={256 * MIB}", f"--snapshot-send-rate={bytes_per_second}"])
    leader = cluster.leader()
    Clients(leader).run(lambda clients: clients.fill(b"data", 60, 500_000))
    learner = cluster.add(TRUSS, learner=True)
    learner.launch()
    leader.wait_for_log("sending database snapshot")
    return leader, learner


def write_megabytes(leader, megabytes):
    """Returns the leader's peak in MiB. Three eighths of its limit are 101 MB."""
    return Clients(leader).run(lambda clients: clients.fill(b"more", 2 * megabytes, 500_000))


def test_a_new_member_catches_up_in_spare_memory(lab):
    leader, learner = begin_transfer(lab, 4_000_000)
    assert write_megabytes(leader, 115) < 256
    wait_for(lambda: learner.get("more/000229", serializable=True), "the learner to catch up")
    assert len({record["snapshot-index"] for record in leader.records if record["msg"] == "sending database snapshot"}) == 1
    assert DROPPED not in leader.log


def test_entries_in_spare_memory_are_dropped_before_a_client_waits(lab):
    leader, _ = begin_transfer(lab, 300_000)
    assert write_megabytes(leader, 300) < 256
    assert leader.metrics()["truss_memory_delayed_requests_total"] == 0
    leader.wait_for_log(DROPPED + ".*do not fit into the memory limit")
    assert leader.log.count(DROPPED) == 1


def test_entries_in_spare_memory_give_way_to_a_list(lab):
    leader, _ = begin_transfer(lab, 300_000)
    write_megabytes(leader, 135)
    assert DROPPED not in leader.log

    async def scenario(clients):
        await (await clients.begin_list(b"more", 200)).finish()
    assert Clients(leader).run(scenario) < 256
    leader.wait_for_log(DROPPED)


@pytest.mark.long
def test_a_stalled_transfer_gets_no_spare_memory(lab):
    leader, learner = begin_transfer(lab, 300_000)
    write_megabytes(leader, 115)
    learner.pause()
    leader.wait_for_log(DROPPED + ".*has stopped responding")


@pytest.mark.long
def test_the_log_names_a_member_that_stays_behind_after_its_snapshot(lab):
    leader, learner = begin_transfer(lab, 100_000_000)
    wait_for(lambda: learner.get("data/000059", serializable=True), "the learner to catch up")
    learner.pause()
    write_megabytes(leader, 20)

    async def small_writes(clients):
        await asyncio.gather(*(clients.admin.call(PUT, put(b"small", 1)) for _ in range(500)))
    for _ in range(12):
        Clients(leader).run(small_writes)
    leader.wait_for_log(DROPPED + ".*has not caught up within 30 s")


def test_a_snapshot_needs_no_room_for_two_key_indexes(lab):
    limit_mib, keys, name = 96, 240_000, b"k" * 120
    cluster = lab.cluster(TRUSS, flags=["--unsafe-no-fsync", "--snapshot-catchup-entries=10"])
    leader = cluster.leader()
    Clients(leader).run(lambda clients: clients.fill(name, keys, 1))
    learner = cluster.add(TRUSS, learner=True)
    learner.flags += [f"--memory-limit={limit_mib * MIB}"]
    learner.launch()
    wait_for(lambda: learner.get(name + b"/000000", serializable=True), "the first snapshot")
    learner.stop()
    leader.restart()  # It forgets that it has just sent a snapshot.
    for index in range(250):
        leader.put("later", str(index))
    peak = 0

    def has_caught_up():
        nonlocal peak
        peak = max(peak, learner.memory("RssAnon"))
        return "applied snapshot" in learner.log
    learner.launch()
    deadline = time.monotonic() + TIMEOUT
    while not has_caught_up():
        assert time.monotonic() < deadline, "the second snapshot was not applied"
        time.sleep(0.005)
    assert peak < limit_mib * MIB
    assert learner.get("later", serializable=True)


def test_a_large_deletion_fits_the_sizing_rule(lab):
    async def scenario(clients):
        await clients.fill(b"k" * 120, 300_000, 1)
        await clients.admin.call(COMPACT, number(1, revision(await clients.admin.call(DELETE, prefix(b"k" * 120)))) + number(2, 1))
    assert Clients(limited_member(lab, 256)).run(scenario) < 220


def test_users_who_share_a_role_share_its_permissions(lab):
    member = lab.member(TRUSS, "--unsafe-no-fsync")
    member.call("auth/role/add", name="shared")
    for index in range(500):
        member.call("auth/role/grant", name="shared", perm={"permType": "READWRITE", "key": b"%060d" % index})
    before = member.memory("RssAnon")
    for index in range(200):
        member.call("auth/user/add", name=f"user{index}", options={"no_password": True})
        member.call("auth/user/grant", user=f"user{index}", role="shared")
    assert member.memory("RssAnon") - before < 10 * MIB

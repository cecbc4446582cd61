"""The files of truss::replica::Node: corruption, full and slow disks, large states, and walctl."""
import contextlib
import os
import threading
import time

import pytest

from e2e.libraries.nodes import Cluster, background
from harness.commands import walctl
from harness.faults import FaultyDisk, SmallDisk, flip_bit
from harness.polling import wait_for


def stopped_node(lab, state):
    """Returns a sole member with two snapshots, and its number of commands."""
    [node] = Cluster(lab, size=1, state=state).nodes
    node.write_until_purged()
    count = node.insist("get", "count")
    node.close()
    return node, count


def test_a_corrupt_snapshot_is_replaced_by_the_previous_one_and_the_log(lab):
    node, count = stopped_node(lab, "memory")
    walctl("fsck", node.dir)
    newest = max(node.dir.glob("*.snap"))
    flip_bit(node.dir / f"{newest.stem.split('-')[1]}.snap.db", 100)
    assert "its checksum does not match" in " ".join(walctl("fsck", node.dir, code=None).out.split())
    assert node.start().insist("get", "count") == count
    node.close()
    for path in node.dir.glob("*.snap.db"):
        flip_bit(path, 200)
    walctl("fsck", node.dir, code=12)
    assert "the snapshot is corrupt" in node.launch()


def test_a_state_on_disk_that_has_lost_commands_is_rejected(lab):
    node, count = stopped_node(lab, "bolt")
    assert not list(node.dir.glob("*.snap.db"))
    walctl("fsck", node.dir)
    os.rename(f"{node.dir}.db", f"{node.dir}.saved")
    assert "the state machine has lost data" in node.launch()
    os.rename(f"{node.dir}.saved", f"{node.dir}.db")
    assert node.start().insist("get", "count") == count and node.restores == 0


def test_walctl_reads_the_log(lab):
    [node] = Cluster(lab, size=1).nodes
    index = int(node.insist("put", "a", 1).split()[0])
    node.close()
    assert walctl("fsck", "-o", "json", node.dir).json["lastIndex"] == index
    assert f"\t{index}\t" in walctl("dump", node.dir).out
    walctl("info", node.dir)


def test_a_leader_replaces_its_corrupt_snapshot_instead_of_sending_it(lab):
    cluster = Cluster(lab, size=1)
    [leader] = cluster.nodes
    first = cluster.join(leader)
    leader.insist("add-learner", first.id, first.url)
    first.get("started")
    first.kill()
    leader.write(8000)  # That is more than the leader keeps for a follower.
    for path in leader.dir.glob("*.snap.db"):
        with contextlib.suppress(FileNotFoundError):  # The leader may still be purging.
            flip_bit(path, 5)
    assert first.start().insist("get", "count") == leader.insist("get", "count")
    assert '"restored snapshot"' in first.process.log and "failed to receive" not in first.process.log


@pytest.mark.isolated
def test_a_full_disk_rejects_proposals_until_there_is_space(lab):
    disk = SmallDisk(lab, lab.unique_path("disk"), 64)
    cluster = Cluster(lab, size=1, start=False)
    [node] = cluster.nodes
    node.dir = disk.path / "node"
    cluster.start()
    node.write(1000)
    disk.fill()
    refused = node.call("put", "a", 1)
    assert refused.code == "ResourceExhausted" and "the disk is nearly full" in refused.text
    assert node.get("started") == "1"
    disk.free()
    assert node.get("a") == ""
    node.write(1000)


@pytest.mark.isolated
def test_a_cluster_continues_when_the_disk_of_its_leader_is_full(lab):
    disk = SmallDisk(lab, lab.unique_path("disk"), 64)
    cluster = Cluster(lab, start=False)
    full, other, _ = cluster.nodes
    full.dir = disk.path / "node"
    cluster.start()
    full.insist("transfer", full.id)
    disk.fill(leave=1 << 20)
    other.write(2000)
    disk.free()
    assert full.insist("get", "count") == other.insist("get", "count")


@pytest.mark.isolated
def test_a_hung_disk_delays_no_deadline(lab):
    disk = FaultyDisk(lab, lab.unique_path("disk"))
    cluster = Cluster(lab, size=1, start=False)
    [node] = cluster.nodes
    node.dir = disk.path / "node"
    cluster.start()
    disk.hang_syncs(".wal")
    codes = [node.call("put", "a", 1, timeout=0.2).code for _ in range(3)]
    disk.heal()
    assert set(codes) <= {"unknown", "Unavailable"}
    node.insist("put", "a", 2)


@pytest.mark.parametrize(("megabytes", "log_bytes"), [(20, 4 << 20), pytest.param(2000, 64 << 20, marks=pytest.mark.long)])
def test_a_node_joins_under_load_after_one_transfer_within_its_memory_bound(lab, megabytes, log_bytes):
    cluster = Cluster(lab, size=2, state="bolt", election_ms=3000, log_bytes=log_bytes, in_memory=False)
    leader = cluster.roles()[0]
    values = megabytes * 10
    leader.write(values, size=100_000, keys=values)
    added, peaks, finished = cluster.join(leader), {}, threading.Event()

    def sample():
        while not finished.wait(0.02):
            for node in cluster.nodes:
                peaks[node.id] = max(peaks.get(node.id, 0), node.process.memory("RssAnon"))

    sampler, load, began = background(sample), leader.send("load", "load", 10**12, 1000, 4000, 16), time.monotonic()
    wait_for(lambda: leader.call("add", added.id, added.url, timeout=60).ok, "the promotion", 1800)
    seconds = time.monotonic() - began
    leader.call("halt")
    finished.set()
    sampler.join()
    size = os.path.getsize(f"{added.dir}.db")
    print(f"{size} bytes in {seconds:.1f} s; written and failed: {load.wait().text}; peak MiB: {[peak >> 20 for peak in peaks.values()]}")
    assert size > megabytes * 10**6 and added.get("k0").startswith("vvv")
    assert added.insist("get", "count") == leader.insist("get", "count")
    assert sum(node.process.log.count('"sending database snapshot"') for node in cluster.nodes) == 1
    assert os.environ.get("TRUSS_SANITIZE") or max(peaks.values()) < log_bytes + (100 << 20)

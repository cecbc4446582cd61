"""The traffic of a repair does not depend on the size of the database."""
import mmap
import os
from pathlib import Path

import pytest

from harness import BIN, TRUSS, run, snapctl, wait_for
from harness.faults import flip_bit

KEYS = int(os.environ.get("TRUSS_DB_MIB", 2048)) * 512  # Two records fill a page.


def loopback_bytes():
    """Returns the traffic in the test's network namespace, including headers and heartbeats."""
    return next(int(line.split()[1]) for line in Path("/proc/net/dev").read_text().splitlines() if line.split()[0] == "lo:")


def corrupt(member, key):
    with open(member.db, "rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as contents:
        flip_bit(member.db, contents.find(key.encode()) + 100)


@pytest.mark.long
@pytest.mark.isolated
def test_one_corrupt_record_costs_less_than_a_megabyte(lab):
    if not (BIN / "truss_make_db").exists():
        pytest.skip("truss_make_db is not built")
    source = lab.dir / "large.db"
    run(BIN / "truss_make_db", source, KEYS, 1900, timeout=900)
    flags = ["--quota-backend-bytes=8000000000", "--heartbeat-interval=500", "--election-timeout=5000"]
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=flags, start=False)
    for member in cluster:
        member.data, member.initial_cluster = lab.unique_path(member.name), cluster.initial_cluster
        snapctl("restore", source, "--skip-hash-check", *member.identity_flags, timeout=900)
    source.unlink()
    member, key = cluster.start().followers()[0], f"/registry/{KEYS // 2:012}"
    value, size = member.get(key), member.db.stat().st_size
    assert size >= KEYS * 2048
    for state in "running", "stopped":
        if state == "stopped":
            member.stop()
        corrupt(member, key)
        before = loopback_bytes()
        if state == "stopped":
            member.launch()
        else:
            member.http("/v3/kv/range", {"key": key.encode()})
        wait_for(lambda: "repaired the database" in member.log, "the repair", 900)
        traffic = loopback_bytes() - before
        assert member.wait_serving().get(key) == value
        fetched = member.metrics()["truss_storage_repair_fetched_bytes_total"]
        print(f"{state} member: database {size} bytes, fetched {fetched:.0f} bytes, all traffic {traffic} bytes")
        assert 0 < fetched < 1_000_000

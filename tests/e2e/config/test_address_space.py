"""A member maps as much of its database as the quota or the file needs."""
from pathlib import Path

import pytest

from harness import TRUSS, wait_for

MIB = 1 << 20
VALUE = "v" * MIB


def largest_mapping(member):
    lines = [line for line in Path(f"/proc/{member.pid}/maps").read_text().splitlines() if "/snap/db" in line]
    return max(int(end, 16) - int(start, 16) for start, end in (line.split()[0].split("-") for line in lines))


def wait_for_key(member, key):
    request = {"key": key.encode(), "serializable": True, "count_only": True}
    wait_for(lambda: '"count":"1"' in member.http("/v3/kv/range", request).text, f"the key {key}")


def test_the_mapping_follows_the_quota(lab):
    member = lab.member(TRUSS, f"--quota-backend-bytes={100 * MIB}")
    assert 110 * MIB <= largest_mapping(member) <= 128 * MIB


@pytest.mark.long
def test_a_database_above_the_quota_is_received_grown_and_opened(lab):
    cluster = lab.cluster(TRUSS, flags=["--unsafe-no-fsync", "--snapshot-count=5", "--snapshot-catchup-entries=1"])
    leader, = cluster
    for number in range(36):
        leader.put(f"{number}", VALUE)
    small = cluster.add(TRUSS, learner=True)
    small.flags.append(f"--quota-backend-bytes={MIB}")
    small.launch()
    wait_for_key(small, "35")
    small.stop()

    # The small quota will raise the alarm, so these writes must be committed before they reach that member.
    leader.restart("--snapshot-count=5000", "--snapshot-catchup-entries=5000")
    for number in range(36, 70):
        leader.put(f"{number}", VALUE)
    small.launch()
    wait_for_key(small, "69")
    wait_for(lambda: largest_mapping(small) > 70 * MIB, "the mapping to grow with the file")

    small.stop()
    small.launch()
    wait_for_key(small, "69")
    assert largest_mapping(small) <= 128 * MIB


def test_a_database_above_the_quota_is_defragmented(lab):
    member = lab.member(TRUSS, "--unsafe-no-fsync")
    for number in range(36):
        member.put(f"{number}", VALUE)
    member.restart(f"--quota-backend-bytes={MIB}").call("maintenance/defragment")
    assert "defragmenting in place" not in member.log
    assert len(member.get("35")) == MIB
    assert largest_mapping(member) <= 64 * MIB

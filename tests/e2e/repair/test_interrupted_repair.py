"""A member that is restarted again and again, as by the kubelet's startup probe, still gets its database."""
import re
import signal

import pytest

from e2e.cluster.test_database_repair import MARKERS, VERSION_FIELD, assert_intact, corrupt, member_among_etcd
from harness import TRUSS, snapctl, wait_for

MIB = 1 << 20


def test_rejoin_keeps_the_received_part_of_the_database(lab):
    def received_blocks():
        try:
            return (checksums.stat().st_size - 52) // 4  # The header has 52 bytes.
        except FileNotFoundError:
            return 0

    flags = ["--snapshot-count=5", "--snapshot-catchup-entries=1", f"--snapshot-send-rate={3 * MIB}"]
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=flags)
    leader, member = cluster.leader(), cluster.followers()[0]
    for number in range(24):
        leader.put(f"key{number}", "x" * MIB)
    member.wipe()
    checksums, blocks = member.data / "member/snap/db.tmp.received.crc", 0
    for number in signal.SIGKILL, signal.SIGTERM:
        member.launch("--rejoin")
        blocks = wait_for(lambda least=blocks + 3: received_blocks() >= least and least, "three more blocks")
        member.stop(number)
    member.launch("--rejoin").wait_for_log("is a voting member again")
    kept = [int(size) for size in re.findall(r'partly received database snapshot.*"kept-bytes":(\d+)', member.full_log)]
    assert len(kept) == 2 and kept[0] < kept[1]
    assert any("resuming an interrupted database snapshot transfer" in other.log for other in cluster)
    assert member.count() == 24 and not list(member.data.glob("member/snap/*tmp*"))
    cluster.assert_same_hashes()


@pytest.mark.parametrize("complete", [True, False])
def test_a_complete_download_from_etcd_is_not_repeated(lab, complete):
    cluster, member = member_among_etcd(lab)
    corrupt(member, MARKERS[0], VERSION_FIELD)
    download = member.data / "member/snap/db.tmp.peer"
    snapctl("save", f"--endpoints={cluster[0].client_url}", download)
    if not complete:
        download.write_bytes(download.read_bytes()[:-4096])
    member.start()
    assert ("from an earlier download" if complete else " from member ") in member.log and not download.exists()
    assert_intact(cluster)

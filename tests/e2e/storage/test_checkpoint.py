"""The checkpoint of the key index: a start skips the values, and corruption is still found and repaired."""
import mmap

import pytest

from harness import TRUSS, boltctl, etcd, truss, wait_for, walctl
from harness.faults import flip_bit
from harness.plugin import EVERY_RELEASE

LOADED = "loaded the key index from its checkpoint"
KEYS = 800  # With their values, they exceed the 64 MiB from which a database gets a checkpoint.


def value_of(number):
    return f"<value {number}>" + "x" * 100_000


def fill(member):
    for first in range(0, KEYS, 10):
        member.call("kv/txn", success=[{"request_put": {"key": b"key/%d" % n, "value": value_of(n).encode()}}
                                       for n in range(first, first + 10)])


def await_checkpoint(member):
    """Writes until the member has a checkpoint, so that a crash leaves some changes that it lacks."""
    def has_segment():
        member.put("padding", "p" * 500_000)
        return len(list((member.data / "member/checkpoint").glob("*.index"))) > 1
    wait_for(has_segment, "a checkpoint")


def corrupt(member, number):
    """Flips a bit in every copy of the value, because some copies may be in free pages."""
    with open(member.db, "rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as contents:
        at = 0
        while (at := contents.find(b"<value %d>" % number, at + 1)) >= 0:
            flip_bit(member.db, at + 50)


def test_a_start_after_a_crash_or_a_stop_has_all_keys_and_leases(lab):
    member = lab.member(TRUSS, "--map-populate=false")
    lease = member.call("lease/grant", TTL=600)["ID"]
    member.put("leased", "value", lease=lease)
    fill(member)
    await_checkpoint(member)
    member.call("kv/deleterange", key=b"key/3")
    member.call("kv/compaction", revision=member.revision(), physical=True)
    member.put("last", "write")
    before = member.hash_kv(), member.count()
    for end in member.kill, member.stop:
        end()
        member.start()
        assert LOADED in member.log
        assert (member.hash_kv(), member.count()) == before
    member.call("lease/revoke", ID=lease)
    assert member.count() == before[1] - 1
    fill(member)
    member.stop()
    boltctl("check", member.db)
    walctl("fsck", member.data)


@pytest.mark.parametrize("release", EVERY_RELEASE)
def test_etcd_ignores_the_checkpoint_and_truss_notices_its_changes(lab, release):
    member = lab.member(truss(release))
    fill(member)
    member.stop()
    assert (member.data / "member/checkpoint/valid.index").exists()
    member.kind = etcd(release)
    member.start().put("key/7", "from etcd")
    assert "member/checkpoint" not in member.log and ".index" not in member.log
    member.stop()
    member.kind = truss(release)
    assert member.start().get("key/7") == "from etcd"
    assert LOADED not in member.log
    assert member.restart().get("key/7") == "from etcd"
    assert LOADED in member.log


def test_a_skipped_corrupt_page_is_found_and_repaired_without_a_read(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS)
    member = cluster.followers()[0]
    fill(member)
    member.stop()
    corrupt(member, 7)
    member.launch()
    wait_for(lambda: "repaired the database" in member.log, "the repair")
    assert LOADED in member.log
    assert member.wait_serving().get("key/7") == value_of(7)


def test_the_start_after_a_crash_on_a_corrupt_page_verifies_everything(lab):
    member = lab.member(TRUSS, "--map-populate=false")
    fill(member)
    member.stop()
    corrupt(member, 7)
    member.start()
    assert LOADED in member.log
    with pytest.raises(Exception):  # noqa: B017 The member restarts while it applies the entry.
        member.put("key/7", "new", prev_kv=True)
    member.wait_serving()
    assert member.log.count(LOADED) == 1 and "repaired the database" in member.log
    assert member.get("key/8") == value_of(8)

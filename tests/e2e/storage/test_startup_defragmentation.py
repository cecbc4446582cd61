"""The defragmentation that `--bootstrap-defrag-threshold-megabytes` runs before a member serves clients."""
from harness import TRUSS, wait_for


def test_a_member_that_is_stopped_meanwhile_does_not_continue_its_start(lab):
    member = lab.member(TRUSS)
    for number in range(40):
        member.put(f"key{number}", "x" * 1_000_000)
    member.call("kv/deleterange", key=b"key1", range_end=b"key2")
    member.call("kv/compaction", revision=member.revision(), physical=True)
    member.stop()
    member.launch("--bootstrap-defrag-threshold-megabytes=1")
    wait_for(lambda: '"defragmenting"' in member.log, "the defragmentation to begin")
    member.stop()
    assert "continuing without defragmentation" not in member.log
    assert member.start().count() == 29

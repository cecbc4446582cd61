"""snapctl on learners, on members without a quorum, on members of different clusters, and on bad backups."""
import pytest

from e2e.backup.archive import against_etcd, transact
from e2e.repair.directories import QUICK
from harness import ETCD, TRUSS, snapctl, truss, wait_for


@against_etcd()
def test_a_member_without_a_quorum_is_read_only_on_request(lab, kind):
    survivor, other = lab.cluster(kind, kind)
    survivor.put("greeting", "hello")
    assert not snapctl("get", survivor.endpoint, "greeting", "--command-timeout=60s").err
    snapctl("save", backup := lab.dir / "backup.db", "--endpoints", survivor.endpoint)
    saved = backup.read_bytes()
    other.kill()
    wait_for(lambda: survivor.status()[1] == 0, "the loss of the leader")
    readers = [["get", survivor.endpoint], ["history", survivor.endpoint], ["diff", backup, survivor.endpoint],
               ["save", backup, "--endpoints", survivor.endpoint], ["save", "-", "--endpoints", survivor.endpoint]]
    for words in readers:
        # On a loaded machine, the short timeout can also end the requests that need no quorum.
        wait_for(lambda w=words: "--consistency s" in (r := snapctl(*w, "--command-timeout=300ms", code=3)).err and not r.out, "the advice")
    assert backup.read_bytes() == saved
    for words in readers:
        result = snapctl(*words, "--consistency", "s")
        assert words[0] not in ("get", "history") or (result.err == "" and "hello" in result.out)
    # On a loaded machine, the short timeout can also end the requests that need no quorum.
    undelete = "undelete", "greeting", "--endpoints", survivor.endpoint, "--command-timeout=1s"
    wait_for(lambda: "accepts no writes" in snapctl(*undelete, code=3).err, "the message about the quorum")


def test_a_trial_learner_is_compared_with_etcd(lab):
    cluster = lab.cluster(ETCD)
    voter = cluster[0]
    voter.put("greeting", "hello")
    learner = cluster.add(truss("3.4"), learner=True).launch()
    wait_for(lambda: learner.get("greeting", serializable=True), "the learner to catch up")
    voter.put("latest")
    for words in ["diff", voter.endpoint, learner.endpoint], ["save", lab.dir / "backup.db", "--endpoints", learner.endpoint]:
        assert "is a learner" in snapctl(*words, code=3).err
    both = "--endpoints", f"{learner.endpoint},{voter.endpoint}"
    assert snapctl("save", lab.dir / "backup.db", *both, "-o", "json").json["endpoint"] == voter.endpoint
    assert snapctl("diff", voter.endpoint, learner.endpoint, "--consistency=s", "-o", "json").json["revisionB"] == voter.revision()
    assert "hello" in snapctl("history", learner.endpoint, "greeting", "--consistency=s").out
    voter.call("kv/deleterange", key=b"greeting")
    snapctl("undelete", "greeting", "--endpoints", learner.endpoint, code=3)
    snapctl("undelete", "greeting", "--endpoints", learner.endpoint, "--endpoints", voter.endpoint)


def test_endpoints_of_different_clusters_are_rejected(lab):
    first, second = lab.member(TRUSS, *QUICK), lab.member(TRUSS, *QUICK)
    both = f"{first.endpoint},{second.endpoint}"
    first.put("key")
    for words in ["save", lab.dir / "backup.db", "--endpoints", both], ["get", f"http://{both}"]:
        assert "belong to different clusters" in snapctl(*words, code=5).err
    assert not (lab.dir / "backup.db").exists()
    assert "belong to different clusters" in snapctl("diff", first.endpoint, second.endpoint, code=1).err


def test_a_selector_that_matches_nothing_causes_a_warning(lab):
    member = lab.member(TRUSS, *QUICK)
    member.put("app/key")
    selectors = ["--prefix", "app/", "--prefix", "ap/", "--only", "app/key", "--only", "kye"]
    warnings = ["snapctl: warning: found no key with the prefix ap/", "snapctl: warning: did not find the key kye"]
    assert snapctl("get", member.endpoint, *selectors).err.splitlines() == warnings
    member.call("kv/deleterange", key=b"app/key")
    error = snapctl("undelete", "--endpoints", member.endpoint, *selectors, code=1).err
    assert "the prefix ap/" in error and "the key kye" in error and member.count() == 0


def test_a_corrupt_record_leads_to_the_check_of_its_own_directory(lab):
    member, intact = lab.member(TRUSS, *QUICK), lab.dir / "intact.db"
    member.put("key", "<value>")
    member.stop()
    snapctl("copy-db", member.data, intact)
    member.db.write_bytes(member.db.read_bytes().replace(b"<value>", b"<VALUE>"))
    for words in ["get", member.data], ["diff", intact, member.data], ["diff", member.data, intact]:
        assert f"next: walctl fsck {member.data}" in snapctl(*words, code=4).err


class TestBackups:
    @pytest.fixture(scope="class")
    def saved(self, class_lab):
        member, file = class_lab.member(ETCD, *QUICK), class_lab.dir / "backup.db"
        for batch in range(12):
            transact(member, {f"key/{batch}/{number}": "value" * 20 for number in range(100)})
        member.put("/leased", "old", lease=member.call("lease/grant", TTL=600, ID=77)["ID"])
        member.ctl("snapshot", "save", file)
        return member, file

    def test_a_truncation_is_one_fault(self, lab, saved):
        image = saved[1].read_bytes()
        for size in 5 * 4096, len(image) // 2 + 7, len(image) - 32, len(image) - 5:
            report = snapctl("verify", lab.write("short.db", image[:size]), "-o", "json", code=1).json
            assert report["faults"] == 1 and "truncated" in report["found"][0]["what"], size
            assert size < len(image) - 32 or report["members"] == 1

    def test_a_key_without_its_lease_is_named(self, lab, saved):
        file = lab.write("changed.db", saved[1].read_bytes().replace(b"old0" + bytes([77]), b"old0" + bytes([78])))
        result = snapctl("verify", file, "--skip-hash-check", code=1)
        assert '"/leased"' in result.out and result.lines[-1] == "next: etcdctl del -- /leased"

    def test_a_drill_of_a_snapshot_points_to_verify(self, saved):
        assert f"next: snapctl verify {saved[1]}" in snapctl("drill", saved[1], code=2).output

    def test_keys_only_has_no_values_and_long_tables_are_complete(self, saved):
        for source in saved[0].endpoint, saved[1]:
            whole, = snapctl("get", source, "/leased", "-o", "json").json_lines
            short, = snapctl("get", source, "/leased", "--keys-only", "-o", "json").json_lines
            assert set(whole) - set(short) == {"value", "valueText"} and short["modRevision"] == whole["modRevision"]
            assert snapctl("get", source, "--keys-only", "-o", "table").out.count("| key/") == 1200

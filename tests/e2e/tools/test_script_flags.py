"""Scripts repeat flags to override their defaults, and pass empty variables for the selectors that they do not use."""
import pytest

from e2e.repair.directories import QUICK
from harness import BIN, TRUSS, boltctl, snapctl, wait_for, walctl

PATIENT = "--dial-timeout=60s", "--command-timeout=60s"


@pytest.fixture(scope="module")
def data(module_lab):
    member = module_lab.member(TRUSS, *QUICK)
    member.put("/app/a", "old")
    member.put("/secrets/b", "old")
    member.stop()
    return member.data


def undelete(data, *flags, code=0):
    return snapctl("undelete", "--from", data, "--prefix", "", "--only", "/app/a", *PATIENT, *flags, code=code)


def test_an_empty_selector_selects_nothing(data):
    for selectors in ["--prefix", "", "--only", "/app/a"], ["--prefix", "/app/", "--only", ""], ["--prefix", "/app/", "--prefix", ""]:
        for command in "get", "history":
            printed = snapctl(command, data, *selectors).out
            assert "/app/a" in printed and "/secrets" not in printed
    assert "/secrets" not in walctl("log", data, "--prefix", "/app/", "--prefix", "").out
    assert "/secrets" not in boltctl("dump", data, "key", "--prefix", "/app/", "--prefix", "").out
    assert snapctl("get", data, "--prefix", "", "--only", "/app/a", "--value-only").out == "old"


def test_an_empty_prefix_alone_counts_as_absent(data):
    assert snapctl("get", data, "--keys-only", "--prefix", "").lines == ["/app/a", "/secrets/b"]
    assert "is required to select the keys" in snapctl("undelete", "--from", data, "--to", "127.0.0.1:1", "--prefix", "", code=2).err


def test_only_empty_selectors_are_an_error(data):
    for tool, *words in [(snapctl, "get", data, "--only"), (snapctl, "get", data, "--at"), (snapctl, "history", data, "--only"),
                         (snapctl, "history", data, "--since"), (snapctl, "diff", data, data, "--at-a"), (snapctl, "undelete", "--namespace"),
                         (walctl, "history", data), (walctl, "dump", data, "--entry-type"),
                         (walctl, "dump", data, "--start-snap")]:
        result = tool(*words, "", code=2)
        assert "is empty, so it selects nothing" in result.err and not result.out
    for command in "dump", "keys":
        assert not boltctl(command, data, "", code=None).out


def test_an_empty_value_does_not_take_the_next_flag(data):
    assert snapctl("get", data, "/app/a", "--prefix=", "--keys-only").lines == ["/app/a"]


def test_the_json_of_keys_only_has_no_value(data):
    assert "value" not in snapctl("-o", "json", "get", data, "--only", "/app/a", "--keys-only").json


def test_value_only_does_not_override_keys_only(data):
    words = ["get", data, "--only", "/secrets/b", "--keys-only", "--value-only"]
    result = snapctl(*words, code=0)
    assert result.out == "" and "prints nothing" in result.err
    assert "value" not in snapctl(*words, "-o", "json").json


def test_the_last_initial_cluster_replaces_earlier_ones(lab, data):
    clusters = "--initial-cluster=usual=http://127.0.0.1:1", "--initial-cluster=new=http://127.0.0.1:2", "--name=new"
    urls = "--initial-advertise-peer-urls=http://127.0.0.1:1", "--initial-advertise-peer-urls=http://127.0.0.1:2"
    restored = lab.dir / "restored"
    assert "only the last value" in snapctl("restore", data, "--skip-hash-check", "--data-dir", restored, *clusters, *urls).err
    assert "usual" not in boltctl("dump", restored, "members").out
    added = walctl("reset-members", restored, *clusters, "--initial-cluster-token=other", "--dry-run", "-o", "json")
    assert len(added.json["members"]) == 2  # Only this command adds the values up.


def test_two_clusters_are_never_treated_as_one(lab, data):
    production, staging = lab.member(TRUSS, *QUICK), lab.member(TRUSS, *QUICK)
    a, b = production.endpoint, staging.endpoint
    for flags in ["--to", f"{a},{b}"], ["--endpoints", a, "--endpoints", b], ["--to", b, "--endpoints", a]:
        assert "different clusters" in undelete(data, *flags, code=5).err
    assert staging.count() == 0
    assert f"ignoring {a}" in undelete(data, "--endpoints", a, f"--to={b}").err
    assert staging.count() == 1
    save = "save", lab.dir / "saved.db", "--endpoints", a, "--endpoints", b, *PATIENT
    assert snapctl(*save, "-o", "json").json["endpoint"] == b
    staging.kill()
    snapctl(*save, code=3)
    for target in b, "":
        undelete(data, "--endpoints", a, "--to", target, code=3)
    assert production.count() == 0


def test_clusters_with_the_same_ids_are_told_apart(lab, data):
    url = f"http://127.0.0.1:{lab.port()}"
    a, b = (lab.member(TRUSS, *QUICK, "--name=m", f"--initial-cluster=m={url}", f"--initial-advertise-peer-urls={url}") for _ in range(2))
    assert a.status()[0] == b.status()[0]
    undelete(data, "--to", f"{a.endpoint},{b.endpoint}", code=5)


def test_the_archiver_waits_for_the_cluster_of_the_last_endpoints(lab):
    production, staging, archive = lab.member(TRUSS, *QUICK), lab.member(TRUSS, *QUICK, start=False), lab.dir / "archive"
    archiver = lab.spawn(BIN / "snapctl", "archive", "--to", archive, "--every=100ms",
                         "--endpoints", production.endpoint, "--endpoints", staging.endpoint)
    wait_for(lambda: "waiting for the cluster" in archiver.log, "the archiver to wait")
    staging.start().put("staged")
    wait_for(lambda: snapctl("get", archive, "staged", code=None).code == 0, "the backup of the second cluster")


def test_repeated_endpoints_of_one_cluster_survive_the_loss_of_the_last(lab, data):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS)
    leader, lost = cluster.leader(), cluster.followers()[0]
    lost.kill()
    leader.put("other")
    assert "ignoring" not in undelete(data, "--endpoints", leader.endpoint, "--endpoints", lost.endpoint).err
    assert leader.count() == 2


def test_a_variable_for_an_aws_file_never_selects_another_file(lab):
    (lab.dir / ".aws").mkdir()
    lab.write(".aws/config", "[profile backup]\naws_access_key_id = id\naws_secret_access_key = secret\n")
    env = {"HOME": lab.dir, "AWS_PROFILE": "backup", "AWS_ENDPOINT_URL": f"http://127.0.0.1:{lab.port()}"}
    for name, value, reason in ("AWS_CONFIG_FILE", "", "no such profile"), ("AWS_SHARED_CREDENTIALS_FILE", "~other/keys", "cannot expand"):
        assert reason in snapctl("status", "s3://bucket/path", env=env | {name: value}, code=2).err

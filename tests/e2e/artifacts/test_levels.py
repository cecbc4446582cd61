"""The `etcd` of an artifact creates, upgrades, downgrades and refuses data as that etcd release does, without any flag."""
import re
import shutil

import pytest

from e2e.security.http2 import Http2, fields
from e2e.security.protobuf import part
from harness import BIN, SOURCE, TRUSS, artifact, etcd, etcd_program, http, run, snapctl, wait_for
from harness.programs import ETCD_VERSIONS

FAST = ("--heartbeat-interval=20", "--election-timeout=200")
REFUSED = "refused"

# The long runs put etcd through the same steps, which shows that the expectations are etcd's.
ON_BOTH = pytest.mark.parametrize("kind", [artifact, pytest.param(etcd, marks=pytest.mark.long)], ids=lambda kind: kind.__name__)


def versions(server, cluster=None):
    """Returns the /version of a member of release `server`, once the cluster and its storage have settled on release `cluster`."""
    agreed = f"{cluster or server}.0"
    return {"etcdserver": ETCD_VERSIONS[server], "etcdcluster": agreed} | ({"storage": agreed} if server != "3.5" else {})


def wait_for_versions(member, cluster=None):
    expected = versions(member.kind.release, cluster)
    wait_for(lambda: member.http("/version").json == expected, f"{member} to report {expected}")


def switch(member, kind):
    member.stop()
    member.kind = kind
    return member.start()


def written_by(lab, kind):
    member = lab.member(kind, *FAST)
    member.put("greeting", "hello")
    return member


def outcome(lab, writer, reader):
    """Starts `reader` on a copy of the writer's directory, and returns REFUSED, or the value and the cluster version that it serves."""
    member = lab.member(reader, *FAST, start=False)
    member.peer_port = writer.peer_port
    shutil.copytree(writer.data, member.data)
    if not member.launch().try_serving():
        assert member.child.returncode != 0
        return REFUSED
    wait_for(lambda: member.http("/version").json["etcdcluster"] >= reader.release, f"{member} to upgrade the cluster version")
    served = member.get("greeting"), member.http("/version").json["etcdcluster"]
    member.stop()
    return served


@pytest.mark.parametrize("release", ETCD_VERSIONS)
def test_the_program_and_the_pinned_tools_have_one_version(release):
    lines = run(artifact(release).program, "--version").lines
    assert lines[0] == f"etcd Version: {ETCD_VERSIONS[release]}"
    assert lines[1:] == run(BIN / "member", "--version").lines[1:] and "truss" in lines[1]
    pinned = re.findall(r"/etcd(?:ctl|utl)/v3 v(\S+)", (SOURCE / "packaging/etcd-tools" / release / "go.mod").read_text())
    assert pinned == [ETCD_VERSIONS[release]] * 2


def test_only_a_blank_member_can_be_stamped(lab):
    for level, program in ("3.6", artifact("3.5").program), ("3.6", BIN / "walctl"), ("3.9", BIN / "member"):
        assert len(run(SOURCE / "packaging/stamp-level", level, program, lab.dir / "etcd", code=1).err.splitlines()) == 1
    assert not list(lab.dir.iterdir())


def test_the_level_survives_another_name_and_a_config_file(lab):
    (link := lab.dir / "member").symlink_to(artifact("3.5").program)
    client, peer = (f"http://127.0.0.1:{lab.port()}" for _ in range(2))
    config = lab.write("config.yaml", f"data-dir: {lab.dir}/data\nheartbeat-interval: 20\nelection-timeout: 200\n"
                       f"listen-client-urls: {client}\nadvertise-client-urls: {client}\nlisten-peer-urls: {peer}\n")
    lab.spawn(link, f"--config-file={config}")
    wait_for(lambda: http(f"{client}/version").json == versions("3.5"), "a cluster of version 3.5")


@ON_BOTH
def test_each_release_upgrades_the_directory_of_the_one_before(lab, kind):
    member = written_by(lab, etcd("3.4"))
    for release in ETCD_VERSIONS:
        wait_for_versions(switch(member, kind(release)))
        assert member.get("greeting") == "hello"


def test_plain_member_keeps_the_level_that_an_artifact_chose(lab):
    member = switch(written_by(lab, artifact("3.5")), TRUSS)
    assert member.http("/version").json == versions("3.5")


def test_an_older_artifact_refuses_the_directory_and_leaves_it_unchanged(lab):
    member = written_by(lab, artifact("3.6"))
    member.stop()
    before = {path: path.read_bytes() for path in (member.db, *member.wal_files)}
    member.kind = artifact("3.5")
    assert member.launch().wait() == 1
    assert "server version is lower than determined cluster version" in member.last_line and "image for etcd 3.6" in member.last_line
    assert all(path.read_bytes() == content for path, content in before.items())


def test_a_restored_snapshot_of_3_6_becomes_a_directory_of_3_5(lab):
    member = written_by(lab, artifact("3.6"))
    member.ctl("snapshot", "save", snapshot := lab.dir / "snapshot.db")
    member.wipe()
    snapctl("restore", snapshot, *member.identity_flags)
    for kind in artifact("3.5"), TRUSS:
        assert switch(member, kind).http("/version").json == versions("3.5")
        assert member.get("greeting") == "hello"


@pytest.mark.long
def test_migrating_the_storage_alone_is_no_downgrade(lab):
    member = written_by(lab, artifact("3.7"))
    member.stop()
    run(etcd_program("etcdutl", "3.7"), "migrate", f"--data-dir={member.data}", "--target-version=3.6", "--force")
    assert [outcome(lab, member, kind("3.6")) for kind in (etcd, artifact)] == [REFUSED] * 2


@ON_BOTH
@pytest.mark.parametrize("release", ["3.6", "3.7"])
def test_only_etcd_3_6_lacks_range_stream(lab, kind, release):
    member = written_by(lab, kind(release))
    response = Http2(member.client_port).call(fields("/etcdserverpb.KV/RangeStream"), part(1, b"greeting"))
    assert (b"hello" in response) == (release == "3.7" or kind is artifact)


@pytest.mark.long
@pytest.mark.parametrize("written", ETCD_VERSIONS)
@pytest.mark.parametrize("stop", ["stop", "kill"])
def test_every_release_opens_or_refuses_a_directory_as_etcd_does(lab, written, stop):
    writers = [written_by(lab, kind(written)) for kind in (etcd, artifact)]
    for writer in writers:
        wait_for_versions(writer)
        getattr(writer, stop)()
    for read in ETCD_VERSIONS:
        # etcd 3.7 crashes when it replays the v2 entries that 3.5 writes at bootstrap. Truss applies them.
        readers = (artifact,) if (written, read) == ("3.5", "3.7") else (etcd, artifact)
        outcomes = {(writer.kind.name, kind.__name__): outcome(lab, writer, kind(read)) for writer in writers for kind in readers}
        assert outcomes == dict.fromkeys(outcomes, REFUSED if read < written else ("hello", f"{read}.0")), read


@pytest.mark.long
@pytest.mark.parametrize("written", ETCD_VERSIONS)
@pytest.mark.parametrize("read", ETCD_VERSIONS)
def test_every_release_opens_or_refuses_a_restored_snapshot_as_etcd_does(lab, written, read):
    outcomes = {}
    for writer in (written_by(lab, kind(written)) for kind in (etcd, artifact)):
        wait_for_versions(writer)
        writer.ctl("snapshot", "save", snapshot := lab.unique_path("snapshot"))
        writer.wipe()
        run(etcd_program("etcdutl", read), "snapshot", "restore", snapshot, *writer.identity_flags)
        outcomes |= {(writer.kind.name, kind.__name__): outcome(lab, writer, kind(read)) for kind in (etcd, artifact)}
    assert outcomes == dict.fromkeys(outcomes, outcomes["etcd", "etcd"])


@pytest.mark.long
@ON_BOTH
@pytest.mark.parametrize("old, new", [("3.5", "3.6"), ("3.6", "3.7")])
def test_a_rolling_upgrade_can_be_undone_until_the_last_member_and_then_needs_a_downgrade(lab, kind, old, new):
    cluster = lab.cluster(*[kind(old)] * 3)
    cluster[0].put("greeting", "hello")
    for member in cluster[:2]:
        wait_for_versions(switch(member, kind(new)), cluster=old)
    wait_for_versions(switch(cluster[0], etcd(old)))
    for member in cluster[0], cluster[2]:
        switch(member, kind(new))
    for member in cluster:
        wait_for_versions(member)

    late = cluster.add(kind(old), learner=True)
    late.env = {"ETCD_VERIFY": None}  # etcd 3.5 would report its missing WAL instead of the reason.
    assert late.launch().wait() != 0 and "incompatible with current running cluster" in late.log
    late_id, = (entry["ID"] for entry in cluster[0].call("cluster/member/list")["members"] if entry.get("isLearner"))
    cluster[0].call("cluster/member/remove", ID=late_id)
    cluster.members.remove(late)

    cluster.leader().call("maintenance/downgrade", action="ENABLE", version=old)
    for member in cluster:
        wait_for_versions(member, cluster=old)
    switch(cluster[0], kind(new))  # A restart during the downgrade does not undo it.
    for member, older in zip(cluster, (kind, etcd, kind)):
        wait_for_versions(switch(member, older(old)))
    wait_for(lambda: all(member.peer_http("/downgrade/enabled").text.strip() == "false" for member in cluster), "the downgrade to end")
    assert [member.get("greeting") for member in cluster] == ["hello"] * 3
    cluster.assert_same_hashes()

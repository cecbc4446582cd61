"""The command that `walctl survey` recommends leads to a serving member, and never splits a running cluster."""
import re
import shutil

import pytest

from e2e.repair.directories import put_keys
from e2e.repair.next_commands import last_resort, next_command, type_in
from harness import TRUSS, snapctl, walctl
from harness.faults import flip_bit


def test_survey_recommends_no_change_to_a_running_member(lab):
    survey = walctl("survey", lab.member().data)
    assert "a member is running" in survey.out and not next_command(survey)


@pytest.mark.parametrize("database", ["outdated", "missing", "restored"])
def test_survey_ranks_clusters_by_the_revision_that_a_member_would_serve(lab, database):
    behind, ahead = lab.member(TRUSS), lab.member(TRUSS, "--backend-batch-interval=1h", start=False)
    put_keys(behind, "key", 1, 5)
    behind.stop()
    if database == "restored":
        snapctl("restore", "--keep-revisions", behind.data, *ahead.identity_flags)
    put_keys(ahead.start(), "new", 1, 40)
    ahead.call("kv/deleterange", key=b"absent")  # This entry creates no revision.
    served = ahead.revision()
    ahead.kill()
    if database == "missing":
        ahead.db.unlink()
    else:
        assert snapctl("status", "-o", "json", ahead.data).json["revision"] == served
        assert walctl("info", "-o", "json", ahead.data).json["db"]["unappliedEntries"] > 40
        assert "describe only the database file" in snapctl("verify", ahead.data).out
    scratch = lab.dir / "scratch"
    scratch.mkdir()
    rows = walctl("survey", "-o", "json", behind.data, ahead.data, env={"TMPDIR": scratch}).json
    assert [(row["dir"], row["revision"]) for row in rows] == [(str(ahead.data), served), (str(behind.data), 6)]
    assert not list(scratch.iterdir())
    failed = walctl("survey", behind.data, ahead.data, env={"TMPDIR": scratch / "absent"}, code=3)
    assert "TMPDIR" in failed.err and not failed.out
    assert ahead.start().revision() == served


@pytest.mark.long
def test_survey_revives_the_directory_of_a_removed_member(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--strict-reconfig-check=false"])
    member = cluster.leader()
    member.put("key", "value")
    member.ctl("member", "remove", f"{member.id:x}", code=None)
    member.wait()
    cluster.kill()
    survey = walctl("survey", member.data)
    command = last_resort(survey)
    assert f"{member.name}={member.peer_url}" in command
    type_in(lab, command)
    assert member.start().get("key") == "value"


def test_a_directory_that_lost_data_is_no_witness_for_the_majority(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS)
    cluster.leader().put("key", "value")
    for member in cluster:
        assert member.get("key") == "value"
    cluster.stop()
    first, second, _ = cluster
    assert "unknown" not in walctl("survey", first.data, second.data).out
    for marker in "behind 0 0 0 0\n", "":
        (second.data / "member/lost-data").write_text(marker)
        survey = walctl("survey", first.data, second.data).out
        assert "an unknown number of later writes" in survey and "no entry that is known" not in survey
    assert walctl("fsck", second.data, code=13).lines[1] == "UNKNOWN"


def test_recommended_commands_keep_a_separate_wal_directory(lab):
    wal = lab.dir / "wal-disk/wal"
    member = lab.member(TRUSS, f"--wal-dir={wal}")
    member.put("first", "value")
    member.restart().put("last", "value")
    member.call("cluster/member/add", peerURLs=[f"http://127.0.0.1:{lab.port()}"])
    member.kill()
    command = last_resort(walctl("survey", member.data, "--wal-dir", wal))
    assert type_in(lab, re.search("to undo this .* run: (.*)", type_in(lab, command).out)[1]).code == 0
    assert type_in(lab, command).code == 0
    assert member.start().count() == 2


def test_a_damaged_directory_neither_wins_a_tie_nor_ends_the_survey(lab):
    cluster = lab.cluster(TRUSS, TRUSS)
    first, second = cluster
    first.put("key", "<value>")
    assert second.get("key") == "<value>"
    cluster.stop()
    flip_bit(first.db, first.db.read_bytes().index(b"<value>"), 1)
    for order in (first, second), (second, first):
        best, other = walctl("survey", "-o", "json", *(member.data for member in order)).json
        assert best["verdict"] == "CLEAN" or best["lastIndex"] > other["lastIndex"]
    shutil.rmtree(first.data / "member/wal")
    survey = walctl("survey", "-o", "json", first.data, second.data, code=3)
    assert [row["dir"] for row in survey.json] == [str(second.data)] and f"{first.data} is not ranked" in survey.err

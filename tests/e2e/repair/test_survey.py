"""The command that `walctl survey` recommends leads to a serving member, and never splits a running cluster."""
import pytest

from e2e.repair.next_commands import follow, next_command
from harness import TRUSS, walctl


def test_survey_recommends_no_change_to_a_running_member(lab):
    survey = walctl("survey", lab.member().data)
    assert "a member is running" in survey.out and not next_command(survey)


@pytest.mark.long
def test_survey_revives_the_directory_of_a_removed_member(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--strict-reconfig-check=false"])
    member = cluster.leader()
    member.put("key", "value")
    member.ctl("member", "remove", f"{member.id:x}", code=None)
    member.wait()
    cluster.kill()
    survey = walctl("survey", member.data)
    assert f"{member.name}={member.peer_url}" in next_command(survey)
    follow(lab, survey)
    assert member.start().get("key") == "value"

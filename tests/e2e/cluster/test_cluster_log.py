"""The log of a cluster tells what happened to it, and to which members."""
import json

import pytest

from harness import TRUSS, GatewayError, wait_for
from harness.plugin import Scenario


def logged(member, message, **fields):
    """Returns the member's records with this message and these fields, whose keys have underscores for hyphens."""
    wanted = {"msg": message} | {key.replace("_", "-"): value for key, value in fields.items()}
    return [record for record in member.records if wanted.items() <= record.items()]


def expect(members, message, **fields):
    for member in members:
        wait_for(lambda member=member: logged(member, message, **fields), f"{member} to log {message!r} with {fields}")


class TestClusterLog(Scenario):
    def prepare(self):
        self.cluster = self.lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--strict-reconfig-check=false"])

    def test_every_id_comes_with_a_name(self):
        names = {f"{member.id:x}": member.name for member in self.cluster}
        for member in self.cluster:
            for record in member.records:
                text = json.dumps(record)
                assert all(f'{name}"' in text for member_id, name in names.items() if f'"{member_id}"' in text), text

    def test_alarms_and_failed_health_checks(self):
        member = self.cluster[0]
        member.call("maintenance/alarm", action="ACTIVATE", memberID=member.id, alarm="NOSPACE")
        expect(self.cluster, "alarm raised", alarm="NOSPACE", from_name=member.name)
        assert member.http("/health").status == 503
        expect([member], "serving /health false due to an alarm")
        member.call("maintenance/alarm", action="DEACTIVATE", memberID=member.id, alarm="NOSPACE")
        expect(self.cluster, "alarm disarmed", alarm="NOSPACE", from_name=member.name)

    def test_a_learner_is_added_promoted_and_removed(self):
        voters = list(self.cluster)
        learner = self.cluster.add(TRUSS, learner=True)
        expect(voters, "added member", added_peer_peer_urls=[learner.peer_url], added_peer_is_learner=True)
        learner_id = int(logged(voters[0], "added member")[-1]["added-peer-id"], 16)
        with pytest.raises(GatewayError, match="in sync with leader"):
            voters[0].call("cluster/member/promote", ID=learner_id)
        failures = 'etcd_server_learner_promote_failures{Reason="etcdserver: can only promote a learner member which is in sync with leader"}'
        assert sum(member.metrics().get(failures, 0) for member in voters) == 1

        learner.launch().wait_for_log("ready to serve client requests")
        wait_for(lambda: voters[0].ctl("member", "promote", f"{learner_id:x}", code=None).code == 0, "the promotion")
        expect(self.cluster, "promote member", promoted_member_name=learner.name)
        voters[0].call("cluster/member/remove", ID=learner_id)
        self.cluster.members.remove(learner)
        expect(voters, "removed member", removed_remote_peer_name=learner.name)
        assert learner.wait() == 0
        assert len(logged(learner, "this member was permanently removed from the cluster; stopping")) == 1

    def test_a_lost_quorum_names_the_missing_members(self):
        survivor, stopped, killed = self.cluster
        earlier = len(logged(survivor, "this member has no leader"))  # The survivor may have started long before the others.
        stopped.stop()
        killed.kill()
        assert stopped.records[-1]["msg"] == "closed etcd server"
        wait_for(lambda: any(set(record.get("missing-member-names", ())) == {stopped.name, killed.name}
                             for record in logged(survivor, "this member has no leader")[earlier:]), "the line about the quorum")
        # A follower logs that line after one election timeout, but it keeps its leader for up to two.
        wait_for(lambda: survivor.status()[1] == 0, "the survivor to forget its leader")
        assert survivor.http("/health").status == 503
        expect([survivor], "serving /health false; no leader")

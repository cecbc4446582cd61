"""A member that starts while an alarm is active says so, because the line that announced the alarm is in an earlier log."""
import pytest

ACTIVE = "an alarm is active"


@pytest.mark.parametrize("alarm", ["NOSPACE", "CORRUPT"])
def test_an_active_alarm_is_logged_at_startup(lab, alarm):
    member = lab.member()
    member_id = member.id
    member.call("maintenance/alarm", action="ACTIVATE", memberID=member.id, alarm=alarm)
    assert ACTIVE not in member.log
    member.stop()
    member.launch()
    member.wait_for_log(f'{ACTIVE}.*etcdctl alarm disarm.*"alarm":"{alarm}","from":"{member_id:x}"')


def test_a_disarmed_alarm_is_not_logged(lab):
    member = lab.member()
    for action in "ACTIVATE", "DEACTIVATE":
        member.call("maintenance/alarm", action=action, memberID=member.id, alarm="NOSPACE")
    member.kill()
    member.start().put("k", "v")
    member.stop()
    assert ACTIVE not in member.log

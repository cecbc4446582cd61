"""No fault hides behind a process that keeps restarting. promtool evaluates the shipped rules with their real durations."""
import json

import pytest

from e2e.backup.service import unit_seconds
from e2e.monitoring.prometheus import ALERTS, RULES, promtool

STEP, END = 30, 50 * 60  # Seconds.
MEMBER, ARCHIVER, EXPORTER = {"truss_member_info": 1}, {"truss_archiver_healthy": 1}, {}
EXPIRED = {"truss_certificate_expiry_timestamp_seconds": -1, "truss_certificate_start_timestamp_seconds": -86400}


def scrapes(count):
    """A counter that starts again with each process."""
    return count


def hundreds(count):
    return 100 * count


SECONDS = object()  # A gauge that grows by one each second, also while the process is down.
# For each alert, the series of a process that has the fault. A function receives the number of times that the process was scraped.
FAULTS = {
    "TrussNoLeader": MEMBER | {"etcd_server_has_leader": 0},
    "TrussPeerUnreachable": MEMBER | {'etcd_network_active_peers{Remote="b"}': 0},
    "TrussFrequentElections": MEMBER | {"etcd_server_leader_changes_seen_total": lambda count: 2 * count},
    "TrussNotServing": MEMBER | {'truss_serving_state{state="not_serving"}': 1},
    "TrussLocalFault": MEMBER | {'truss_local_fault{fault="slow_wal"}': 1},
    "TrussSlowDisk": MEMBER | {'etcd_disk_wal_fsync_duration_seconds_bucket{le="0.128"}': 0,
                               'etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"}': scrapes},
    "TrussFailedWrites": MEMBER | {"etcd_server_proposals_failed_total": scrapes},
    "TrussSlowRequests": MEMBER | {'truss_slow_requests_total{type="read"}': hundreds, 'grpc_server_started_total{grpc_type="unary"}': hundreds},
    "TrussRequestErrors": MEMBER | {'grpc_server_handled_total{grpc_type="unary", grpc_code="Unavailable"}': hundreds},
    "TrussClientsThrottled": MEMBER | {"truss_admission_rejected_requests_total": scrapes},
    "TrussHighClientTraffic": MEMBER | {"etcd_network_client_grpc_sent_bytes_total": lambda count: count << 34,
                                        "etcd_network_client_grpc_received_bytes_total": 0},
    "TrussDatabaseGrowing": MEMBER | {"etcd_mvcc_db_total_size_in_use_in_bytes": SECONDS, "etcd_server_quota_backend_bytes": 1000},
    "TrussLowDiskSpace": MEMBER | {"truss_disk_free_bytes": 1, "truss_disk_low": 1},
    "TrussDiskFull": MEMBER | {"truss_disk_full": 1},
    "TrussDatabaseNearQuota": MEMBER | {"etcd_mvcc_db_total_size_in_bytes": 9, "etcd_server_quota_backend_bytes": 10},
    "TrussAlarmActive": MEMBER | {'truss_alarm_active{type="NOSPACE"}': 1},
    "TrussCorruptDatabase": MEMBER | {"truss_db_corrupt_pages_total": 1},
    "TrussStorageRepaired": MEMBER | {"truss_storage_last_repair_timestamp_seconds": 1},
    "TrussDataDiffers": MEMBER | {'truss_diverging_keys{server_id="b"}': 1},
    "TrussWritesLost": MEMBER | {"truss_lost_commit_members": 1},
    "TrussMemoryNearLimit": MEMBER | {"truss_memory_used_bytes": 95, "truss_memory_limit_bytes": 100},
    "TrussMemoryRejections": MEMBER | {"truss_memory_rejections_total": 1},
    "TrussCertificateExpiresSoon": MEMBER | EXPIRED,
    "TrussCertificateExpiryImminent": MEMBER | EXPIRED,
    "TrussBackupUnhealthy": {"truss_archiver_healthy": 0},
    "TrussBackupDestinationChanged": ARCHIVER | {"truss_archiver_destination_changes_total": lambda count: int(count > 1)},
    "TrussDrillFailed": EXPORTER | {"truss_archive_drill_success": 0},
    "TrussDrillOverdue": EXPORTER | {"truss_archive_drill_timestamp_seconds": -3 * 86400},
}
# These alerts have no `for`, so they fire whenever their target is up. All others must fire without a break.
INSTANT = {"TrussCertificateExpiresSoon", "TrussCertificateExpiryImminent", "TrussDrillFailed", "TrussDrillOverdue"}
RESTARTS = {"TrussMemberDown": MEMBER, "TrussArchiverDown": ARCHIVER, "TrussMemberRestarting": MEMBER}


def target(instance, series, up, down, step=STEP):
    """Returns the input series of a process that is repeatedly up for `up` seconds and down for `down` seconds."""
    times = range(0, END + 1, step)
    found = [{"series": f'up{{job="j", instance="{instance}"}}', "values": " ".join(str(int(at % (up + down) < up)) for at in times)}]
    for selector, value in (series | {"process_start_time_seconds": None}).items():
        samples = []
        for at in times:
            age = at % (up + down)
            sample = at - age if value is None else at if value is SECONDS else value(age // step + 1) if callable(value) else value
            samples.append(str(sample) if age < up else "stale")
        name, _, labels = selector.rstrip("}").partition("{")
        found.append({"series": f'{name}{{job="j", instance="{instance}", {labels}}}', "values": " ".join(samples)})
    return found


def check(lab, series, expression, expected, step=STEP):
    """Checks the instances that `expression` returns at the end."""
    samples = [{"labels": f'{{instance="{instance}"}}', "value": 1} for instance in expected]
    test = {"interval": f"{step}s", "input_series": series,
            "promql_expr_test": [{"expr": f"group by (instance) ({expression})", "eval_time": f"{END}s", "exp_samples": samples}]}
    text = json.dumps({"rule_files": [str(RULES)], "evaluation_interval": f"{step}s", "tests": [test]})
    assert "SUCCESS" in promtool("test", "rules", lab.write("restarts.yml", text)).out


def firing(alert, instance, always=True, step=STEP):
    """Returns an expression for an alert that fired during all of the last ten minutes, or at some time in them."""
    return f'count_over_time(ALERTS{{alertstate="firing", alertname="{alert}", instance="{instance}"}}[10m]) >= {600 // step if always else 1}'


def test_each_alert_is_tested_against_restarts():
    assert sorted([*FAULTS, *RESTARTS]) == sorted(ALERTS)


@pytest.mark.parametrize(("up", "down"), [(60, 30), (60, 150), (270, 30)])
def test_a_fault_fires_its_alert_although_the_process_keeps_restarting(lab, up, down):
    series = [one for alert, fault in FAULTS.items() for one in target(alert, fault, up, down)]
    check(lab, series, " or ".join(firing(alert, alert, always=alert not in INSTANT) for alert in FAULTS), FAULTS)


@pytest.mark.parametrize(("up", "down"), [(30, 60), (30, 150)])
def test_a_process_that_is_mostly_down_fires_an_alert_without_another_fault(lab, up, down):
    series = [one for alert, healthy in RESTARTS.items() for one in target(alert, healthy, up, down)]
    check(lab, series, " or ".join(firing(alert, alert) for alert in RESTARTS), RESTARTS)


def test_an_archiver_that_the_shipped_unit_keeps_restarting_fires_an_alert(lab):
    """The archiver exits after each of these lifetimes, or the watchdog ends it, before it has stored anything."""
    watchdog, pause = unit_seconds("WatchdogSec"), unit_seconds("RestartSec")
    lifetimes = [10, watchdog, watchdog + 30, watchdog + 600]
    series = [one for up in lifetimes for one in target(up, {"truss_archiver_healthy": 0}, up, pause, step=10)]
    check(lab, series, " or ".join(firing("TrussBackupUnhealthy", up, step=10) for up in lifetimes), lifetimes, step=10)


def test_one_slow_reboot_fires_nothing(lab):
    """The last scrape before the reboot sees a member that is shutting down."""
    def series(selector, healthy, stopping):
        return {"series": selector, "values": f"{healthy}x20 {stopping} stale _x3 {healthy}x80"}
    labels = 'job="j", instance="a"'
    check(lab, [{"series": f"up{{{labels}}}", "values": "1x21 0x3 1x80"},
                {"series": f"process_start_time_seconds{{{labels}}}", "values": "0x21 stale _x3 770x80"},
                series(f"truss_member_info{{{labels}}}", 1, 1), series(f"etcd_server_has_leader{{{labels}}}", 1, 0),
                series(f'truss_serving_state{{{labels}, state="not_serving"}}', 0, 1)], 'max_over_time(ALERTS{alertstate="firing"}[1h])', [])


def test_a_destination_that_was_emptied_during_a_restart_fires_its_alert(lab):
    series = [{"series": f'truss_archiver_timeline{{job="j", instance="{instance}"}}', "values": f"3x20 stale 0 {timeline}x80"}
              for instance, timeline in (("emptied", 1), ("intact", 3))]
    check(lab, series, 'max_over_time(ALERTS{alertname="TrussBackupDestinationChanged"}[1h])', ["emptied"])

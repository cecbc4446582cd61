"""Follows production.md, and then reaches that cluster without a quorum as in troubleshooting.md."""
import json
import shutil

import pytest

from e2e.manual.machines import create_certificates, machines, on_each
from e2e.manual.pages import block
from e2e.monitoring import prometheus
from harness.plugin import Scenario
from harness.polling import wait_for
from harness.programs import SOURCE

pytestmark = pytest.mark.isolated
UNITS = "/etc/systemd/system"


class TestProduction(Scenario):
    def test_start_the_members(self):
        *self.members, self.admin = machines(self.lab, 1, 2, 3, 9)
        create_certificates(self.admin, self.members)
        self.admin.follow("production-certificates")
        on_each(self.members, "production-settings", "cluster-restart")
        self.admin.repeat("production-access")
        self.admin.profile = block("production-access").text.removesuffix("etcdctl endpoint health\n")
        on_each(self.members, "cluster-existing")
        assert self.admin.attempt("curl -sS --cacert pki/ca.crt https://10.0.0.1:2379/version")[0] != 0

    def test_authentication(self):
        self.admin.profile += "ROOT_PASSWORD=secret\n"
        self.admin.follow("production-users")
        self.admin.shell("etcdctl put greeting hello")
        assert "permission denied" in self.admin.shell("ETCDCTL_CERT=pki/client.crt ETCDCTL_KEY=pki/client.key etcdctl get greeting", code=1)

    def test_the_commands_for_incidents(self):
        self.admin.follow("troubleshoot-status", "troubleshoot-move-leader")
        self.admin.follow("troubleshoot-top", lines=0)

    def test_backup(self):
        self.admin.shell(f"mount -t tmpfs none /mnt; mkdir -p /mnt/backup {UNITS}")
        for name in "truss-archive.service", "truss-drill.service", "truss-drill.timer":
            shutil.copy(SOURCE / "packaging" / name, self.admin.path(UNITS))
        self.admin.follow("production-backup")
        self.admin.repeat("production-drill")
        assert "hello" in self.admin.shell("snapctl get /mnt/backup/etcd greeting")
        self.admin.shell("grep -x 'truss_archive_drill_success.* 1' /var/lib/prometheus/node-exporter/drill.prom")

    def test_no_quorum(self):
        for machine in self.members[1:]:
            machine.shell("systemctl stop truss-member")
        self.admin.shell("curl -fsS -u root:secret http://10.0.0.1:2381/ui")
        assert "deadline exceeded" in self.admin.shell("etcdctl --user root:secret endpoint status", code=2)
        self.admin.shell("export ETCDCTL_USER=root:secret\n" + block("troubleshoot-no-quorum").text)
        assert "hello" in self.admin.shell("snapctl get survivor.db greeting")
        self.admin.shell("curl -fsS http://10.0.0.1:2381/metrics | grep ^etcd_server_has_leader")
        on_each(self.members[1:], "cluster-restart")

    def test_alerts(self):
        """Neither node_exporter nor Alertmanager runs, so only the other four targets come up."""
        self.admin.shell("mkdir /etc/prometheus")
        shutil.copytree(SOURCE / "packaging/monitoring", self.admin.path("/usr/share/truss/monitoring"))
        self.admin.path(f"{UNITS}/prometheus.service").write_text(
            f"ExecStart={prometheus.program('prometheus')} --config.file=/etc/prometheus/prometheus.yml\n")
        self.admin.follow("production-alerts")

        def api(path):
            code, output = self.admin.attempt(f"curl -fsS http://127.0.0.1:9090/api/v1/{path}")
            return json.loads(output)["data"] if code == 0 else {}

        def jobs_that_are_up():
            return sorted(target["labels"]["job"] for target in api("targets").get("activeTargets", []) if target["health"] == "up")
        wait_for(lambda: jobs_that_are_up() == ["truss", "truss", "truss", "truss-archive"], "the members and the archiver to be scraped")
        rules = [rule for group in api("rules")["groups"] for rule in group["rules"]]
        assert sorted(rule["name"] for rule in rules if rule["type"] == "alerting") == sorted(prometheus.ALERTS)

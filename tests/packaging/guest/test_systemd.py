"""Follows install.md, continuous-backup.md and migrate-from-etcd.md with the Debian packages, under systemd as the first process."""
import pytest

from e2e.manual.pages import block
from guest.machine import Guest, package
from harness.plugin import Scenario

pytestmark = pytest.mark.long
PROFILE = """cd /media
apt() { command apt -y "$@"; }
editor() { test -f "$1"; }
export ETCDCTL_DIAL_TIMEOUT=120s ETCDCTL_COMMAND_TIMEOUT=120s"""
SUPERVISION = "Type,Restart,RestartUSec,RestartPreventExitStatus,StartLimitIntervalUSec,TimeoutStartUSec,WatchdogUSec,OOMScoreAdjust,LimitNOFILE"


class TestPackages(Scenario):
    def prepare(self):
        self.guest = Guest(self.lab, map(package, ("libs", "member", "tools")), megabytes=768, systemd=True).boot()
        self.guest.profile = PROFILE

    def show(self, unit, properties):
        return self.guest.shell(f"systemctl show -P {properties} {unit}")

    def value(self, key):
        return self.guest.repeat(f"etcdctl get {key} --print-value-only 2>/dev/null")

    def survives_a_late_address(self, unit, address):
        self.guest.shell(f"""echo ETCD_LISTEN_METRICS_URLS=http://{address}:2381 >>/etc/default/{unit}
            systemctl restart --no-block {unit}; sleep 35""")
        self.guest.repeat(f"[ $(systemctl show -P NRestarts {unit}) -gt 10 ]")
        self.guest.shell(f"ip address add {address}/32 dev lo")
        self.guest.repeat(f"systemctl is-active {unit}")
        self.guest.shell(f"curl -fsS http://{address}:2381/health; sed -i '$d' /etc/default/{unit}")

    def test_the_installation_starts_a_member(self):
        self.guest.follow("debs")
        self.guest.repeat("systemctl is-active truss-member")
        assert self.guest.follow("install-check") == block("install-check").output.strip()
        assert self.guest.shell("ps -o user= -C member") == "truss"
        self.supervision = self.show("truss-member", SUPERVISION)

    def test_the_service_survives_a_late_address(self):
        self.survives_a_late_address("truss-member", "10.0.0.1")

    def test_an_invalid_setting_causes_no_restart(self):
        self.guest.write("/etc/truss/member.conf", "ETCD_MAX_WALS=many\n")
        assert self.guest.attempt("systemctl restart truss-member").code != 0
        assert self.show("truss-member", "ActiveState") == "failed"
        self.guest.shell("rm /etc/truss/member.conf; systemctl start truss-member")

    def test_the_archiver_and_the_drill_work(self):
        self.guest.follow("archive-service")
        self.guest.repeat("snapctl get /var/backups/truss | grep hello")
        self.guest.shell("systemctl start truss-drill.service")

    def test_the_services_return_after_a_reboot(self):
        self.guest.reboot()
        self.guest.repeat("for unit in truss-member truss-archive truss-drill.timer; do systemctl is-active $unit; done")
        assert self.value("greeting") == "hello"

    def test_an_upgrade_restarts_the_member(self):
        before = self.show("truss-member", "MainPID")
        assert "this machine has etcd" not in self.guest.shell("dpkg -i truss-member_*.deb")
        assert self.value("greeting") == "hello"
        assert self.show("truss-member", "MainPID") != before

    def test_a_stop_is_not_a_failure(self):
        self.guest.shell("systemctl stop truss-archive truss-member")
        assert self.show("truss-archive truss-member", "Result").split() == ["success"] * 2

    def test_an_upgrade_beside_a_stopped_etcd_starts_nothing(self):
        self.guest.shell("dpkg -i /opt/etcd-server_*.deb; etcdctl put writer etcd; systemctl stop etcd")
        assert "systemctl disable --now truss-member" in self.guest.shell("dpkg -i truss-member_*.deb")
        assert self.show("truss-member", "ActiveState") == "inactive"

    def test_a_purge_keeps_the_data(self):
        self.guest.shell("dpkg --purge truss-member; test -s /var/lib/truss/member/snap/db; rm -r /var/lib/truss")

    def test_an_installation_beside_a_stopped_etcd_starts_nothing(self):
        assert "was not enabled" in self.guest.follow("migrate-install")
        assert self.show("truss-member", "UnitFileState") == "disabled"
        assert self.guest.shell("ss -Hltn; ls /var/lib/truss") == ""

    def test_the_migrated_service_has_the_same_supervision(self):
        assert self.guest.follow("take-over", "migrate-which").strip() == "/usr/bin/member"
        self.guest.follow("migrate-check")
        assert self.value("writer") == "etcd"
        assert self.show("etcd", SUPERVISION) == self.supervision
        assert "network-online.target" in self.show("etcd", "After")

    def test_the_migrated_service_survives_a_late_address(self):
        self.survives_a_late_address("etcd", "10.0.0.2")

    def test_the_watchdog_replaces_a_frozen_member(self):
        frozen = self.show("etcd", "MainPID")
        self.guest.shell(f"etcdctl put writer truss; kill -STOP {frozen}; tail -f -s 5 --pid {frozen} /dev/null")
        assert self.value("writer") == "truss"
        self.guest.shell("journalctl -u etcd -g 'Watchdog timeout'")

    def test_a_removal_says_that_the_migrated_service_needs_the_program(self):
        assert "/etc/systemd/system/etcd.service.d/truss.conf" in self.guest.shell("dpkg --remove truss-member")

    def test_etcd_takes_the_data_back(self):
        assert self.guest.follow("give-back", "migrate-which").strip() == "/usr/bin/etcd"
        assert self.value("writer") == "truss"

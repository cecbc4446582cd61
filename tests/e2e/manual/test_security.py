"""Follows security.md, tls.md for a running cluster, and authentication.md."""
import pytest

from e2e.manual.machines import await_health, create_certificates, machines, on_each, rolling, start_cluster
from e2e.manual.pages import block
from harness.plugin import Scenario

pytestmark = pytest.mark.isolated


class TestRunningCluster(Scenario):
    def test_browsers(self):
        *self.members, self.ca = machines(self.lab, 1, 2, 3, 9)
        self.m1 = self.members[0]
        start_cluster(self.members, "browsers", "metrics-enable")
        assert self.m1.follow("browsers-check") == "403\n"
        assert self.m1.shell(block("browsers-check").text.replace("other.example.com", "console.example.com:443")) == "200\n"

    def test_enable_tls(self):
        create_certificates(self.ca, self.members)
        on_each(self.members, "tls")
        rolling(self.members)
        rolling(self.members, "tls-switch-peer")
        for machine in self.members:
            machine.follow("tls-switch-client")
            machine.profile = block("tls-client").text + "export ETCDCTL_DIAL_TIMEOUT=20s\n"  # It also limits a login.
        await_health(self.m1)
        assert "http://" not in self.m1.shell("etcdctl member list")
        self.m1.follow("metrics-check")

    def test_authentication(self):
        self.m1.profile += "ROOT_PASSWORD=first APP_PASSWORD=second\n"
        self.m1.follow("auth-root", "auth-enable")
        assert "permission denied" in self.m1.shell("etcdctl get /app/color", code=1)
        self.m1.profile += block("auth-login").text
        self.m1.follow("auth-app", "auth-allowed", "auth-denied")

    def test_jwt(self):
        self.m1.follow("jwt-key")
        for machine in self.members[1:]:
            self.m1.send(machine, "jwt.key")
            machine.profile += "export ETCDCTL_USER=root:first\n"
        on_each(self.members, "jwt-install")
        rolling(self.members)
        self.m1.follow("auth-allowed", "auth-disable")

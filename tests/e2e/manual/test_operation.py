"""Follows connect-clients.md, proxies.md, monitoring.md, disk-space.md, tuning.md, upgrade.md and troubleshooting.md."""
import re

import pytest

from e2e.manual.machines import machines, on_each, rolling, start_cluster
from harness.plugin import Scenario

pytestmark = pytest.mark.isolated


class TestOperation(Scenario):
    def prepare(self):
        *self.members, self.application = machines(self.lab, 1, 2, 3, 9)
        self.m1 = self.members[0]
        on_each(self.members, "settings")
        for machine in self.members:
            machine.shell("echo ETCD_QUOTA_BACKEND_BYTES=2000000 >>/etc/truss/member.conf")
        on_each(self.members, "metrics-enable", "cluster-restart")
        self.m1.repeat("health", until=lambda output: output.count("is healthy") == 3)

    def test_clients(self):
        assert '"value":"aGVsbG8="' in self.m1.follow("client-etcdctl", "client-curl")

    def test_proxies(self):
        self.application.follow("gateway", "grpc-proxy")
        self.application.repeat("gateway-check")
        self.application.repeat("grpc-proxy-check")

    def test_monitoring(self):
        assert self.m1.follow("metrics-check").endswith(" 1\n")
        assert '"health":"true"' in self.m1.follow("health-check")
        self.m1.follow("log-warnings", "troubleshoot-log", "troubleshoot-status")
        assert "No client is noisy" in self.m1.follow("troubleshoot-top", lines=0)

    def test_move_the_leader(self):
        self.m1.follow("troubleshoot-move-leader")
        assert self.members[1].shell("etcdctl endpoint status").split(", ")[4] == "true"

    def test_windows_line_endings_are_removed(self):
        settings = self.m1.shell("cat /etc/truss/member.conf")
        self.m1.shell(r"sed -i 's/$/\r/; 1s/^/\xEF\xBB\xBF/' /etc/truss/member.conf")
        self.m1.follow("troubleshoot-line-endings")
        assert self.m1.shell("cat /etc/truss/member.conf") == settings

    def test_nospace_alarm(self):
        assert "database space exceeded" in self.m1.shell("while printf %0500000d 0 | etcdctl put large; do :; done")
        self.m1.repeat("alarm-list", until=lambda output: "NOSPACE" in output)
        self.m1.follow("space-top")
        self.m1.shell("etcdctl del large")
        assert self.m1.follow("compact", "defrag", "alarm-disarm").endswith("OK\n")

    def test_compact_with_several_endpoints(self):
        self.application.profile = "export ETCDCTL_ENDPOINTS=10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379"
        self.application.follow("compact")

    def test_raise_the_level(self):
        self.m1.follow("upgrade-version")
        on_each(self.members, "quota", "tuning-memory")
        rolling(self.members, "level-raise")
        self.m1.repeat("level-raised", until=lambda output: '"etcdcluster":"3.7' in output)

    def test_lower_the_level(self):
        self.m1.follow("level-lower")
        self.m1.repeat("level-lowered", until=lambda output: output.count('"etcdcluster":"3.6.0","storage":"3.6') == 3)
        rolling(self.members, "level-restart")
        assert self.m1.follow("level-lowered").count('"etcdserver":"3.6') == 3

    def test_timeouts_and_tracing(self):
        log = self.m1.follow("tuning-timeouts", "tracing-enable", "rolling-restart", "troubleshoot-log") + self.m1.shell("journalctl")
        assert '"election-timeout":"3s"' in log and "unrecognized environment variable" not in log


@pytest.mark.long
def test_measurements_of_full_length(lab):
    """Follows the step of tuning.md that measures for a long time."""
    members = machines(lab, 1, 2, 3)
    start_cluster(members)
    output = members[0].follow("tuning-measure")
    assert "--election-timeout" in output and not re.search("exit code [^1]", output)

"""Replays what Kubespray does to three etcd hosts, with the archives for 3.5 and 3.6. docs/guides/deployment-tools.md names the version."""
import re
import shutil
import socket

import pytest

from deploy.artifacts import unpack_archive
from harness import TIMEOUT, ClientTls, http, run, wait_for
from harness.plugin import Scenario
from harness.programs import ETCD_VERSIONS

pytestmark = pytest.mark.long

# Kubespray writes the same variables for every etcd release, including some that only older releases know.
DEFAULTS = {
    "METRICS": "basic", "ELECTION_TIMEOUT": 5000, "HEARTBEAT_INTERVAL": 250, "INITIAL_CLUSTER_TOKEN": "k8s_etcd", "PROXY": "off",
    "AUTO_COMPACTION_RETENTION": 8, "SNAPSHOT_COUNT": 100000, "QUOTA_BACKEND_BYTES": 2 << 30, "MAX_REQUEST_BYTES": 1572864, "LOG_LEVEL": "info",
    "MAX_SNAPSHOTS": 5, "MAX_WALS": 5, "CLIENT_CERT_AUTH": "true", "PEER_CLIENT_CERT_AUTH": "True",
    "EXPERIMENTAL_INITIAL_CORRUPT_CHECK": "True", "EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL": "5s",
}


class Host:
    """A machine with a directory of programs, an environment file and a systemd service of type notify."""

    def __init__(self, lab, name, ca):
        self.lab, self.name, self.service = lab, name, None
        self.bin, self.data = lab.dir / name / "bin", lab.dir / name / "data"
        self.bin.mkdir(parents=True)
        self.client_url, self.peer_url = (f"https://127.0.0.1:{lab.port()}" for _ in range(2))
        self.tls, admin = ClientTls(ca, lab.certificates.issue(f"member-{name}", ca)), lab.certificates.issue(f"admin-{name}", ca)
        self.ctl_variables = {"ETCDCTL_ENDPOINTS": self.client_url, "ETCDCTL_CACERT": ca.cert, "ETCDCTL_CERT": admin.cert, "ETCDCTL_KEY": admin.key}

    def install(self, unpacked):
        for program in "etcd", "etcdctl", "etcdutl":
            shutil.copy(unpacked / program, self.bin / "partial").replace(self.bin / program)

    def configure(self, state, hosts):
        files = {"TRUSTED_CA_FILE": self.tls.ca.cert, "CERT_FILE": self.tls.certificate.cert, "KEY_FILE": self.tls.certificate.key}
        self.settings = DEFAULTS | files | {f"PEER_{name}": path for name, path in files.items()} | {
            "NAME": self.name, "DATA_DIR": self.data, "INITIAL_CLUSTER_STATE": state,
            "INITIAL_CLUSTER": ",".join(f"{host.name}={host.peer_url}" for host in hosts),
            "LISTEN_CLIENT_URLS": self.client_url, "ADVERTISE_CLIENT_URLS": self.client_url,
            "LISTEN_PEER_URLS": self.peer_url, "INITIAL_ADVERTISE_PEER_URLS": self.peer_url}

    def launch(self):
        self.systemd, path = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM), str(self.lab.unique_path("notify"))
        self.lab.defer(self.systemd.close)
        self.systemd.bind(path)
        self.systemd.settimeout(TIMEOUT)
        variables = {f"ETCD_{name}": value for name, value in self.settings.items()}
        self.service = self.lab.spawn(self.bin / "etcd", env=variables | self.ctl_variables | {"NOTIFY_SOCKET": path})
        return self

    def wait_ready(self):
        assert self.systemd.recv(99) == b"READY=1"
        wait_for(lambda: self.http("/health").status == 200, f"{self.name} to be healthy")

    def restart(self):
        self.service.stop()
        self.launch().wait_ready()

    def http(self, path):
        return http(self.client_url + path, tls=self.tls.context)

    def ctl(self, *words, api=3, **options):
        return run(self.bin / "etcdctl", *words, env={"ETCDCTL_API": api} | (self.ctl_variables if api == 3 else {}), **options)

    @property
    def installed_version(self):
        return re.search(r"etcd Version: (\d+\.\d+\.\d+)", run(self.bin / "etcd", "--version").out)[1]


class TestKubespray(Scenario):
    def prepare(self):
        ca = self.lab.certificates.ca("ca")
        self.hosts = [Host(self.lab, f"etcd{number}", ca) for number in (1, 2, 3)]
        self.first = self.hosts[0]

    def assert_healthy(self, release):
        wait_for(lambda: self.first.ctl("endpoint", "--cluster", "health", code=None).code == 0, "a healthy cluster")
        assert [line.split(", ")[2] for line in self.first.ctl("endpoint", "--cluster", "status").lines] == [ETCD_VERSIONS[release]] * 3
        for host in self.hosts:
            wait_for(lambda host=host: host.http("/version").json["etcdcluster"] == f"{release}.0", f"cluster version {release}")
            assert host.ctl("get", "/registry/a").lines == ["/registry/a", "kept"]

    def recover_lost_quorum(self, program):
        """Restores a snapshot on the first host, and adds the other hosts one at a time."""
        first, snapshot = self.first, self.lab.unique_path("snapshot")
        first.ctl("snapshot", "save", snapshot)
        first.ctl("put", "/registry/a", "written after the snapshot")
        for host in self.hosts:
            host.service.kill()
            shutil.rmtree(host.data)
        run(first.bin / program, "snapshot", "restore", snapshot, "--name", first.name, "--initial-cluster", f"{first.name}={first.peer_url}",
            "--initial-cluster-token", "k8s_etcd", "--initial-advertise-peer-urls", first.peer_url, "--data-dir", first.data)
        first.configure("existing", [first])
        first.launch().wait_ready()
        for count, host in enumerate(self.hosts[1:], 2):
            add = ("member", "add", host.name, f"--peer-urls={host.peer_url}")
            wait_for(lambda add=add: first.ctl(*add, code=None).code == 0, f"{host.name} to be added")
            host.configure("existing", self.hosts[:count])
            host.launch().wait_ready()
            assert host.peer_url in first.ctl("member", "list").out

    def test_it_installs_3_5(self):
        unpacked = unpack_archive("3.5", self.lab.dir)
        for host in self.hosts:
            host.install(unpacked)
            host.configure("new", self.hosts)
        shutil.rmtree(unpacked)
        for host in [host.launch() for host in self.hosts]:
            host.wait_ready()
        self.first.ctl("put", "/registry/a", "kept")
        self.assert_healthy("3.5")

    def test_it_backs_up_running_members_in_both_formats(self):
        for host in self.hosts:
            backup = self.lab.unique_path("backup")
            host.ctl("backup", "--data-dir", host.data, "--backup-dir", backup, api=2)
            host.ctl("snapshot", "save", backup / "snapshot.db")
            assert list(backup.glob("member/wal/*.wal"))
            assert run(host.bin / "etcdutl", "snapshot", "status", backup / "snapshot.db", "-w", "json").json["revision"] == 2

    def test_it_restores_3_5_with_etcdctl(self):
        self.recover_lost_quorum("etcdctl")
        self.assert_healthy("3.5")

    def test_it_flushes_the_v2_store_before_the_upgrade(self):
        for host in self.hosts:
            assert tuple(map(int, host.installed_version.split("."))) >= (3, 5, 26)  # Kubespray does not upgrade older releases.
            host.settings |= {"SNAPSHOT_COUNT": 1, "MAX_WALS": 1, "MAX_SNAPSHOTS": 1, "ENABLE_V2": "false"}
            host.service.stop()
        for host in [host.launch() for host in self.hosts]:
            host.wait_ready()
        self.assert_healthy("3.5")

    def test_it_upgrades_to_3_6_one_host_at_a_time(self):
        unpacked = unpack_archive("3.6", self.lab.dir)
        for host in self.hosts:
            assert ETCD_VERSIONS["3.6"] not in run(host.bin / "etcd", "--version").out  # Otherwise Kubespray would skip the restart.
            host.install(unpacked)
            host.configure("existing", self.hosts)
            host.ctl("snapshot", "save", self.lab.unique_path("backup"))
        for host in self.hosts:
            assert self.first.http("/version").json["etcdcluster"] == "3.5.0"
            host.restart()
        self.assert_healthy("3.6")
        assert [host.http("/version").json["storage"] for host in self.hosts] == ["3.6.0"] * 3

    def test_it_restores_3_6_with_etcdutl(self):
        self.recover_lost_quorum("etcdutl")
        self.assert_healthy("3.6")

"""One member starts from the image with the user, flags and probes of each remaining tool in docs/guides/deployment-tools.md."""
import dataclasses
import shutil

import pytest

from deploy.artifacts import Container, Image
from harness import http, wait_for

pytestmark = [pytest.mark.long, pytest.mark.isolated]

METRICS = "http://127.0.0.1:2381"
TLS = " ".join(f"--{side}client-cert-auth=true --{side}trusted-ca-file=/pki/ca.pem --{side}cert-file=/pki/server.pem --{side}key-file=/pki/server.key"
               for side in ("", "peer-"))


@dataclasses.dataclass
class Tool:
    user: int
    volume: str
    flags: str
    probes: tuple = ()
    variables: dict | None = None


TOOLS = {
    "talos": Tool(60, "/var/lib/etcd", f"{TLS} --data-dir=/var/lib/etcd --auto-tls=false --peer-auto-tls=false --tls-min-version=TLS1.3 "
                  "--listen-client-http-urls=https://127.0.0.1:2383 --watch-progress-notify-interval=5s "
                  "--feature-gates=InitialCorruptCheck=true --feature-gates=CompactHashCheck=true"),
    "kamaji": Tool(0, "/var/run/etcd", f"{TLS} --data-dir=/var/run/etcd --listen-metrics-urls={METRICS} --auto-compaction-mode=periodic "
                   "--auto-compaction-retention=5m --snapshot-count=10000 --quota-backend-bytes=8589934592", ("/livez",)),
    "etcd-io-operator": Tool(0, "/var/lib/etcd", "", variables={"ETCD_DATA_DIR": "/var/lib/etcd", "ETCD_INITIAL_CLUSTER_STATE": "new",
                                                                "ETCD_INITIAL_CLUSTER": "etcd-0=http://127.0.0.1:2380"}),
    "cloudpirates": Tool(1000, "/var/run/etcd", f"--data-dir=/var/run/etcd/default.etcd --listen-metrics-urls={METRICS} --log-level=info "
                         "--auto-compaction-mode=periodic --auto-compaction-retention=1 --snapshot-count=10000 --max-snapshots=5 --max-wals=5 "
                         "--quota-backend-bytes=2147483648 --max-request-bytes=1572864 --heartbeat-interval=100 --election-timeout=1000",
                         ("/health", "/health?serializable=true")),
}


@pytest.fixture(scope="module", params=["3.6", "3.7"])
def image(module_lab, request):
    return Image(module_lab, request.param)


@pytest.mark.parametrize("name", TOOLS)
def test_the_member_serves(lab, image, name):
    tool = TOOLS[name]
    lab.certificates.issue("server", lab.certificates.ca("ca"))
    pki = shutil.copytree(lab.certificates.dir, image.lab.unique_path("pki"))
    container = Container(image, tool.user, {tool.volume: image.lab.unique_path("volume"), "/pki": pki})
    secure = TLS in tool.flags
    client, peer = (f"http{'s' * secure}://127.0.0.1:{port}" for port in (2379, 2380))
    lab.processes.append(container.spawn(
        "/usr/local/bin/etcd", "--name=etcd-0", f"--listen-client-urls={client}", f"--advertise-client-urls={client}", f"--listen-peer-urls={peer}",
        f"--initial-advertise-peer-urls={peer}", *tool.flags.split(), env=tool.variables))
    for path in tool.probes:
        wait_for(lambda path=path: http(METRICS + path).status == 200, path)
    ctl = ("etcdctl", f"--endpoints={client}", *("--cacert=/pki/ca.pem", "--cert=/pki/server.pem", "--key=/pki/server.key") * secure)
    wait_for(lambda: container.run(*ctl, "put", "greeting", "hello", code=None).code == 0, "a write")
    assert container.run(*ctl, "endpoint", "status", "-w", "json").json[0]["Status"]["version"] == image.version

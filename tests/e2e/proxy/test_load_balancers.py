"""Stock Go and Python clients work through HAProxy, nginx and the gRPC proxy."""
import json
import queue
import shutil
import time
from http.client import HTTPConnection
from pathlib import Path

import etcd3
import pytest

from e2e.proxy.balancers import start_haproxy, start_nginx
from e2e.proxy.proxies import start_proxy
from harness import BIN, TIMEOUT, TRUSS, b64, etcdctl, go_program, run, wait_for
from harness.programs import ETCD_VERSIONS

VALUE = b"v" * 1_000_000


def start_grpc_proxy(lab, backend):
    return start_proxy(lab, TRUSS, "grpc-proxy", f"--endpoints=127.0.0.1:{backend}").port


def start_haproxy_without_reuse(lab, backend):
    """HAProxy 2.6 blocks a shared connection to etcd or Truss behind an unread response. connect-clients.md gives this remedy."""
    return start_haproxy(lab, backend, server_options="max-reuse 0")


BALANCERS = pytest.mark.parametrize("start", [start_haproxy, start_nginx])
PROXIES = pytest.mark.parametrize("start", [start_haproxy, start_nginx, start_grpc_proxy])


@pytest.fixture
def member(lab):
    return lab.member(TRUSS, "--unsafe-no-fsync")


def python_client(port):
    return etcd3.client("127.0.0.1", port, timeout=TIMEOUT, grpc_options=[("grpc.enable_http_proxy", 0)])


def start_puts(client, count):
    return [client.kvstub.Put.future(etcd3.etcdrpc.PutRequest(key=b"k%d" % n, value=VALUE), TIMEOUT) for n in range(count)]


def wait_until_the_snapshot_stalls(member):
    """The buffers on the way to the client are full when the member sends no further messages."""
    def sent():
        return sum(count for name, count in member.metrics().items() if name.startswith("grpc_server_msg_sent_total") and "Snapshot" in name)

    def has_stalled():
        before = sent()
        time.sleep(0.2)
        return sent() == before > 0

    wait_for(has_stalled, "a stalled snapshot")


@PROXIES
def test_python_puts_and_gets_large_values_concurrently(lab, member, start):
    member.put("large", VALUE)
    with python_client(start(lab, member.client_port)) as client:
        gets = [client.kvstub.Range.future(etcd3.etcdrpc.RangeRequest(key=b"large"), TIMEOUT) for _ in range(24)]
        assert len({put.result().header.revision for put in start_puts(client, 24)}) == 24
        assert all(get.result().kvs[0].value == VALUE for get in gets)


@pytest.mark.long
@PROXIES
def test_go_puts_large_values_concurrently(lab, member, start):
    """grpc-go interleaves the frames of concurrent requests, so none is complete before all have begun."""
    module = shutil.copytree(Path(__file__).with_name("concurrent_puts"), lab.dir / "concurrent_puts")
    (module / "go.mod").write_text(f"module concurrent_puts\n\ngo 1.27\n\nrequire go.etcd.io/etcd/client/v3 v{ETCD_VERSIONS['3.6']}\n")
    run(go_program(module), f"--endpoint=127.0.0.1:{start(lab, member.client_port)}", "--count=24")
    assert member.count() == 24


@pytest.mark.parametrize("start", [start_haproxy_without_reuse, start_nginx, start_grpc_proxy])
@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")  # The watch thread of etcd3 raises on close.
def test_python_is_served_beside_a_snapshot_that_it_does_not_read(lab, member, start):
    with python_client(start(lab, member.client_port)) as client:
        for put in start_puts(client, 24):
            put.result()
        snapshot = client.maintenancestub.Snapshot(etcd3.etcdrpc.SnapshotRequest(), TIMEOUT)
        remaining = next(snapshot).remaining_bytes
        wait_until_the_snapshot_stalls(member)
        responses, lease = queue.Queue(), client.lease(600)
        client.add_watch_callback("small", responses.put)
        client.put("small", "value", lease)
        assert responses.get(timeout=TIMEOUT).events[0].value == b"value"
        assert lease.refresh()[0].TTL == 600
        assert sum(len(piece.blob) for piece in snapshot) == remaining + 32  # The last message is a SHA-256 hash.


@BALANCERS
def test_etcdctl(lab, member, start):
    endpoint = f"--endpoints=127.0.0.1:{start(lab, member.client_port)}"
    etcdctl(endpoint, "--command-timeout=60s", "put", "large", stdin=VALUE)
    assert etcdctl(endpoint, "--command-timeout=60s", "get", "large").lines == ["large", VALUE.decode()]
    etcdctl(endpoint, "snapshot", "save", lab.dir / "backup.db")


@pytest.mark.parametrize("start, grpc, status", [(start_haproxy, True, 503), (start_nginx, True, 502), (start_nginx, False, 400)])
def test_an_error_page_is_reported_by_its_status(lab, start, grpc, status):
    port = start(lab, lab.port(), grpc)
    save = lab.spawn(BIN / "snapctl", "save", lab.dir / "backup.db", f"--endpoints=127.0.0.1:{port}")
    save.wait()
    assert f"unexpected HTTP status code received from server: {status}" in save.log


@BALANCERS
def test_a_json_watch_ends_with_an_error_line_at_shutdown(lab, member, start):
    link = HTTPConnection("127.0.0.1", start(lab, member.client_port, grpc=False), timeout=TIMEOUT)
    lab.defer(link.close)
    link.request("POST", "/v3/watch", json.dumps({"create_request": {"key": b64("k")}}))
    response = link.getresponse()
    assert json.loads(response.readline())["result"]["created"]
    member.stop()
    assert json.loads(response.read())["error"]["message"] == "the server is stopping"

"""A name that DNS never resolves, or one with dead addresses, blocks no member, proxy, tool or signal, and `member add` reports it."""
import contextlib
import re
import signal
import socket

import pytest

from e2e.cluster.workloads import assert_rejected
from harness import BIN, ETCD, etcdctl, is_listening, name_server, snapctl, truss, wait_for
from harness.faults import bind_mount

pytestmark = pytest.mark.isolated


@pytest.fixture(scope="module", autouse=True)
def dns(module_lab):
    """Resolves m*.example.test to 127.0.0.1, and never responds for a name that contains "dead"."""
    hosts = "127.0.0.1 localhost\n::1 several.test\n127.0.0.3 several.test\n127.0.0.2 several.test\n"
    bind_mount(module_lab, module_lab.write("hosts", hosts), "/etc/hosts")
    # A program that waits for the C library's resolver waits 150 seconds.
    bind_mount(module_lab, module_lab.write("resolv.conf", "nameserver 127.0.0.1\noptions timeout:30 attempts:5\n"), "/etc/resolv.conf")
    return name_server.start(module_lab)


def named_url(member):
    return f"http://{member.name}.example.test:{member.peer_port}"


@contextlib.contextmanager
def silent_host(port):
    """Listens on 127.0.0.3 with a full accept queue, so that the kernel ignores further connections."""
    with socket.create_server(("127.0.0.3", port), backlog=0), socket.create_connection(("127.0.0.3", port)):
        yield


@pytest.fixture(scope="module")
def member(module_lab):
    member = module_lab.cluster(truss("3.4"), start=False)[0]
    return member.start(f"--listen-client-urls={member.client_url},http://127.0.0.2:{member.client_port}")


@pytest.mark.parametrize("kind", [ETCD, truss("3.4")], ids=str)
def test_two_members_elect_a_leader_while_the_name_of_the_third_is_dead(lab, kind):
    cluster = lab.cluster(kind, kind, start=False)
    for member in cluster:
        member.initial_cluster = ",".join(["dead=http://dead.example.test:2380", *(f"{each.name}={named_url(each)}" for each in cluster)])
        member.launch(f"--initial-advertise-peer-urls={named_url(member)}")
    for member in cluster:
        member.wait_serving(timeout=60)


def test_snapctl_gives_up_at_its_dial_timeout(lab, member):
    result = snapctl("save", lab.dir / "a.db", f"--endpoints=dead.example.test:{member.client_port}", "--dial-timeout=500ms", code=None, timeout=60)
    assert result.code != 0 and re.search("dead.example.test.*(timeout|deadline)", result.output, re.DOTALL), result


@pytest.mark.parametrize("silent", [False, True], ids=["refusing", "silent"])
def test_snapctl_skips_a_dead_address(lab, member, silent):
    with silent_host(member.client_port) if silent else contextlib.nullcontext():
        snapctl("save", lab.dir / "a.db", f"--endpoints=several.test:{member.client_port}", timeout=60)


@pytest.mark.parametrize("name, words", [("member", ["--data-dir=data"]), ("gateway", ["gateway", "start"])], ids=["member", "gateway"])
def test_sigterm_interrupts_srv_discovery(lab, dns, name, words):
    process = lab.spawn(BIN / "member", *words, f"--discovery-srv=dead-{name}.test", cwd=lab.dir)
    dns.wait_for_log(f"dead-{name}.test")
    assert process.stop() in (-signal.SIGTERM, 128 + signal.SIGTERM)


@pytest.mark.parametrize("kind", ["gateway", "grpc-proxy"])
def test_a_proxy_serves_through_its_other_endpoint(lab, member, kind):
    port, endpoints = lab.port(), f"dead.example.test:{member.client_port},m0.example.test:{member.client_port}"
    lab.spawn(BIN / "member", kind, "start", f"--listen-addr=127.0.0.1:{port}", f"--endpoints={endpoints}")
    wait_for(lambda: is_listening(port), "the proxy to listen")
    etcdctl(f"--endpoints=127.0.0.1:{port}", "--command-timeout=60s", "put", "through", kind)
    assert member.get("through") == kind


@pytest.mark.parametrize("url, error", [
    pytest.param("http://typo.test:2380", "tried http://typo.test:2380 .*no such host", id="unknown-name"),
    pytest.param("http://dead.example.test:2380", "lookup dead.example.test: i/o timeout", id="dead-name"),
    pytest.param("http://127.0.0.3:{0.client_port}", "i/o timeout", id="silent-host"),
    pytest.param("{0.client_url}", "not a peer listener", id="client-port"),
    pytest.param("http://localhost:{0.peer_port}", "is already running at this URL", id="itself-by-another-name"),
])
def test_member_add_rejects_a_wrong_url_and_writes_continue(member, url, error):
    with silent_host(member.client_port):
        assert_rejected(member, error, "--command-timeout=15s", "member", "add", "new", "--peer-urls", url.format(member))
    member.put("still", "here")


def test_member_add_accepts_a_name_where_nothing_listens_yet(lab):
    cluster = lab.cluster(truss("3.4"))
    new = cluster.place(ETCD)
    cluster[0].ctl("--command-timeout=15s", "member", "add", new.name, "--peer-urls", named_url(new))
    new.initial_state = "existing"
    cluster.start()

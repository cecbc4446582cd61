"""The CA file and the revocation list decide who is trusted, on every listener and in both directions, without a restart."""
import contextlib
import re
import socket
import ssl

import pytest

from e2e.proxy.proxies import start_proxy
from e2e.security.plain_http import head, receive_until
from harness import TIMEOUT, TRUSS, ClientTls, etcd_program, etcdctl, wait_for

LISTENERS = ["client", "client beside plain", "metrics", "peer", "proxy"]


class Pki:
    """Two trusted CAs, and an empty revocation list. The certificates `good` and `stolen` are of the CA that stays."""

    def __init__(self, lab):
        self.lab, certificates = lab, lab.certificates
        self.ca, self.old_ca = certificates.ca("ca"), certificates.ca("old-ca")
        self.own, self.good, self.stolen = (certificates.issue(name, self.ca) for name in ("own", "good", "stolen"))
        self.old = certificates.issue("old", self.old_ca)
        self.ca_file, self.crl_file = self.trust(self.ca, self.old_ca), self.revoke()

    def replace(self, name, content):
        return self.lab.write("new-file", content).rename(self.lab.dir / name)

    def trust(self, *cas):
        return self.replace("trusted.pem", b"".join(ca.cert.read_bytes() for ca in cas))

    def revoke(self, *revoked):
        return self.replace("revoked.der", self.lab.certificates.revoke("crl", self.ca, *revoked).read_bytes())

    def client_flags(self):
        return [*self.own.flags(), f"--trusted-ca-file={self.ca_file}", f"--client-crl-file={self.crl_file}"]

    def peer_flags(self, own):
        return [*own.flags("peer-"), f"--peer-trusted-ca-file={self.ca_file}", f"--peer-crl-file={self.crl_file}"]

    def context(self, own):
        return ClientTls(self.ca, own).context

    def listen(self, listener):
        """Starts a server, and returns it with the port of `listener`."""
        port = self.lab.port()
        if listener == "proxy":
            flags = f"--endpoints={self.lab.member().client_url}", *self.client_flags()
            return start_proxy(self.lab, TRUSS, "grpc-proxy", *flags, port=port, probe=False), port
        member, url = self.lab.member(start=False), f"https://127.0.0.1:{port}"
        flags = {"client": [f"--listen-client-urls={member.client_url},{url}"],
                 "client beside plain": [f"--listen-client-urls={member.client_url},{url},http://127.0.0.1:{port}"],
                 "metrics": [f"--listen-client-urls={member.client_url},https://127.0.0.1:{self.lab.port()}", f"--listen-metrics-urls={url}"],
                 "peer": [f"--listen-peer-urls={member.peer_url},{url}"]}[listener]
        member.flags += flags + (self.peer_flags(self.own) if listener == "peer" else self.client_flags())
        return member.start(), port


@pytest.fixture
def pki(lab):
    return Pki(lab)


def connect(port, context, session=None):
    return context.wrap_socket(socket.create_connection(("127.0.0.1", port), TIMEOUT), server_hostname="127.0.0.1", session=session)


def responds(link):
    with contextlib.suppress(ConnectionError, ssl.SSLError):
        link.sendall(head("/absent", {}, "HEAD"))
        return receive_until(link, b"\r\n\r\n").startswith(b"HTTP/1.1 404")
    return False


def admits(port, context, session=None):
    with contextlib.suppress(ConnectionError, ssl.SSLError), connect(port, context, session) as link:
        return responds(link)
    return False


@pytest.mark.asan
@pytest.mark.parametrize("listener", LISTENERS)
def test_a_revoked_certificate_loses_its_open_connection(pki, listener):
    server, port = pki.listen(listener)
    with connect(port, pki.context(pki.good)) as good, connect(port, pki.context(pki.stolen)) as stolen:
        assert responds(good) and responds(stolen)
        pki.revoke(pki.stolen)
        server.wait_for_log("rejected connection.*certificate serial [0-9a-f]+ revoked")
        assert not responds(stolen)
        assert responds(good)
        pki.revoke(pki.stolen, pki.good)
        wait_for(lambda: not responds(good), "the second revocation")


@pytest.mark.parametrize("listener", LISTENERS)
def test_a_removed_ca_admits_no_new_connection(pki, listener):
    server, port = pki.listen(listener)
    with connect(port, pki.context(pki.old)) as established:
        assert responds(established)
        pki.trust(pki.ca)
        server.wait_for_log("reloaded TLS files")
        wait_for(lambda: not admits(port, pki.context(pki.old)), "the old CA to lose its access")
        assert admits(port, pki.context(pki.good))
        assert responds(established)


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3], ids=["1.2", "1.3"])
def test_an_earlier_session_or_socket_does_not_help_a_removed_ca(pki, version):
    member, port = pki.listen("client")
    context = pki.context(pki.old)
    context.maximum_version = version
    with connect(port, context) as link:
        assert responds(link)
        session = link.session
    with socket.create_connection(("127.0.0.1", port), TIMEOUT) as waiting:
        pki.trust(pki.ca)
        member.wait_for_log("reloaded TLS files")
        with pytest.raises((ssl.SSLError, ConnectionError)), context.wrap_socket(waiting, server_hostname="127.0.0.1") as late:
            late.recv(1)
    member.wait_for_log("rejected connection.*unknown authority")
    assert not admits(port, context, session)


def test_an_unusable_key_delays_neither_change(pki):
    member, port = pki.listen("client")
    with connect(port, pki.context(pki.stolen)) as stolen:
        assert responds(stolen)
        pki.own.key.unlink()
        member.wait_for_log("failed to reload TLS files")
        pki.trust(pki.ca)
        pki.revoke(pki.stolen)
        wait_for(lambda: not responds(stolen) and not admits(port, pki.context(pki.old)), "both changes")
    assert admits(port, pki.context(pki.good))


@pytest.mark.parametrize("file, message", [("ca_file", "the trusted CA file"), ("crl_file", "the certificate revocation list")])
def test_a_missing_file_rejects_only_new_connections(pki, file, message):
    member, port = pki.listen("client")
    path, context = getattr(pki, file), pki.context(pki.good)
    with connect(port, context) as established:
        assert responds(established)
        moved = path.rename(path.with_suffix(".moved"))
        member.wait_for_log(f"failed to reload {message}; rejecting new connections")
        assert not admits(port, context)
        assert responds(established)
    moved.rename(path)
    wait_for(lambda: admits(port, context), "the file to be read again")


@pytest.mark.tsan
def test_a_revoked_client_loses_its_watch(lab, pki):
    member, port = pki.listen("client")
    watchers = [lab.spawn(etcd_program("etcdctl"), f"--endpoints=https://127.0.0.1:{port}", *ClientTls(pki.ca, own).flags, "watch", "k", "--rev=1")
                for own in (pki.good, pki.stolen)]
    member.put("k", "before")
    for watcher in watchers:
        watcher.wait_for_log("before")
    pki.revoke(pki.stolen)
    member.wait_for_log("rejected connection.*revoked")
    member.put("k", "afterwards")
    watchers[0].wait_for_log("afterwards")
    assert "afterwards" not in watchers[1].log


def cluster_with(lab, pki, third):
    """Starts three members. The third has the certificate `third`, and its own files never change."""
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, start=False)
    for member in cluster:
        member.peer_tls = ClientTls(None)
    for member in cluster[0], cluster[1]:
        member.flags += pki.peer_flags(pki.good)
    cluster[2].flags += [*third.flags("peer-"), f"--peer-trusted-ca-file={lab.write('both.pem', pki.ca_file.read_bytes())}"]
    cluster.start()
    return cluster


def assert_isolated(cluster):
    """The third member can neither send nor receive messages, and the majority continues."""
    wait_for(lambda: '"health":"false"' in cluster[2].http("/health").text, "the third member to lose its leader")
    wait_for(lambda: etcdctl("--endpoints", cluster[0].endpoint, "put", "secret", "1", code=None).code == 0, "a write")
    for member in cluster[0], cluster[1]:
        active = rf'(?m)^etcd_network_active_peers\{{[^}}]*Remote="{cluster[2].id:x}"[^}}]*\}} 1'
        wait_for(lambda member=member, active=active: not re.search(active, member.http("/metrics").text), "the streams to end")
    assert cluster[1].get("secret") == "1"


@pytest.mark.tsan
def test_a_revoked_member_loses_the_connections_in_both_directions(lab, pki):
    cluster = cluster_with(lab, pki, pki.stolen)
    pki.revoke(pki.stolen)
    for member in cluster[0], cluster[1]:
        member.wait_for_log("rejected connection on peer endpoint.*revoked")
    assert_isolated(cluster)
    pki.revoke()
    wait_for(lambda: '"health":"true"' in cluster[2].http("/health").text, "the third member to return")


def test_a_member_does_not_connect_to_a_peer_of_a_removed_ca(lab, pki):
    cluster = cluster_with(lab, pki, pki.old)
    third = cluster[2].id
    pki.trust(pki.ca)
    for member in cluster[0], cluster[1]:
        wait_for(lambda member=member: member.log.count("reloaded TLS files") == 2, "both peer contexts to be reloaded")
    cluster[2].kill()
    cluster[2].launch()
    cluster[0].wait_for_log("rejected connection on peer endpoint.*unknown authority")
    cluster[0].wait_for_log(rf'"remote-peer-id":"{third:x}".*(CA|authority)')


def test_a_proxy_does_not_reconnect_to_a_member_of_a_removed_ca(lab, pki):
    member, url = lab.member(start=False), f"https://127.0.0.1:{lab.port()}"
    member.flags += [f"--listen-client-urls={member.client_url},{url}", *pki.old.flags()]
    member.start()
    proxy = start_proxy(lab, TRUSS, "grpc-proxy", f"--endpoints={url}", f"--cacert={pki.ca_file}")

    def reads():
        return etcdctl("--endpoints", proxy.address, "get", "k", code=None).code == 0
    pki.trust(pki.ca)
    proxy.wait_for_log("reloaded TLS files")
    member.restart()
    assert not reads()
    pki.trust(pki.ca, pki.old_ca)
    wait_for(reads, "the proxy to trust the member again")

"""Names resolve as they do for etcd. Each case sends a request through the TCP gateway of Truss and of etcd to a named endpoint."""
import contextlib
import dataclasses
import socket
import socketserver
import struct
import threading

import pytest

from harness import ETCD, TRUSS, NoResponse, http, is_listening, name_server, run, wait_for
from harness.faults import bind_mount

pytestmark = pytest.mark.isolated

RIGHT, WRONG = "127.0.0.1", "127.0.0.9"  # The member listens only on the first address.
SERVERS = ["127.0.0.1", "127.0.0.2", "127.0.0.3", "127.0.0.4"]
LINK_LOCAL = "fe80::1"
SERVFAIL, NXDOMAIN, REFUSED = 2, 3, 5
SILENT, LAME, EMPTY, TCP_ONLY, TRUNCATED, NO_AAAA, ALIAS = "silent", "lame", "empty", "tcp-only", "truncated", "no-aaaa", "alias"
ONE, TWO = "nameserver 127.0.0.1\n", "nameserver 127.0.0.1\nnameserver 127.0.0.2\n"
POD = ONE + "search svc.test corp.test\noptions ndots:5\n"


@dataclasses.dataclass
class Case:
    host: str
    resolv_conf: str = ONE
    zone: dict = dataclasses.field(default_factory=dict)  # The response for a name, or for "name@server". The default is NXDOMAIN.
    hosts: str = ""
    nsswitch: str = "files dns"
    resolves: bool = True


CASES = {
    "servfail-in-search": Case("peer.test", POD, {"peer.test.corp.test": SERVFAIL, "peer.test": RIGHT}),
    "refused-in-search": Case("peer.test", POD, {"peer.test.svc.test": REFUSED, "peer.test": RIGHT}),
    "no-record-in-search": Case("peer", POD, {"peer.svc.test": EMPTY, "peer.corp.test": RIGHT, "peer": WRONG}),
    "ndots-reached": Case("peer.test", ONE + "search corp.test\n", {"peer.test.corp.test": WRONG, "peer.test": RIGHT}),
    "search-root": Case("peer", ONE + "search .\n", {"peer": RIGHT}),
    "domain-after-search": Case("peer", ONE + "search svc.test\ndomain corp.test.\n", {"peer.svc.test": WRONG, "peer.corp.test": RIGHT}),
    "trailing-dot": Case("peer.test.", POD, {"peer.test.svc.test": WRONG, "peer.test": RIGHT}),
    "use-vc": Case("peer.test", ONE + "options use-vc\n", {"peer.test": TCP_ONLY}),
    "truncated": Case("peer.test", ONE, {"peer.test": TRUNCATED}),
    "cname": Case("peer.test", ONE, {"peer.test": ALIAS}),
    "other-options": Case("Peer.TEST", "; x\r\n# y\r\nnameserver 127.0.0.2\r\noptions edns0 trust-ad rotate single-request\r\n",
                          {"peer.test@127.0.0.2": RIGHT}),
    "zone-name": Case("peer.test", f"nameserver {LINK_LOCAL}%lo\n", {"peer.test": RIGHT}),
    "zone-index": Case("peer.test", f"nameserver {LINK_LOCAL}%1\noptions use-vc\n", {"peer.test": TCP_ONLY}),
    "no-server-listed": Case("peer.test", "", {"peer.test@127.0.0.1": RIGHT}),
    "first-server-fails": Case("peer.test", TWO, {"peer.test@127.0.0.1": SERVFAIL, "peer.test": RIGHT}),
    "first-server-lame": Case("peer.test", TWO, {"peer.test@127.0.0.1": LAME, "peer.test": RIGHT}),
    "first-server-silent": Case("peer.test", TWO + "options timeout:1\n", {"peer.test@127.0.0.1": SILENT, "peer.test": RIGHT}),
    "first-server-denies": Case("peer.test", TWO, {"peer.test@127.0.0.2": RIGHT}, resolves=False),
    "fourth-server": Case("peer.test", "".join(f"nameserver {s}\n" for s in SERVERS),
                          {"peer.test": REFUSED, "peer.test@127.0.0.4": RIGHT}, resolves=False),
    "aaaa-unanswered": Case("peer.test", ONE + "options timeout:1 attempts:1\n", {"peer.test": NO_AAAA}),
    "hosts-dot-in-name": Case("peer.test.", hosts=f"{RIGHT} peer.test\n"),
    "hosts-dot-in-file": Case("peer.test", hosts=f"{RIGHT} other PEER.test. # comment\r\n"),
    "hosts-first": Case("peer.test", ONE, {"peer.test": WRONG}, f"{RIGHT} peer.test\n"),
    "dns-first": Case("peer.test", ONE, {"peer.test": RIGHT}, f"{WRONG} peer.test\n", "dns files"),
    "hosts-after-dns": Case("peer.test", ONE, {"peer.test": SERVFAIL}, f"{RIGHT} peer.test\n", "dns files"),
    "hosts-only": Case("peer.test", ONE, {"peer.test": RIGHT}, nsswitch="files", resolves=False),
}


def respond(zone, server, packet, by_tcp):
    """Returns the response to a query, or None to stay silent."""
    name, kind, asked = name_server.question(packet)
    rule = zone.get(f"{name}@{server}", zone.get(name, NXDOMAIN))
    if rule == SILENT or (rule == TCP_ONLY and not by_tcp) or (rule == NO_AAAA and kind != name_server.A):
        return None
    flags, records = 0x8180, []
    if isinstance(rule, int):
        flags |= rule
    elif rule == LAME:
        flags = 0x8100
    elif rule == TRUNCATED and not by_tcp:
        flags |= 0x0200
    elif rule != EMPTY and kind == name_server.A:
        records = [name_server.record(kind, socket.inet_aton(WRONG if rule == WRONG else RIGHT))]
    if rule == ALIAS:
        target = name_server.encode("target.test")
        records = [name_server.record(5, target), *(target + record[2:] for record in records)]
    return packet[:2] + struct.pack(">5H", flags, 1, len(records), 0, 0) + asked + b"".join(records)


@pytest.fixture(scope="module")
def zone(module_lab):
    """Serves the returned dictionary over UDP and TCP on all of SERVERS and on LINK_LOCAL."""
    rules = {}

    class Udp(socketserver.BaseRequestHandler):
        def handle(self):
            if response := respond(rules, self.server.server_address[0], self.request[0], False):
                self.request[1].sendto(response, self.client_address)

    class Tcp(socketserver.StreamRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError):
                while size := self.rfile.read(2):
                    response = respond(rules, self.server.server_address[0], self.rfile.read(int.from_bytes(size, "big")), True)
                    self.wfile.write(len(response).to_bytes(2, "big") + response)

    class Udp6Server(socketserver.UDPServer):
        address_family = socket.AF_INET6

    class Tcp6Server(socketserver.ThreadingTCPServer):
        address_family = socket.AF_INET6

    run("ip", "address", "add", f"{LINK_LOCAL}/64", "dev", "lo", "nodad")
    scoped = (LINK_LOCAL, 53, 0, socket.if_nametoindex("lo"))
    servers = [Udp6Server(scoped, Udp), Tcp6Server(scoped, Tcp)]
    for address in SERVERS:
        servers += socketserver.UDPServer((address, 53), Udp), socketserver.ThreadingTCPServer((address, 53), Tcp)
    for server in servers:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        module_lab.defer(server.server_close)
        module_lab.defer(server.shutdown)
    return rules


@pytest.fixture(scope="module")
def files(module_lab):
    paths = {name: module_lab.write(name, "") for name in ("resolv.conf", "hosts", "nsswitch.conf")}
    for name, path in paths.items():
        bind_mount(module_lab, path, f"/etc/{name}")
    return paths


@pytest.fixture(scope="module")
def member(module_lab, files):
    return module_lab.member(TRUSS)


@pytest.mark.parametrize("kind", [TRUSS, pytest.param(ETCD, marks=pytest.mark.long)], ids=str)
@pytest.mark.parametrize("title", CASES)
def test_a_name_resolves_as_for_etcd(lab, zone, files, member, kind, title):
    case, port = CASES[title], lab.port()
    zone.clear()
    zone.update(case.zone)
    files["resolv.conf"].write_text(case.resolv_conf)
    files["hosts"].write_text(case.hosts)
    files["nsswitch.conf"].write_text(f"hosts: {case.nsswitch}\n")
    # The releases of etcd are linked statically, so they use Go's own resolver.
    gateway = lab.spawn(kind.program, "gateway", "start", f"--listen-addr=127.0.0.1:{port}", f"--endpoints={case.host}:{member.client_port}",
                        env={"GODEBUG": "netdns=go"})
    wait_for(lambda: is_listening(port) or not gateway.running, "the gateway to listen or, in the case of etcd, to reject the name")
    with contextlib.nullcontext() if case.resolves else pytest.raises(NoResponse):
        assert http(f"http://127.0.0.1:{port}/version").status == 200

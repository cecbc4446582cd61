"""Clients of `member grpc-proxy` stay inside its namespace, and never act as the user that its certificate names."""
import pytest

from e2e.proxy.proxies import start_proxy
from e2e.security.exposure import certificate
from e2e.security.http2 import PUT, Http2, fields
from e2e.security.protobuf import part
from harness import ETCD, TRUSS, etcdctl

pytestmark = pytest.mark.asan
OVERLONG_KEY = b"\x8a\x80\x80\x80\x80\x00\x07outside"  # This is field 1 with a tag of six bytes.
RENEWED = "reloaded TLS files"


def test_overlong_tag_stays_in_the_namespace(lab):
    server = lab.member(ETCD)  # The decoder of etcd accepts such tags.
    server.put("outside", "secret")
    link = Http2(start_proxy(lab, TRUSS, "grpc-proxy", f"--endpoints={server.client_url}", "--namespace=app/").port)
    for method, request in {"Range": OVERLONG_KEY, "RangeStream": OVERLONG_KEY, "Put": OVERLONG_KEY + part(2, b"v"),
                            "Txn": part(2, part(1, OVERLONG_KEY)), "DeleteRange": OVERLONG_KEY}.items():
        assert link.call(fields("/etcdserverpb.KV/" + method), request) == b"", method
    assert link.call(fields(PUT), part(1, b"outside") + part(2, b"v"))
    assert server.items() == {"outside": "secret", "app/outside": "v"}


@pytest.mark.parametrize("kind", [ETCD, TRUSS], ids=str)
def test_an_empty_key_stays_in_the_namespace(lab, kind):
    server = lab.member(kind)
    server.put("outside", "secret")
    link = Http2(start_proxy(lab, TRUSS, "grpc-proxy", f"--endpoints={server.client_url}", "--namespace=app/").port)
    everything = part(2, b"\0")
    for method, request in [("Range", everything), ("RangeStream", everything), ("DeleteRange", everything), ("Txn", part(1, part(64, b"\0"))),
                            ("Txn", part(2, part(1, everything))), ("Txn", part(2, part(4, part(2, part(3, everything)))))]:
        assert link.call(fields("/etcdserverpb.KV/" + method), request) == b"", method
    assert server.items() == {"outside": "secret"}


class TestNamespace:
    LEADER_KEY = part(1, b"jobs") + part(2, b"jobs/1") + b"\x18\x02"  # The key was created at revision 2.
    UNCONFINED = (("/v3lockpb.Lock/Lock", part(1, b"lock")), ("/v3lockpb.Lock/Unlock", part(1, b"jobs/1")),
                  ("/v3electionpb.Election/Campaign", part(1, b"vote")), ("/v3electionpb.Election/Leader", part(1, b"jobs")),
                  ("/v3electionpb.Election/Observe", part(1, b"jobs")), ("/v3electionpb.Election/Resign", part(1, LEADER_KEY)),
                  ("/v3electionpb.Election/Proclaim", part(1, LEADER_KEY) + part(2, b"changed")),
                  ("/etcdserverpb.Maintenance/Hash", b""), ("/etcdserverpb.Maintenance/HashKV", b""), ("/etcdserverpb.Maintenance/Snapshot", b""))

    @pytest.fixture(scope="class")
    def member(self, class_lab):
        member = class_lab.member()
        member.put("jobs/1", "secret")
        return member

    @pytest.fixture(scope="class")
    def proxy(self, class_lab, member):
        return start_proxy(class_lab, TRUSS, "grpc-proxy", f"--endpoints={member.client_url}", "--namespace=app/")

    @pytest.mark.parametrize("path, request_bytes", UNCONFINED, ids=[path.rpartition("/")[2] for path, _ in UNCONFINED])
    def test_a_call_that_could_reach_other_keys_is_rejected(self, member, proxy, path, request_bytes):
        assert Http2(proxy.port).call(fields(path), request_bytes) == b""
        assert member.items() == {"jobs/1": "secret"}

    def test_the_rejection_names_its_cause(self, class_lab, member, proxy):
        peer_urls = f"--peer-urls=http://127.0.0.1:{class_lab.port()}"
        for words in (["snapshot", "save", class_lab.dir / "copy.db"], ["endpoint", "hashkv"], ["member", "add", "b", "--learner", peer_urls],
                      ["member", "update", f"{member.id:x}", peer_urls]):
            result = etcdctl("--endpoints", proxy.address, *words, code=None)
            assert result.code != 0 and "runs with --namespace" in result.output, words

    @pytest.mark.parametrize("command", ["lock name true", "lease grant 60", "lease list", "compact 2", "endpoint status", "member list",
                                         "alarm list", "role add reader"])
    def test_other_calls_are_served(self, proxy, command):
        etcdctl("--endpoints", proxy.address, *command.split())

    def test_a_proxy_without_a_namespace_forwards_every_call(self, class_lab, member):
        proxy = start_proxy(class_lab, TRUSS, "grpc-proxy", f"--endpoints={member.client_url}")
        assert b"secret" in Http2(proxy.port).call(fields("/v3electionpb.Election/Leader"), part(1, b"jobs"))
        etcdctl("--endpoints", proxy.address, "endpoint", "hashkv")


def test_renewed_certificate_must_be_nameless(lab):
    ca = lab.certificates.ca("ca")
    own = certificate(lab, "proxy", "/O=proxy", ca)
    proxy = start_proxy(lab, TRUSS, "grpc-proxy", f"--endpoints={lab.member().client_url}", f"--cert={own.cert}", f"--key={own.key}",
                        f"--cacert={ca.cert}")
    certificate(lab, "proxy", "/CN=root", ca)
    proxy.wait_for_log(rf"non empty Common Name \(root\)|{RENEWED}")
    assert RENEWED not in proxy.log
    certificate(lab, "proxy", "/O=proxy", ca)
    proxy.wait_for_log(RENEWED)

"""Clients of `member grpc-proxy` stay inside its namespace, and never act as the user that its certificate names."""
import pytest

from e2e.proxy.proxies import start_proxy
from e2e.security.exposure import certificate
from e2e.security.http2 import PUT, Http2, fields
from e2e.security.protobuf import part
from harness import ETCD, TRUSS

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

"""member grpc-proxy."""
import os

from members import WORK, Case, Member, Process, free_port, soon
from protobuf import part
from tls_test import certificate
from wire import PUT, Http2, fields

OVERLONG_KEY = b"\x8a\x80\x80\x80\x80\x00\x07outside"  # field 1, its tag in six bytes


class Proxy(Case):
    def start(self, member, *flags):
        self.port = free_port()
        proxy = Process(self, ["grpc-proxy", "start", f"--listen-addr=127.0.0.1:{self.port}", f"--endpoints=http://127.0.0.1:{member.port}",
                               f"--data-dir={WORK}/proxy", *flags])
        proxy.await_health(self.port)
        return proxy

    def test_overlong_tag_stays_in_the_namespace(self):
        member = Member(self, program=os.environ["ETCD"])  # whose decoder takes such tags
        member.put("outside", "secret")
        self.start(member, "--namespace=app/")
        link = Http2(self.port)
        for method, request in {"Range": OVERLONG_KEY, "RangeStream": OVERLONG_KEY, "Put": OVERLONG_KEY + part(2, b"v"),
                                "Txn": part(2, part(1, OVERLONG_KEY)), "DeleteRange": OVERLONG_KEY}.items():
            self.assertEqual(link.call(fields("/etcdserverpb.KV/" + method), request), b"", method)
        self.assertTrue(link.call(fields(PUT), part(1, b"outside") + part(2, b"v")))
        self.assertEqual((member.get("outside"), member.get("app/outside")), ("secret", "v"))

    def test_renewed_certificate_must_be_nameless(self):
        certificate("proxy", "/O=proxy", "ca")
        proxy = self.start(Member(self), f"--cert={WORK}/proxy.pem", f"--key={WORK}/proxy.key", f"--cacert={WORK}/ca.pem")
        certificate("proxy", "/CN=root", "ca")
        soon(lambda: "non empty Common Name (root)" in proxy.log() or "were renewed" in proxy.log(), "a look at the files")
        self.assertNotIn("were renewed", proxy.log())
        certificate("proxy", "/O=proxy", "ca")
        soon(lambda: "were renewed" in proxy.log(), "the renewal")

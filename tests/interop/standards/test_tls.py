import socket
import ssl
import unittest

import frames
from subject import ETCD, PATIENCE, serving_tls


def connect(port):
    return socket.create_connection(("127.0.0.1", port), PATIENCE)


def unverified(port, version=ssl.TLSVersion.TLSv1_3):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode, context.maximum_version = False, ssl.CERT_NONE, version
    context.set_alpn_protocols(["h2"])
    return context.wrap_socket(connect(port))


def takes_pings(connection):
    with connection:
        client = frames.End(connection)
        client.call("/etcdserverpb.KV/Range", b"\x0a\x01a")
        return all(client.ping() for _ in range(20))


class Tls(unittest.TestCase):
    def test_pings_are_limited_on_the_plain_port_alone(self):
        with serving_tls() as server:
            self.assertFalse(takes_pings(connect(server.port)))
            self.assertTrue(takes_pings(unverified(server.tls_port)))

    def test_a_certificate_signed_with_sha1_is_served(self):
        with serving_tls("sha1.pem") as server:
            for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
                with unverified(server.tls_port, version) as connection:
                    self.assertTrue(frames.End(connection).ping())
            if not ETCD:
                self.assertIn('"digest":"SHA1"', server.text())

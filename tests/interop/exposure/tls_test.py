"""Sessions and chains of certificates."""
import contextlib
import ssl
import subprocess

from members import WORK, Case, Member, connect, free_port, hear, read
from wire import head


def certificate(name, subject, issuer=None):
    signer = ["-CA", f"{issuer}.pem", "-CAkey", f"{issuer}.key"] if issuer else []
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", subject,
                    "-keyout", f"{name}.key", "-out", f"{name}.pem", *signer], cwd=WORK, check=True, capture_output=True)
    return read(f"{WORK}/{name}.pem")


def client(chain, key):
    context = ssl.create_default_context(cafile=f"{WORK}/ca.pem")
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # on since Python 3.13; the certificates here are plainer
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    context.load_cert_chain(f"{WORK}/{chain}.pem", f"{WORK}/{key}.key")
    return context


class Tls(Case):
    def setUp(self):
        self.port = free_port()
        self.member = Member(self, f"--listen-metrics-urls=https://127.0.0.1:{self.port}", f"--cert-file={WORK}/good.pem",
                             f"--key-file={WORK}/good.key", f"--trusted-ca-file={WORK}/ca.pem", "--client-cert-auth")

    def visit(self, context, session=None):
        """The connection, if it was served."""
        with contextlib.suppress(ssl.SSLError, ConnectionError):
            link = context.wrap_socket(connect(self.port), server_hostname="127.0.0.1", session=session)
            link.sendall(head("/health", {}, "GET"))
            return link if b" 200 " in hear(link, b"\r\n") else None

    def test_no_session_is_resumed(self):
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            context = client("good", "good")
            context.maximum_version = version
            first = self.visit(context)
            self.assertFalse(self.visit(context, first.session).session_reused)

    def test_many_issuers_of_one_name(self):
        """Each step up a chain tries every namesake. A chain of thirty must cost no more than one of two."""
        chain = [certificate("link0", "/CN=same")]
        chain += [certificate(f"link{step}", "/CN=same", f"link{step - 1}") for step in range(1, 30)]
        namesakes = certificate("namesake", "/CN=same") * 150

        def cost(last):
            with open(f"{WORK}/shown.pem", "wb") as file:
                file.write(chain[last] + namesakes + b"".join(chain[:last]))
            return self.member.cost(lambda: self.assertIsNone(self.visit(client("shown", f"link{last}"))))
        self.assertLess(cost(29), 3 * cost(1))
        self.assertTrue(self.visit(client("good", "good")))

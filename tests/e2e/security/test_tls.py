"""TLS session resumption, and certificate chains that are crafted to be costly."""
import contextlib
import ssl

import pytest

from e2e.security.exposure import NOT_SANITIZED, certificate, cpu_cost
from e2e.security.plain_http import connect, head, receive_until
from harness import TRUSS, Certificate, ClientTls

pytestmark = NOT_SANITIZED


@pytest.fixture(scope="module")
def member(module_lab):
    ca, port = module_lab.certificates.ca("ca"), module_lab.port()
    good = module_lab.certificates.issue("good", ca)
    member = module_lab.member(TRUSS, f"--listen-metrics-urls=https://127.0.0.1:{port}", *good.flags(), f"--trusted-ca-file={ca.cert}",
                               "--client-cert-auth")
    member.tls_port, member.good = port, ClientTls(ca, good)
    return member


def visit(member, context, session=None):
    """Returns the connection if the member served it, and otherwise None."""
    with contextlib.suppress(ssl.SSLError, ConnectionError):
        link = context.wrap_socket(connect(member.tls_port), server_hostname="127.0.0.1", session=session)
        link.sendall(head("/health", {}, "GET"))
        return link if b" 200 " in receive_until(link, b"\r\n") else None


@pytest.mark.parametrize("version", ["TLSv1_2", "TLSv1_3"])
def test_no_session_is_resumed(member, version):
    context = member.good.context
    context.maximum_version = ssl.TLSVersion[version]
    assert not visit(member, context, visit(member, context).session).session_reused


def test_many_issuers_of_one_name(lab, member):
    """Each step up a chain tries every certificate with the issuer's name. A chain of thirty must cost about as much as a chain of two."""
    chain = [certificate(lab, "link0", "/CN=same")]
    for step in range(1, 30):
        chain.append(certificate(lab, f"link{step}", "/CN=same", chain[-1]))
    namesake = certificate(lab, "namesake", "/CN=same")

    def is_rejected(last):
        shown = lab.write("shown.pem", "".join(each.cert.read_text() for each in [chain[last], *[namesake] * 150, *chain[:last]]))
        assert visit(member, ClientTls(member.good.ca, Certificate(shown, chain[last].key)).context) is None
    assert cpu_cost(member, is_rejected, 29) < 3 * cpu_cost(member, is_rejected, 1)
    assert visit(member, member.good.context)

"""On the client port and on the peer port, Truss accepts the certificates that etcd accepts, and logs the same reasons for the others."""
import re
import ssl

import pytest

from e2e.tls.second_port import serve_tls, status
from harness import ClientTls
from harness.transcripts import Step, comparison, mask

# The servers look up the host names in the certificates. Without a network, no query leaves the machine.
pytestmark = [pytest.mark.isolated, pytest.mark.filterwarnings("ignore:ssl.TLSVersion:DeprecationWarning")]

# Each certificate has an issuer, extensions, and optionally a validity period.
CERTIFICATES = {
    "plain": ("ca", ""),
    "encipherment": ("ca", "keyUsage=keyEncipherment,dataEncipherment"),
    "client-auth": ("ca", "keyUsage=digitalSignature\nextendedKeyUsage=clientAuth"),
    "server-auth": ("ca", "extendedKeyUsage=serverAuth"),
    "code-signing": ("ca", "extendedKeyUsage=codeSigning"),
    "any-usage": ("ca", "extendedKeyUsage=anyExtendedKeyUsage"),
    "expired": ("ca", "", ("20200101000000Z", "20200102000000Z")),
    "not-yet-valid": ("ca", "", ("21190101000000Z", "21200101000000Z")),
    "untrusted": ("other-ca", ""),
    "unknown-critical-extension": ("ca", "1.2.3.4=critical,ASN1:NULL"),
    "intermediate": ("ca", "basicConstraints=critical,CA:TRUE\nkeyUsage=keyCertSign"),
    "chained": ("intermediate", ""),
    "not-a-ca": ("ca", "basicConstraints=CA:FALSE"),
    "chained-to-a-leaf": ("not-a-ca", ""),
    "chain-not-sent": ("intermediate", ""),
    "revoked": ("ca", ""),
    "own-address": ("ca", "subjectAltName=IP:127.0.0.1"),
    "localhost": ("ca", "subjectAltName=DNS:localhost"),
    "other-address": ("ca", "subjectAltName=IP:10.9.8.7"),
    "unknown-host": ("ca", "subjectAltName=DNS:client.invalid"),
    "unknown-host-and-own-address": ("ca", "subjectAltName=DNS:client.invalid,IP:127.0.0.1"),
    "self-signed": (None,),
}
# Go releases word some reasons differently, and some cannot read the alert of a client that distrusts them.
# etcd also rejects its own gateway when it requires a host name.
REASON_MASKS = [("verify client certificate", "verify certificate"), (r": current time.*| \((possibly|lookup).*|(?<=versions): .*", "")]
IGNORED_REASONS = "remote error: tls: (unknown certificate authority|bad certificate)|^EOF$|local error: tls: bad record MAC"


def create_contexts(certificates, names):
    ca, other_ca = certificates.ca("ca"), certificates.ca("other-ca")
    for name in names:
        issuer, *details = CERTIFICATES[name]
        made = certificates.issue(name, certificates[issuer], None, *details) if issuer else certificates.ca(name)
        if name.startswith("chained"):
            made.cert.write_text(made.cert.read_text() + certificates[issuer].cert.read_text())
    contexts = {name: ClientTls(ca, certificates[name]).context for name in names}
    old = ClientTls(ca, certificates["plain"]).context
    old.minimum_version, old.maximum_version = ssl.TLSVersion.TLSv1, ssl.TLSVersion.TLSv1_1
    old.set_ciphers("DEFAULT@SECLEVEL=0")
    contexts |= {"no certificate": ClientTls(ca).context, "distrusts the server": ClientTls(other_ca).context, "TLS 1.1": old}
    for context in contexts.values():
        context.set_alpn_protocols(["http/1.1"])  # etcd's peer port offers HTTP/2, but speaks only HTTP/1.1.
    return contexts


def connect(port, client):
    def action(session):
        url = session.urls[port].replace("https", "http") if client == "plain HTTP" else session.urls[port]
        return status(f"{url}/version", session.contexts.get(client))
    return Step(f"{port} port {client}", action, "200" if client == "encipherment" else "")


def logged_reasons(session):
    session.member.stop()
    reasons = {mask(record["error"], REASON_MASKS) for record in session.member.records if record["msg"].startswith("rejected connection")}
    return "\n".join(sorted(reason for reason in reasons if not re.search(IGNORED_REASONS, reason)))


def compare(names, *flags):
    def prepare(session):
        certificates, member = session.lab.certificates, session.member
        session.contexts = create_contexts(certificates, names)
        ca, server = certificates["ca"], certificates.issue("server", certificates["ca"], "IP:127.0.0.1")
        member.peer_tls = ClientTls(ca, server)
        member.flags += [*server.flags("peer-"), f"--peer-trusted-ca-file={ca.cert}", "--peer-client-cert-auth", *flags]
        if "revoked" in names:
            crl = certificates.revoke("crl", ca, certificates["revoked"])
            member.flags += [f"--client-crl-file={crl}", f"--peer-crl-file={crl}"]
        session.urls = {"client": serve_tls(session.lab, member, server, ca.cert), "peer": member.peer_url}

    clients = [*names, "no certificate", "plain HTTP", "distrusts the server", "TLS 1.1"]
    reasons = Step("logged reasons", logged_reasons, "certificate signed by unknown authority" if "untrusted" in names else ".")
    return comparison([[connect(port, client) for port in ("client", "peer") for client in clients], reasons], masks=[], prepare=prepare)


NAMED = ["plain", "client-auth", "own-address", "unknown-host-and-own-address"]
test_with_revocation_lists = compare(CERTIFICATES)
test_with_allowed_names = compare(NAMED, "--client-cert-allowed-hostname=client.invalid", "--peer-cert-allowed-cn=client-auth")
test_without_san_verification = compare(NAMED, "--experimental-peer-skip-client-san-verification", "--client-cert-allowed-hostname=127.0.0.1",
                                        "--peer-cert-allowed-hostname=client.invalid")

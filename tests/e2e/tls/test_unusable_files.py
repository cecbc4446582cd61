"""With TLS files that stop etcd from starting, Truss does not start either. It logs one error with etcd's text, and creates no data."""
import os
import textwrap

import pytest

from harness import ETCD, TRUSS, Certificate, ClientTls, run, wait_for

NO_CERTIFICATE, NO_KEY = (f"tls: failed to find any PEM data in {kind} input" for kind in ("certificate", "key"))
# The keys name the certificate file, the key file and optionally the CA file.
ERRORS = {
    "none.pem good.key": "none.pem: no such file or directory",
    "good.pem none.key": "none.key: no such file or directory",
    "good.pem good.key none.pem": "none.pem: no such file or directory",
    "directory good.key": "directory: is a directory",
    "good.pem other.key": "tls: private key does not match public key",
    "good.pem encrypted.key": "tls: failed to parse private key",
    "good.pem unreadable.key": "unreadable.key: permission denied",
    **{f"{name} good.key": NO_CERTIFICATE for name in ("empty", "text", "truncated.pem", "utf16.pem", "indented.pem")},
    **{f"good.pem {name}": NO_KEY for name in ("empty", "truncated.key")},
}
# Without these capabilities, file modes also apply to root.
OBEY_FILE_MODES = ["setpriv", "--inh-caps=-all", "--bounding-set=-dac_override,-dac_read_search"] if os.getuid() == 0 else []


@pytest.fixture(scope="module")
def directory(module_lab):
    certificates = module_lab.certificates
    ca = certificates.ca("ca")
    good, _ = certificates.issue("good", ca), certificates.issue("other", ca)
    cert, key = good.cert.read_text(), good.key.read_text()
    contents = {"empty": "", "text": "no certificate at all\n", "truncated.pem": cert[:300], "truncated.key": key[:100], "unreadable.key": key,
                "utf16.pem": cert.encode("utf-16"), "indented.pem": textwrap.indent(cert, "  "),
                "encrypted.key": run("openssl", "ec", "-in", good.key, "-aes128", "-passout", "pass:secret").out}
    for name, content in contents.items():
        module_lab.write(certificates.dir / name, content)
    (certificates.dir / "unreadable.key").chmod(0)
    (certificates.dir / "directory").mkdir()
    return certificates.dir


@pytest.mark.parametrize("port", ["client", "peer"])
@pytest.mark.parametrize("files", ERRORS)
def test_truss_fails_like_etcd(lab, directory, files, port):
    cert, key, *ca = (directory / name for name in files.split())
    prefix = "peer-" if port == "peer" else ""
    for kind in ETCD, TRUSS:
        member = lab.member(kind, *Certificate(cert, key).flags(prefix), *(f"--{prefix}trusted-ca-file={path}" for path in ca),
                            wrapper=OBEY_FILE_MODES, start=False)
        setattr(member, f"{port}_tls", ClientTls(None))
        member.launch()
        wait_for(lambda m=member: not m.running or "ready to serve client requests" in m.log, f"{kind} to exit")
        assert "ready to serve client requests" not in member.log and member.wait() != 0
        assert ERRORS[files] in member.log
    assert len([line for line in member.log.splitlines() if "error" in line]) == 1, member.log
    assert not (member.data / "member").exists()

"""With --auto-tls and --peer-auto-tls, Truss generates certificates like etcd's, and a mixed cluster runs with them."""
import re
import types

import pytest

from harness import ETCD, TRUSS, ClientTls, run, truss


@pytest.fixture(scope="module")
def cluster(module_lab):
    tls = types.SimpleNamespace(flags=["--auto-tls", "--peer-auto-tls"], client=ClientTls(None), peer=ClientTls(None))
    return module_lab.cluster(truss("3.4"), ETCD, truss("3.4"), tls=tls)


def describe(directory):
    openssl = "openssl", "x509", "-in", directory / "cert.pem", "-noout"
    return {"fields": run(*openssl, "-subject", "-ext", "subjectAltName,extendedKeyUsage").lines,
            "key size": re.search("Public-Key.*", run(*openssl, "-text").out)[0], "key format": (directory / "key.pem").read_text().split("\n")[0]}


def test_the_members_have_the_same_hash(cluster):
    cluster.assert_same_hashes()


@pytest.mark.parametrize("port", ["client", "peer"])
def test_the_certificate_is_like_that_of_etcd_and_the_key_is_private(cluster, port):
    ours, theirs = (member.data / "fixtures" / port for member in cluster[:2])
    assert describe(ours) == describe(theirs)
    assert (ours / "key.pem").stat().st_mode & 0o777 == 0o600


def test_a_restart_keeps_the_certificate(cluster):
    certificate = cluster[0].data / "fixtures/peer/cert.pem"
    before = certificate.read_text()
    cluster[0].restart()
    assert certificate.read_text() == before


@pytest.mark.parametrize("emptied", [["cert.pem"], ["key.pem"], ["cert.pem", "key.pem"]], ids="+".join)
def test_files_that_a_power_failure_left_empty_are_replaced(lab, emptied):
    member = lab.member(TRUSS, "--auto-tls")
    member.put("key", "value")
    member.kill()
    for name in emptied:
        (member.data / "fixtures/client" / name).write_bytes(b"")
    assert member.start().get("key") == "value"

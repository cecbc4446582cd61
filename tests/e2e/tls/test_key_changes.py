"""Connections keep working while a member or its CA changes its key."""
import ssl
from urllib.parse import urlsplit

from e2e.tls.hierarchy import Hierarchy, is_ca, names
from harness import TIMEOUT, TRUSS, Certificate, ClientTls, wait_for


def test_the_old_certificate_is_served_until_the_key_is_replaced_too(lab):
    ca = lab.certificates.ca("ca")
    old, new = (lab.certificates.issue(name, ca) for name in ("old", "new"))
    old_pem, new_pem = old.cert.read_text(), new.cert.read_text()
    member, url = lab.member(start=False), f"https://127.0.0.1:{lab.port()}"
    member.flags += [f"--listen-client-urls={member.client_url},{url}", *old.flags()]
    member.start()

    def served():
        return ssl.get_server_certificate(("127.0.0.1", urlsplit(url).port), timeout=TIMEOUT)

    new.cert.rename(old.cert)
    member.wait_for_log("failed to reload TLS files")
    assert served() == old_pem
    new.key.rename(old.key)
    wait_for(lambda: served() == new_pem, "the new certificate to be served")


def test_a_peer_that_trusts_only_the_former_key_of_the_ca_receives_the_new_one(lab):
    made = Hierarchy(lab)
    former, current, subject = made.subject(0, "root"), made.subject(1, "root"), made.subject(2, "leaf")
    root, change = made.issue(former, former, is_ca()), made.issue(current, former, is_ca())
    leaf = made.issue(subject, current, names("IP:127.0.0.1"))
    cluster = lab.cluster(TRUSS, TRUSS, start=False)
    for member, own, trusted in zip(cluster, ([leaf], [leaf, change]), ([change], [root])):
        member.peer_tls = ClientTls(None)
        member.flags += [*Certificate(made.write(own), subject.key.path).flags("peer-"), f"--peer-trusted-ca-file={made.write(trusted)}"]
    cluster.start()
    assert [record for member in cluster for record in member.records if "certificate" in record.get("error", "")] == []

"""A member reports the expiry of every certificate that it has loaded: in its metrics, in its log and on /ui."""
import calendar
import re
import time

import pytest

from e2e.backup.archive import Clock
from e2e.monitoring.prometheus import promtool, validity, with_metrics_port
from e2e.tls.second_port import serve_tls
from harness import BIN, TRUSS, Certificate, http, run, wait_for
from harness.certificates import NEW_KEY

CA_EXTENSIONS = "basicConstraints=critical,CA:TRUE"


def start(lab, *flags, **options):
    return with_metrics_port(lab, lab.member(TRUSS, *flags, start=False, **options)).start()


def expiries(member):
    """Returns the expiry times by use and subject."""
    samples = re.findall(r'^truss_certificate_expiry_timestamp_seconds\{.*,subject="(.*)",use="(\w+)"\} (\S+)$', member.http("/metrics").text, re.M)
    return {(use, subject): float(value) for subject, use, value in samples}


def warnings(member):
    return [(record["level"], record["subject"]) for record in member.records if record["msg"].startswith("a certificate ")]


def status_page(member):
    return http(f"http://{member.instance}/ui").text


def concatenate(lab, name, *sources):
    return lab.write("new-file", b"".join(source.read_bytes() for source in sources)).rename(lab.dir / name)


def test_chains_bundles_and_all_uses_are_listed(lab):
    pki = lab.certificates
    root, other, ending = pki.ca("root"), pki.ca("other"), validity(-360, 4.5)
    middle = pki.issue("middle", root, extensions=CA_EXTENSIONS, valid=ending)
    server = pki.issue("server", middle, valid=[ending[0], "99991231235959Z"])
    member = lab.member(TRUSS, *pki.issue("peer", root).flags("peer-"), *pki.issue("caller", root).flags("peer-client-"),
                        f"--peer-trusted-ca-file={root.cert}", start=False)
    serve_tls(lab, member, Certificate(concatenate(lab, "chain.pem", server.cert, middle.cert), server.key),
              concatenate(lab, "bundle.pem", root.cert, other.cert, root.cert))
    with_metrics_port(lab, member).start()
    listed = expiries(member)
    assert set(listed) == {("client", "CN=server"), ("client", "CN=middle"), ("client_ca", "CN=root"), ("client_ca", "CN=other"),
                           ("peer", "CN=peer"), ("peer_client", "CN=caller"), ("peer_ca", "CN=root")}
    assert member.http("/metrics").text.count("\ntruss_certificate_expiry_") == len(listed)
    assert listed["client", "CN=middle"] == calendar.timegm(time.strptime(ending[1], "%Y%m%d%H%M%SZ"))
    assert listed["client", "CN=server"] == 253402300799
    assert warnings(member) == [("warn", "CN=middle")]
    assert "A certificate expires in 4 days" in status_page(member) and "CN=middle" in status_page(member)


def test_automatic_certificates_are_listed(lab):
    member = start(lab, "--auto-tls", "--peer-auto-tls")
    assert {use: round((end - time.time()) / 86400) for (use, _), end in expiries(member).items()} == {"client": 365, "peer": 365}
    assert warnings(member) == [] and "A certificate" not in status_page(member)


def test_the_reports_follow_reloads(lab):
    pki = lab.certificates
    old, new = pki.issue("old", pki.ca("root"), extensions=CA_EXTENSIONS, valid=validity(-365, -1)), pki.ca("new")
    bundle = concatenate(lab, "ca.pem", new.cert)
    member = start(lab, *pki.issue("peer", new).flags("peer-"), f"--peer-trusted-ca-file={bundle}")
    concatenate(lab, "ca.pem", new.cert, old.cert)
    member.wait_for_log("a certificate has expired")
    assert ("peer_ca", "CN=old") in expiries(member) and "A certificate has expired" in status_page(member)
    concatenate(lab, "ca.pem")
    member.wait_for_log("failed to reload the trusted CA file")
    assert ("peer_ca", "CN=old") in expiries(member)
    concatenate(lab, "ca.pem", new.cert)
    wait_for(lambda: set(expiries(member)) == {("peer", "CN=peer"), ("peer_ca", "CN=new")}, "the removed CA to leave the metrics")
    assert warnings(member) == [("error", "CN=old")] and "A certificate" not in status_page(member)


@pytest.mark.asan
def test_subjects_and_paths_stay_text(lab):
    made = Certificate(lab.dir / '<i>"\\\n\udcff.pem', lab.dir / "key")
    run("openssl", "req", "-x509", *NEW_KEY, "-utf8", "-subj", "/CN=<i>größe\"} 1\n", "-days", 1, "-keyout", made.key, "-out", made.cert)
    clock = Clock(lab)
    clock.set(2 * 86400)
    member = start(lab, *made.flags(), env=clock.env)
    scrape = member.http("/metrics").body
    assert r'subject="CN=\\<i\\>größe\\\"} 1\\0A"' in scrape.decode() and r"\\xff.pem" in scrape.decode()
    assert "truss_" not in promtool("check", "metrics", stdin=scrape, code=3).err
    page = status_page(member)
    assert "&lt;i&gt;" in page and "größe" in page and "<i" not in page
    assert warnings(member) == [("error", r'CN=\<i\>größe\"} 1\0A')]


@pytest.mark.long
def test_a_running_member_and_a_proxy_notice_that_time_has_passed(lab):
    clock, served = Clock(lab), lab.certificates.issue("served", lab.certificates.ca("root"), valid=validity(0, 365))
    member = start(lab, *served.flags(), env=clock.env)
    proxy = lab.spawn(BIN / "member", "grpc-proxy", "start", f"--endpoints={member.endpoint}", f"--listen-addr=127.0.0.1:{lab.port()}",
                      f"--data-dir={lab.dir / 'proxy'}", *served.flags(), env=clock.env)
    proxy.wait_for_log("started gRPC proxy")
    assert warnings(member) == warnings(proxy) == []
    clock.set(340 * 86400)
    for process in member, proxy:
        process.wait_for_log("a certificate expires soon")

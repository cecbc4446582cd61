"""The gRPC proxies of etcd and Truss behave alike with TLS on both sides, and register under one prefix."""
import re

import pytest

from e2e.proxy.proxies import start_proxy
from e2e.security import http2
from e2e.security.exposure import certificate
from harness import ETCD, TRUSS, ClientTls, etcdctl, http, wait_for

EACH_KIND = pytest.mark.parametrize("kind", [ETCD, TRUSS], ids=str)


@pytest.fixture(scope="module")
def clients(module_lab):
    certificates = module_lab.certificates
    ca, other_ca = certificates.ca("ca"), certificates.ca("other-ca")
    return {"trusted": ClientTls(ca, certificates.issue("client", ca, "DNS:client")), "no certificate": ClientTls(ca),
            "other CA": ClientTls(ca, certificates.issue("intruder", other_ca, "DNS:client"))}


@pytest.fixture(scope="module")
def proxies(module_lab, clients):
    lab, ca, url, proxies = module_lab, clients["trusted"].ca, f"https://127.0.0.1:{module_lab.port()}", {}
    serving = *lab.certificates.issue("server", ca).flags(), f"--trusted-ca-file={ca.cert}"
    server = lab.member(ETCD, *serving, "--client-cert-auth", start=False)
    server.start(f"--listen-client-urls={server.client_url},{url}")
    own = certificate(lab, "proxy", "/O=proxy", ca)  # A common name would become the user of all the proxy's clients.
    for kind in ETCD, TRUSS:
        port, metrics = lab.port(), f"http://127.0.0.1:{lab.port()}"
        proxy = proxies[kind] = start_proxy(
            lab, kind, "grpc-proxy", f"--endpoints={url}", *ClientTls(ca, own).flags, *serving, f"--metrics-addr={metrics}",
            "--resolver-prefix=proxies", "--resolver-ttl=60", f"--advertise-client-url=127.0.0.1:{port}", port=port, probe=False)
        proxy.metrics, proxy.flags = metrics, ["--endpoints", proxy.address, *clients["trusted"].flags]
        wait_for(lambda proxy=proxy: etcdctl(*proxy.flags, "get", "probe", code=None).code == 0, f"the proxy of {kind}")
    return proxies


@EACH_KIND
def test_a_trusted_client_writes_and_reads(proxies, kind):
    assert etcdctl(*proxies[kind].flags, "put", "k", kind).lines == ["OK"]
    assert etcdctl(*proxies[kind].flags, "get", "k").lines == ["k", str(kind)]


@EACH_KIND
@pytest.mark.parametrize("client", ["trusted", "no certificate", "other CA"])
def test_only_a_trusted_certificate_is_accepted(proxies, clients, kind, client):
    assert http2.accepts(proxies[kind].port, clients[client].context) == (client == "trusted")


@pytest.mark.parametrize("path, pattern", [("/health", '"health":"[a-z]*"'), ("/metrics", "^etcd_server_has_leader 1")], ids=["health", "metrics"])
def test_same_monitoring_response(proxies, path, pattern):
    real, own = (re.findall(pattern, http(proxy.metrics + path).text, re.MULTILINE) for proxy in proxies.values())
    assert own == real != []


def test_truss_lists_both_proxies_of_the_prefix(proxies):
    expected = {proxy.address for proxy in proxies.values()}
    wait_for(lambda: set(re.findall(r"127\.0\.0\.1:\d+", etcdctl(*proxies[TRUSS].flags, "member", "list").out)) == expected, "both proxies")

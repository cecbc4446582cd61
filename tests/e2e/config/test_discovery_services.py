"""A new member registers with a discovery service: an etcd cluster, or a mock of the v2 API."""
import pytest

from e2e.config import http_mocks
from e2e.config.servers import FAST_ELECTION, ON_NEWER_RELEASES
from harness import truss

SIZE_KEY = "/_etcd/registry/t/_config/size"
NO_INITIAL_CLUSTER = (*FAST_ELECTION, "--initial-cluster=")


@ON_NEWER_RELEASES
def test_https_without_a_ca_flag_trusts_the_system_cas(lab, kind):
    ca, url = lab.certificates.ca("ca"), f"https://127.0.0.1:{lab.port()}"
    registry = lab.member(kind, *FAST_ELECTION, *lab.certificates.issue("server", ca).flags(), start=False)
    registry.start(f"--listen-client-urls={registry.client_url},{url}").put(SIZE_KEY, "1")
    flags = *NO_INITIAL_CLUSTER, "--discovery-token=t", f"--discovery-endpoints={url}"
    lab.member(kind, *flags, env={"SSL_CERT_FILE": ca.cert})
    assert registry.count() == 2
    distrustful = lab.member(kind, *flags, env={"SSL_CERT_FILE": lab.certificates.ca("other").cert}, start=False)
    distrustful.launch().wait_for_log("signed by an untrusted CA" if kind.is_truss else "authority")


@ON_NEWER_RELEASES
def test_an_http_endpoint_stays_plain_despite_a_ca_flag(lab, kind):
    registry = lab.member(kind, *FAST_ELECTION)
    registry.put(SIZE_KEY, "1")
    lab.member(kind, *NO_INITIAL_CLUSTER, "--discovery-token=t", f"--discovery-endpoints={registry.client_url}",
               f"--discovery-cacert={lab.certificates.ca('ca').cert}")
    assert registry.count() == 2


@pytest.mark.parametrize("user, path, loses_response", [("", "/far/t", False), ("", "/t", True), ("ann:sesame@", "/t/", True)],
                         ids=["redirects", "lost response", "password in the URL"])
def test_v2_registration(lab, user, path, loses_response):
    service = http_mocks.serve(lab, http_mocks.V2Service, nodes=[], loses_response=loses_response)
    member = lab.member(truss("3.6"), *NO_INITIAL_CLUSTER, f"--discovery=http://{user}127.0.0.1:{service.server_port}{path}")
    assert [node["value"] for node in service.nodes] == [f"s1={member.peer_url}"]
    assert "sesame" not in member.log

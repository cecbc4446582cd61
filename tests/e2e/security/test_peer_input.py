"""Bad requests to the peer port get the same status, headers and body from Truss as from etcd, and both keep serving."""
import concurrent.futures
import functools
import re
import select

import pytest

from e2e.security.exposure import twins
from e2e.security.peer_requests import SILENCE, PeerRequests
from e2e.security.plain_http import RawResponse, connect
from e2e.security.protobuf import number, part
from harness import TRUSS, wait_for
from harness.plugin import EVERY_RELEASE, NEWER_RELEASES

pytestmark = pytest.mark.asan
VARYING_HEADERS = ("date:", "content-length:", "transfer-encoding:", "connection:", "x-server-version:")
CASES = [("3.4", name) for name in PeerRequests("3.4")]
CASES += [pytest.param(*newer.values, name, marks=newer.marks) for newer in NEWER_RELEASES for name in PeerRequests(*newer.values)]


def comparable(name, response, removed):
    """Returns a response without its times and patch version, and without Truss's own explanation of an undecodable message."""
    body = re.sub(r"(failed to decode raft message) \(.*", r"\1", response.body.decode(errors="replace").replace(removed, "REMOVED"))
    body = re.sub(r'"(Now|etcdserver)":"[^"]*"', r'"\1":...', body)
    if name.startswith(("raw", SILENCE)):
        return [response.status, *body.splitlines()[-1:]]
    # Since Go 1.26, etcd redirects with status 307.
    return [response.status.replace("307 Temporary Redirect", "301 Moved Permanently"), body.replace(">Temporary Redirect<", ">Moved Permanently<"),
            response.complete, *sorted(line for line in response.headers if not line.lower().startswith(VARYING_HEADERS))]


def send_everything(server, unused_url):
    removed = int(server.call("cluster/member/add", peerURLs=[unused_url], isLearner=True)["member"]["ID"])
    if server.kind.is_truss:
        server.call("cluster/member/remove", ID=removed)
    else:  # etcd 3.4 can drop a membership change that directly follows another.
        wait_for(lambda: server.call("cluster/member/remove", ID=removed), "the learner's removal")
    server.put("kept", "value")
    requests = PeerRequests(server.kind.release, server.peer_http("/members").headers["X-Etcd-Cluster-Id"], server.id, f"{removed:x}")
    silent = {name: connect(server.peer_port, content) for name, content in requests.items() if name.startswith(SILENCE)}
    responses = {name: RawResponse(connect(server.peer_port, content), content.split()[0].decode())
                 for name, content in requests.items() if name not in silent}
    with connect(server.peer_port, b"GET /vers") as link:
        server.half_a_header = link.recv(100) if select.select([link], [], [], 1)[0] else "silence"
    responses |= {name: RawResponse(link) for name, link in silent.items()}
    server.responses = {name: comparable(name, response, requests.removed) for name, response in responses.items()}


@pytest.fixture(scope="module")
def servers(module_lab):
    """Returns a function that gives the etcd and the Truss of a release, after both have received every request."""
    @functools.cache
    def of_release(release):
        both = twins(module_lab, release)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(send_everything, both, [f"http://127.0.0.1:{module_lab.port()}"] * 2))
        return both
    return of_release


@pytest.mark.parametrize("release, name", CASES)
def test_same_response(servers, release, name):
    real, own = servers(release)
    assert own.responses[name] == real.responses[name]


@pytest.mark.parametrize("release", EVERY_RELEASE)
def test_same_reaction_to_half_a_header(servers, release):
    real, own = servers(release)
    assert own.half_a_header == real.half_a_header


@pytest.mark.parametrize("release", EVERY_RELEASE)
def test_both_keep_their_data_and_the_same_files(servers, release):
    for server in servers(release):
        assert server.get("kept") == "value"
        server.put("kept", "again")
    # Only Truss writes a raft snapshot when the learner is added.
    real, own = ({file.name for file in server.db.parent.iterdir() if file.suffix != ".snap"} for server in servers(release))
    assert own == real


def test_a_peer_cannot_speak_for_the_storage_threads(lab):
    member = lab.member(TRUSS)
    before = own, _, term = member.status()
    headers = {"X-Etcd-Cluster-ID": member.peer_http("/members").headers["X-Etcd-Cluster-Id"], "X-Server-Version": "3.6.0"}
    entry = part(7, number(2, term) + number(3, 1000))
    for sender in 2**64 - 1, 2**64 - 2:
        for kind in range(24):
            message = number(1, kind) + number(2, own) + number(3, sender) + number(4, term) + entry
            assert member.peer_http("/raft", message, headers=headers).status == 204
    member.put("still", "serving")
    assert member.status() == before

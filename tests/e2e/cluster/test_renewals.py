"""A follower forwards the many renewals of one stream to a leader of either kind."""
import signal

import pytest

from e2e.security import http2
from harness import ETCD, TRUSS, truss


@pytest.mark.parametrize("kind", [truss("3.4"), ETCD], ids=str)
def test_every_renewal_gets_its_own_response_and_repeated_ones_are_merged(lab, kind):
    cluster = lab.cluster(kind, truss("3.4"))
    leader, follower = cluster
    cluster.make_leader(leader)
    for lease in range(1, 20):
        leader.call("lease/grant", ID=lease, TTL=100 + lease)
    leases = list(range(1, 21)) * 50  # The last lease does not exist.
    client = http2.Http2(follower.client_port)
    stream = client.open(http2.fields("/etcdserverpb.Lease/LeaseKeepAlive"))
    client.send(http2.frame(http2.DATA, http2.END_STREAM, stream, b"".join(http2.message(bytes([8, lease])) for lease in leases)))

    def responses():
        """Returns the fields after the header of each complete message."""
        body, found = client.bodies.get(stream, b""), []
        while len(body) > 5 and len(body) >= (end := 5 + body[4]):
            found.append(body[7 + body[6]:end])
            body = body[end:]
        return found

    client.read_until(lambda: len(responses()) == len(leases))
    assert responses() == [bytes([16, lease, 24, 100 + lease] if lease < 20 else [16, lease]) for lease in leases]
    assert leader.metrics()["etcd_debugging_lease_renewed_total"] < 19 * 50


@pytest.mark.asan
def test_a_follower_stops_while_a_renewal_waits_for_the_leader(lab):
    cluster = lab.cluster(TRUSS, TRUSS)
    leader, [follower] = cluster.leader(), cluster.followers()
    client = http2.Http2(follower.client_port)
    stream = client.open(http2.fields("/etcdserverpb.Lease/LeaseKeepAlive"))
    client.settle()
    leader.pause()
    client.send(http2.data(stream, http2.message(bytes([8, 1]))))
    client.settle()
    assert follower.stop() in (0, -signal.SIGTERM)

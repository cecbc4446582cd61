"""The gRPC proxy needs one round trip to the cluster for all the renewals of a client."""
import itertools
from concurrent.futures import ThreadPoolExecutor

import grpc

from e2e.proxy.proxies import start_proxy
from e2e.security.http2 import DATA, END_STREAM, Http2, data, fields, frame, message
from e2e.security.protobuf import number
from harness import TRUSS

LEASES = 5000


def test_renewals_do_not_wait_for_earlier_responses(lab):
    def respond_after_all(requests, _):
        yield from list(itertools.islice(requests, LEASES))

    methods = {"LeaseKeepAlive": grpc.stream_stream_rpc_method_handler(respond_after_all)}
    member = grpc.server(ThreadPoolExecutor(2), [grpc.method_handlers_generic_handler("etcdserverpb.Lease", methods)])
    port = member.add_insecure_port("127.0.0.1:0")
    member.start()
    lab.defer(lambda: member.stop(0))
    client = Http2(start_proxy(lab, TRUSS, "grpc-proxy", f"--endpoints=127.0.0.1:{port}", probe=False).port).widen_windows()
    stream = client.open(fields("/etcdserverpb.Lease/LeaseKeepAlive"))
    renewals = b"".join(message(number(1, lease + 1)) for lease in range(LEASES))
    client.send(data(stream, renewals) + frame(DATA, END_STREAM, stream))
    client.read_until(lambda: stream in client.ended)
    assert client.bodies[stream] == renewals

"""A client with gRPC's default limits cannot tell from its watch events that it was slow, directly or through the gRPC proxy."""
import json
from contextlib import suppress
from http.client import HTTPConnection
from queue import Empty, SimpleQueue
from threading import Thread

import etcd3
import grpc
import pytest
from etcd3 import etcdrpc

from e2e.proxy.proxies import start_proxy
from e2e.security.protobuf import part
from harness import ETCD, TRUSS, b64, wait_for

VALUE = b"v" * 200_000
TIMEOUT = 120
NO_PROXY = ("grpc.enable_http_proxy", 0)
BOTH_ROUTES = pytest.mark.parametrize("proxied", [False, True], ids=["direct", "proxy"])


def connect(lab, address):
    client = etcd3.client(*address.split(":"), timeout=TIMEOUT, grpc_options=[NO_PROXY])
    lab.defer(client.close)
    return client


def route(lab, member, proxied):
    return start_proxy(lab, TRUSS, "grpc-proxy", f"--endpoints={member.endpoint}").address if proxied else member.endpoint


def watch(lab, address, token=None, **fields):
    """Watches the prefix `k`. The window does not grow, so the server notices whenever the test does not read."""
    channel = grpc.insecure_channel(address, [NO_PROXY, ("grpc.http2.bdp_probe", 0), ("grpc.http2.lookahead_bytes", 65536)])
    lab.defer(channel.close)
    request = etcdrpc.WatchRequest(create_request=etcdrpc.WatchCreateRequest(key=b"k", range_end=b"l", **fields))
    responses = etcdrpc.WatchStub(channel).Watch(iter([request]), TIMEOUT, [("token", token)] if token else [])
    assert not next(responses).canceled
    return responses


def receive(responses, first, last):
    """Checks that these revisions arrive, and that no header covers a later event. Returns the sizes of the previous values."""
    sizes = set()
    while first <= last:
        response = next(responses)
        assert not response.canceled, response
        assert [event.kv.mod_revision for event in response.events] == list(range(first, response.header.revision + 1))
        sizes.update(len(event.prev_kv.value) for event in response.events)
        first = response.header.revision + 1
    return sizes


def put_many(client, count, value=VALUE):
    return [client.put("k", value).header.revision for _ in range(count)][-1]


@BOTH_ROUTES
def test_bursts_survive_a_compaction_and_an_invalid_token(lab, proxied):
    member = lab.member(TRUSS, "--bcrypt-cost=4")
    address, writer = route(lab, member, proxied), connect(lab, member.endpoint)
    last = put_many(writer, 1)
    member.enable_auth("old")
    responses = watch(lab, address, member.token, prev_kv=True)
    member.call("auth/user/changepw", name="root", password="new")
    member.log_in("root", "new")
    writer.metadata = [("token", member.token)]
    for _ in range(2):
        first, last = last + 1, put_many(writer, 60)
        writer.compact(last, physical=True)
        assert receive(responses, first, last) == {len(VALUE)}


@BOTH_ROUTES
def test_a_watcher_that_overflows_its_queue_misses_nothing(lab, proxied):
    member = lab.member(TRUSS, env={"GOMEMLIMIT": "64MiB"})
    address, writer = route(lab, member, proxied), connect(lab, member.endpoint)
    first = put_many(writer, 1) + 1
    live = watch(lab, address, prev_kv=True)
    last = put_many(writer, 150)
    assert receive(live, first, last) == {len(VALUE)}
    watchers = member.metrics()["etcd_debugging_mvcc_watcher_total"]
    late = watch(lab, address, prev_kv=True, start_revision=first)
    if proxied:
        wait_for(lambda: member.metrics()["etcd_debugging_mvcc_watcher_total"] <= watchers, "the proxy to pause the watch")
    assert receive(late, first, last) == {len(VALUE)}


@BOTH_ROUTES
def test_writes_that_are_applied_together_arrive_one_by_one_and_in_order(lab, proxied):
    member = lab.member(TRUSS)
    channel = grpc.insecure_channel(route(lab, member, proxied), [NO_PROXY])
    lab.defer(channel.close)
    keys, writer = [b"a", b"b"], connect(lab, member.endpoint)
    requests = [etcdrpc.WatchRequest(create_request=etcdrpc.WatchCreateRequest(key=key)) for key in keys]
    responses = etcdrpc.WatchStub(channel).Watch(iter(requests), TIMEOUT)
    assert all(next(responses).created for _ in keys)
    puts = [writer.kvstub.Put.future(etcdrpc.PutRequest(key=key), TIMEOUT) for key in keys * 50]
    for revision in sorted(put.result().header.revision for put in puts):
        response = next(responses)
        assert ([event.kv.mod_revision for event in response.events], response.header.revision) == ([revision], revision)


def test_the_proxy_divides_the_history_of_an_etcd_member(lab):
    member = lab.member(ETCD, "--unsafe-no-fsync")
    writer = connect(lab, member.endpoint)
    put_many(writer, 1000, b"")
    last = put_many(writer, 30)
    receive(watch(lab, route(lab, member, True), start_revision=2), 2, last)


def test_previous_values_count_toward_the_size_of_a_response(lab):
    member = lab.member(TRUSS)
    client, keys = connect(lab, member.endpoint), [f"k{number}" for number in range(30)]
    first = [client.put(key, VALUE).header.revision for key in keys][-1] + 1
    for key in keys:
        client.delete(key)
    assert receive(watch(lab, member.endpoint, start_revision=first, prev_kv=True), first, first + len(keys) - 1) == {len(VALUE)}

    link = HTTPConnection(member.endpoint, timeout=TIMEOUT)
    lab.defer(link.close)
    create = {"key": b64("k"), "range_end": b64("l"), "start_revision": first, "prev_kv": True}
    link.request("POST", "/v3/watch", json.dumps({"create_request": create}))
    lines, count = link.getresponse(), 0
    lines.readline()
    while count < len(keys):
        size = len(line := lines.readline())
        result = json.loads(line)["result"]
        count += sum("prev_kv" in event for event in result["events"])
        assert size < 4 << 20 and int(result["header"]["revision"]) == first + count - 1


def test_a_watch_cache_is_told_of_a_revision_that_follows_its_progress_request(lab):
    member = lab.member(TRUSS, "--unsafe-no-fsync")
    writer = connect(lab, member.endpoint)
    channel = grpc.insecure_channel(member.endpoint, [NO_PROXY])
    lab.defer(channel.close)

    def collect(responses, reports):
        with suppress(grpc.RpcError):
            for response in responses:
                reports.put(etcdrpc.WatchResponse.FromString(response).header.revision)

    def is_followed_up():
        """A loaded machine can miss the period that follows a request. Each attempt has its own stream, so a late report cannot reach the next."""
        requests, reports = SimpleQueue(), SimpleQueue()
        lab.defer(requests.put, None)
        responses = channel.stream_stream("/etcdserverpb.Watch/Watch")(iter(requests.get, None), TIMEOUT, [("source", "cache")])
        requests.put(part(1, part(1, b"quiet")))
        assert etcdrpc.WatchResponse.FromString(next(responses)).created
        Thread(target=collect, args=(responses, reports), daemon=True).start()
        requests.put(part(3, b""))
        reports.get(timeout=TIMEOUT)
        revision = put_many(writer, 1, b"v")
        with suppress(Empty):
            return reports.get(timeout=1) == revision
        return False

    wait_for(is_followed_up, "a progress report that was not requested")


def test_the_stream_of_a_proxy_gets_only_the_progress_that_it_requests(lab):
    member = lab.member(TRUSS, "--unsafe-no-fsync")
    writer = connect(lab, member.endpoint)
    channel = grpc.insecure_channel(member.endpoint, [NO_PROXY])
    lab.defer(channel.close)
    requests = SimpleQueue()
    lab.defer(requests.put, None)
    responses = channel.stream_stream("/etcdserverpb.Watch/Watch")(iter(requests.get, None), TIMEOUT, [("hasleader", "true"), ("source", "proxy")])
    progress_notify = b"\x20\x01"
    requests.put(part(1, part(1, b"quiet") + progress_notify))
    assert etcdrpc.WatchResponse.FromString(next(responses)).created
    for _ in range(20):
        for _ in range(10):
            revision = put_many(writer, 1, b"v")
        requests.put(part(3, b""))
        assert etcdrpc.WatchResponse.FromString(next(responses)).header.revision == revision

"""The gRPC proxy keeps serving while one member is frozen."""
from e2e.proxy.proxies import start_proxy
from harness import TRUSS, etcd_program, etcdctl, wait_for


def test_the_proxy_leaves_each_frozen_member(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS)
    endpoints = ",".join(member.endpoint for member in cluster)
    # The keepalive is so long that it cannot be what detects the frozen member.
    proxy = start_proxy(lab, TRUSS, "grpc-proxy", f"--endpoints={endpoints}", "--dial-keepalive-time=1h")
    watcher = lab.spawn(etcd_program("etcdctl"), "--endpoints", proxy.address, "--dial-timeout=60s", "watch", "--rev=1", "key")
    for index, member in enumerate(cluster):
        member.pause()
        value = f"value-{index}"
        wait_for(lambda value=value: etcdctl("--endpoints", proxy.address, "put", "key", value, code=None).code == 0, "a put through the proxy")
        watcher.wait_for_log(value)
        member.resume()
    assert "the proxy is leaving a member that does not respond" in proxy.log

"""Starts the gateway or the gRPC proxy of Truss or etcd."""
from harness import etcdctl, is_listening, wait_for
from harness.commands import GO_ENV


def start_proxy(lab, kind, command, *flags, probe=True, port=None):
    """Returns the process, with the attributes `port` and `address`. With `probe`, it waits until a read without TLS succeeds."""
    port = port or lab.port()
    proxy = lab.spawn(kind.program, command, "start", f"--listen-addr=127.0.0.1:{port}", *flags, env=GO_ENV, cwd=lab.dir)
    proxy.port, proxy.address = port, f"127.0.0.1:{port}"

    def ready():
        assert proxy.running, proxy.log
        return is_listening(port) and (not probe or etcdctl("--endpoints", proxy.address, "get", "probe", code=None).code == 0)
    wait_for(ready, f"the {command} of {kind}")
    return proxy

"""The members of a new cluster find each other through DNS, through a running cluster, or through etcd's v2 API."""
import pytest

from e2e.config import http_mocks
from e2e.proxy.proxies import start_proxy
from e2e.security.plain_http import FORM
from harness import ETCD, TRUSS, etcdctl, name_server, truss, wait_for
from harness.faults import bind_mount
from harness.plugin import Scenario

pytestmark = pytest.mark.isolated


def use_own_resolver(lab):
    """Replaces /etc/resolv.conf and /etc/hosts, and returns the path of the latter's replacement."""
    bind_mount(lab, lab.write("resolv.conf", "nameserver 127.0.0.1\n"), "/etc/resolv.conf")
    bind_mount(lab, hosts := lab.write("hosts", "127.0.0.1 localhost\n"), "/etc/hosts")
    return hosts


def named_url(port):
    return f"http://m{port}.example.test:{port}"


def wait_until_complete(members):
    for member in members:
        wait_for(lambda own=member: sorted(each.get("name", "") for each in own.call("cluster/member/list", timeout=5)["members"])
                 == [each.name for each in members], f"{member} to list all members as started")


class TestDiscovery(Scenario):
    def place(self, kind, names):
        return [self.lab.member(kind, name=name, start=False) for name in names]

    def launch(self, member, *flags):
        """Starts a member that advertises DNS names. Its command line has no --initial-cluster unless `flags` do."""
        words = [word for word in member.command_line() if not str(word).startswith("--initial-cluster=")]
        return self.lab.spawn(*words, f"--advertise-client-urls={named_url(member.client_port)}",
                              f"--initial-advertise-peer-urls={named_url(member.peer_port)}", *flags)

    def prepare(self):
        self.first = self.place(ETCD, "a") + self.place(truss("3.4"), "bc")
        use_own_resolver(self.lab)
        name_server.start(self.lab, {"_etcd-server._tcp.example.test": [member.peer_port for member in self.first],
                                     "_etcd-client._tcp.example.test": [member.client_port for member in self.first]})

    def test_etcd_and_truss_form_one_cluster_from_srv_records(self):
        # etcd 3.4 finds no records without TLS, so it is given the same URLs directly.
        listed = ",".join(f"{member.name}={named_url(member.peer_port)}" for member in self.first)
        for member in self.first:
            self.launch(member, "--initial-cluster-token=dns",
                        "--discovery-srv=example.test" if member.kind.is_truss else f"--initial-cluster={listed}")
        wait_until_complete(self.first)

    def test_gateways_and_grpc_proxies_find_the_cluster_from_srv_records(self):
        for kind in ETCD, TRUSS:
            for command in "gateway", "grpc-proxy":
                proxy = start_proxy(self.lab, kind, command, "--discovery-srv=example.test", "--insecure-discovery")
                etcdctl("--endpoints", proxy.address, "--command-timeout=60s", "put", "k", f"{kind} {command}")
                assert self.first[0].get("k") == f"{kind} {command}"
                proxy.stop()

    def test_three_members_find_each_other_in_a_running_cluster(self):
        self.first[0].put("/_etcd/registry/new/_config/size", "3")
        members = self.place(truss("3.6"), "def")
        for member in members:
            self.launch(member, "--discovery-token=new", f"--discovery-endpoints={self.first[0].client_url},{self.first[1].client_url}")
        wait_until_complete(members)

    def test_a_fourth_member_is_told_that_the_cluster_is_full(self):
        late = self.launch(*self.place(truss("3.6"), ["late"]), "--discovery-token=new", f"--discovery-endpoints={self.first[0].client_url}")
        assert late.wait() != 0
        assert "cluster is full" in late.log

    def test_two_members_find_each_other_in_the_v2_api_through_a_proxy(self):
        service, proxy = self.lab.member(ETCD, "--enable-v2"), http_mocks.serve(self.lab, http_mocks.Proxy, requests=[])
        assert service.http("/v2/keys/registry/old/_config/size", "value=2", method="PUT", headers=FORM).status == 201
        members = self.place(truss("3.5"), "gh")
        for member in members:
            self.launch(member, f"--discovery={service.client_url}/v2/keys/registry/old", f"--discovery-proxy=127.0.0.1:{proxy.server_port}")
        wait_until_complete(members)
        assert ("PUT", service.endpoint) in proxy.requests


class TestLateName(Scenario):
    """A pod advertises its IP address, while --initial-cluster has a name whose DNS record appears later."""

    def prepare(self):
        self.hosts, self.member = use_own_resolver(self.lab), self.lab.member(start=False)
        self.member.initial_cluster = f"s1=http://s1.example.test:{self.member.peer_port}"

    def launch_until_second_attempt(self):
        self.member.launch().wait_for_log("(?s)failed to resolve.*failed to resolve")
        assert self.member.running

    def test_sigterm_ends_the_wait(self):
        self.launch_until_second_attempt()
        self.member.stop()
        assert self.member.log.count("failed to resolve") < 20

    def test_the_member_serves_once_the_name_resolves(self):
        self.launch_until_second_attempt()
        with self.hosts.open("a") as hosts:
            hosts.write("127.0.0.1 s1.example.test\n")
        self.member.wait_serving()

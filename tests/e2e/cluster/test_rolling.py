"""Truss replaces the members of an etcd cluster one at a time under load, and etcd replaces them again."""
import copy
import dataclasses
import re
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from e2e.cluster.workloads import Load, assert_rejected, assert_same_hashes, assert_versions, mix
from harness import NoResponse, etcd, truss, wait_for
from harness.plugin import Scenario
from harness.programs import ETCD_VERSIONS

DENIED = "permission denied"
SHORT, LONG = pytest.param(("3.4", 1), id="3.4"), pytest.param(("3.4", 3), id="3.4-long", marks=pytest.mark.long)


class TestRollingReplacement(Scenario):
    variants = [SHORT, LONG, *(pytest.param((release, 1), id=release, marks=pytest.mark.long) for release in ETCD_VERSIONS)]

    def prepare(self):
        self.release, self.rounds = self.variant
        self.cluster = self.lab.cluster(*[etcd(self.release)] * 3)
        mix(self.cluster, 1000)
        self.wait_for_cluster_version()
        self.load = Load(self.cluster)

    def wait_for_cluster_version(self):
        """If a member starts after the first election, the version is 3.0 until a later check of the leader reaches every member."""
        wait_for(lambda: self.cluster[0].http("/version").json["etcdcluster"] == f"{self.release}.0", "the final cluster version")

    def replace(self, member, kind):
        member.kind = kind
        member.restart()

    def replace_all(self, kind):
        for member in self.cluster:
            self.replace(member, kind(self.release))
        assert_versions(self.cluster, self.release)  # No member was told the level.
        assert_same_hashes(self.cluster)

    def test_truss_replaces_etcd(self):
        self.replace_all(truss)

    def test_etcd_replaces_truss(self):
        for kind in [etcd] + [truss, etcd] * (self.rounds - 1):
            self.replace_all(kind)

    def test_the_clients_saw_a_linearizable_history(self):
        self.load.assert_linearizable()
        assert_same_hashes(self.cluster)


class TestRollingReplacementWithTlsAndAuth(TestRollingReplacement):
    """A client without a token is the user that its certificate names. Alice has a password, and `stranger` names no user."""

    variants = [SHORT, LONG]

    def prepare(self):
        self.release, self.rounds = self.variant
        client = self.lab.mutual_tls.client
        self.tls = {name: dataclasses.replace(client, certificate=self.lab.certificates.issue(name, client.ca)) for name in ("root", "stranger")}
        self.tls["client"], self.auth_revision = client, 0
        self.cluster = self.lab.cluster(*[etcd(self.release)] * 3, tls=self.lab.mutual_tls)
        for member in self.cluster:
            member.client_tls = self.tls["root"]
        mix(self.cluster, 1000)
        self.wait_for_cluster_version()
        for command in ("user add root --no-password", "user add client --no-password", "user add alice:pw0", "role add root",
                        "user grant-role root root", "role add load", "role grant-permission load readwrite load --prefix",
                        "user grant-role client load", "role add hers", "role grant-permission hers readwrite alice/ --prefix",
                        "user grant-role alice hers", "auth enable"):
            self.cluster[0].ctl(*command.split())
        self.wait_for_new_auth_revision()
        self.password, self.load, self.done = "pw0", Load(self.cluster, client), threading.Event()
        self.lab.defer(self.done.set)
        self.probes = ThreadPoolExecutor().submit(self.probe)

    def presenting(self, name, member):
        """Returns a handle of the member whose requests present the certificate `name`."""
        handle = copy.copy(member)
        handle.client_tls = self.tls[name]
        return handle

    def probe(self):
        """Sends requests to every member in turn, including one that is just starting. Returns the results of both users."""
        results, options = [], ["--command-timeout=2s", "--dial-timeout=2s"]
        while not self.done.wait(0.5):  # Without the pause, these processes would use more CPU than the cluster.
            member = self.cluster[len(results) % 3]
            results.append((self.presenting("client", member).ctl("put", "load-probe/probe", "x", *options, code=None),
                            self.presenting("stranger", member).ctl("get", "load-probe/probe", *options, code=None)))
        return results

    def wait_for_new_auth_revision(self):
        def agreed():
            seen = {member.metrics()["etcd_debugging_auth_revision"] for member in self.cluster}
            return len(seen) == 1 and max(seen) > self.auth_revision and max(seen)
        self.auth_revision = wait_for(agreed, f"all members to have the same auth revision after {self.auth_revision}")

    def replace(self, member, kind):
        super().replace(member, kind)
        old_password, self.password = self.password, f"pw{self.auth_revision}"
        member.ctl("user", "passwd", "alice", "--interactive=false", stdin=self.password + "\n")
        self.wait_for_new_auth_revision()
        for checked in [member] if self.rounds == 1 else [member, self.cluster[self.cluster.members.index(member) - 2]]:
            self.assert_permissions(checked, old_password)
            self.assert_certificates_are_checked(checked)
        assert_same_hashes(self.cluster)

    def assert_permissions(self, member, old_password):
        alice = f"--user=alice:{self.password}"  # The password takes precedence over the certificate.
        for certificate, command, error in [
            ("root", "put other/k x", None), ("root", "user list", None),
            ("client", "put load-probe/k x", None), ("client", "get load --prefix --keys-only --limit 1", None),
            ("client", "put other/k y", DENIED), ("client", "get loa --prefix", DENIED),
            ("client", "get alice/", DENIED), ("client", "user list", DENIED),
            ("client", f"{alice} put alice/k x", None), ("client", f"{alice} get alice/ --prefix", None),
            ("client", f"{alice} put load-probe/k y", DENIED), ("client", f"{alice} get other/k", DENIED), ("client", f"{alice} role list", DENIED),
            ("root", f"--user=alice:{old_password} get alice/", "invalid user ID or password"),
            ("stranger", "get load-probe/k", DENIED), ("stranger", "put load-probe/k y", DENIED), ("stranger", "user list", "user name not found"),
        ]:
            if error:
                assert_rejected(self.presenting(certificate, member), error, *command.split())
            else:
                self.presenting(certificate, member).ctl(*command.split())

    def assert_certificates_are_checked(self, member):
        for name, certificate in ("no certificate", None), ("another CA", member.peer_tls.certificate):
            self.tls[name] = dataclasses.replace(member.client_tls, certificate=certificate)
            with pytest.raises(NoResponse):
                self.presenting(name, member).http("/version")
        assert "CommonName of client" in self.presenting("client", member).http("/v3/kv/put", {"key": b"load", "value": b"x"}).text

    def test_the_client_always_had_its_permissions_and_the_stranger_never(self):
        self.done.set()
        puts, gets = zip(*self.probes.result())
        assert [put.err for put in puts if re.search("permission denied|user name|invalid auth|not enabled", put.output)] == []
        assert [get for get in gets if get.code == 0 or get.out] == []
        assert "OK\n" in [put.out for put in puts]

"""etcd and Truss take turns on one data directory, after clean stops and after SIGKILL, and each finds what the other left."""
import signal

import pytest

from harness import etcd, truss, wait_for
from harness.plugin import EVERY_RELEASE, Scenario


def with_turns(turns):
    """Gives a scenario one step for each word of `turns`, such as "etcd:TERM". The step passes the word's parts to turn()."""
    def decorate(cls):
        for number, word in enumerate(turns.split(), 1):
            name = f"test_{number:02}_" + word.replace(":", "_").replace(".", "_")
            setattr(cls, name, (lambda *arguments: lambda self: self.turn(*arguments))(number, *word.split(":")))
        return cls
    return decorate


class Turns(Scenario):
    def prepare(self):
        self.member, self.left = self.lab.member(start=False), None

    def state(self):
        contents = self.member.call("kv/range", key=b"\0", range_end=b"\0")
        del contents["header"]["raft_term"]
        leases = sorted(lease["ID"] for lease in self.member.call("lease/leases").get("leases", []))
        return contents | {"hash": self.member.hash_kv(), "leases": leases, "members": self.member.call("cluster/member/list")["members"]}

    def take_over(self, server, release, *flags):
        self.member.kind = truss(release) if server == "truss" else etcd(release)
        self.member.start(*flags, *[f"--compat={release}"] * (server == "truss"))
        assert self.left is None or self.state() == self.left


class RoundTrip(Turns):
    variants = EVERY_RELEASE

    def turn(self, number, server, signal_name):
        member = self.member
        self.take_over(server, self.variant, "--snapshot-count=40")
        for key in range(1, 9):
            member.put(f"key/{key}", f"value {number}.{key}")
        member.put(f"big/{number}", "x" * 40000)
        member.call("kv/deleterange", key=b"key/%d" % (number % 8 + 1))
        member.call("kv/txn", compare=[{"key": b"key/1", "target": "VERSION", "result": "GREATER", "version": 0}],
                    success=[{"request_put": {"key": b"txn/%d" % number, "value": b"yes"}}, {"request_delete_range": {"key": b"key/2"}}],
                    failure=[{"request_put": {"key": b"txn/%d" % number, "value": b"no"}}])
        revision = member.put(f"leased/{number}", "v", lease=member.call("lease/grant", TTL=5000)["ID"])
        if number in self.compacting_turns:
            member.call("kv/compaction", revision=revision - 4)
        self.left = self.state()
        member.stop(signal.Signals[f"SIG{signal_name}"])


@with_turns("etcd:TERM truss:TERM etcd:KILL truss:KILL truss:KILL etcd:TERM truss:TERM truss:KILL etcd:KILL etcd:TERM truss:TERM")
class TestCreatedByEtcd(RoundTrip):
    compacting_turns = 3, 6, 9


@with_turns("truss:KILL etcd:TERM truss:TERM etcd:KILL truss:TERM")
class TestCreatedByTruss(RoundTrip):
    compacting_turns = 1, 4


@pytest.mark.long
class RaisedLevels(Turns):
    """Truss raises the directory's level with --compat, and etcd of that release then opens it."""

    def turn(self, _, server, release):
        self.take_over(server, release)
        assert self.member.http("/version").json["etcdserver"].startswith(release)
        self.member.put(f"key/{server}/{release}", "v")
        self.member.call("kv/deleterange", key=b"key/nothing")
        wait_for(lambda: self.member.http("/version").json["etcdcluster"].startswith(release), f"the cluster version {release}")
        self.left = self.state()
        self.member.kill()


@with_turns("etcd:3.4 truss:3.4 truss:3.5 etcd:3.5 truss:3.6 etcd:3.6 truss:3.7 etcd:3.7 truss:3.7")
class TestEveryLevel(RaisedLevels):
    pass


@with_turns("truss:3.4 truss:3.6 etcd:3.6")
class TestSkipOneLevel(RaisedLevels):
    pass


@with_turns("truss:3.4 truss:3.7 etcd:3.7")
class TestSkipTwoLevels(RaisedLevels):
    pass

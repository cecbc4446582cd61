"""Follows evaluate.md against three etcd members with mutual TLS and password authentication."""
import re

import pytest

from e2e.manual.machines import create_certificates, distribute, machines, on_each
from e2e.manual.pages import block
from harness.plugin import EVERY_RELEASE, Scenario
from harness.polling import wait_for
from harness.programs import build_newer_releases

pytestmark = pytest.mark.isolated(fetch=build_newer_releases)
# The page's load lasts a minute for each server, so it runs against only one release.
RELEASE_WITH_LOAD = "3.6"
# The history gets a compaction, deletions and overwritten values, because the hash depends on all three.
WRITES = "put a 1", "put b 1", "del b", "put a 2", "compaction --physical 4", "put c 1", "del a"


def hashes(output):
    """Returns every hash that `etcdctl endpoint hashkv` or `snapctl hashkv` has printed."""
    return re.findall(r"^(?:https://\S+,|hash:) +(\d+)", output, re.MULTILINE)


def all_equal(values, count):
    return len(values) == count and len(set(values)) == 1


class TestEvaluation(Scenario):
    variants = EVERY_RELEASE

    def prepare(self):
        *members, self.m4 = everyone = machines(self.lab, 1, 2, 3, 4)
        self.m3, ca = members[2], members[0]
        create_certificates(ca, members[1:])
        ca.shell("sh issue.sh m4 IP:10.0.0.4")
        distribute(ca, [self.m4])
        ca.send(self.m4, "pki/ca.crt")
        for machine in everyone:
            machine.unpack_tarballs(self.variant)
            machine.profile += "export ETCDCTL_DIAL_TIMEOUT=20s\n"  # On a busy machine, a login to etcd can exceed the default of 2 s.
        on_each(members, "settings", "tls", "tls-new-cluster")
        for machine in members:
            # etcd 3.4 accepts only one allowed name. Cheap password hashes keep the many logins short.
            machine.shell("sed '/ALLOWED_CN/d; s|/var/lib/truss|/var/lib/etcd|; $a ETCD_BCRYPT_COST=4' /etc/truss/member.conf >/etc/default/etcd\n"
                          "systemctl start --no-block etcd")
        ca.profile += "ROOT_PASSWORD=secret\n" + block("tls-client").text
        wait_for(lambda: ca.attempt("etcdctl endpoint health --cluster")[1].count("is healthy") == 3, "three healthy members")
        ca.follow("auth-root", "auth-enable")
        self.m4.profile += "ROOT_PASSWORD=secret\n" + block("evaluate-access").text + block("evaluate-functions").text
        self.m4.follow("evaluate-settings")
        self.request(*WRITES)

    def request(self, *commands, endpoints="$CLUSTER"):
        return self.m4.shell("".join(f"etcdctl --endpoints {endpoints} {command}\n" for command in commands))

    def check_cluster(self):
        self.m4.repeat("evaluate-check", until=lambda output: output.count("is healthy") == 3 and all_equal(hashes(output), 3))

    def collect_hashes(self, name):
        """Returns the revision and the hashes of a block. Its last command asks only etcd members, and is repeated as the page says."""
        *commands, last = block(name).text.splitlines()
        output = self.m4.shell("\n".join([*commands, "echo $REV"]))
        revision = output.split()[-1]
        for _ in range(5):
            code, answers = self.m4.attempt(f"REV={revision}\n{last}")
            if "invalid auth token" not in answers:
                break
        assert code == 0, answers
        return revision, hashes(output + answers)

    def measure(self):
        if self.variant == RELEASE_WITH_LOAD:
            assert "Throughput" in self.m4.follow("evaluate-load")
        else:
            save = "curl -fsS http://127.0.0.1:2381/metrics"
            self.m4.shell(f"{save} >before.txt; etcdctl --endpoints $TRIAL put load 1; {save} >after.txt")
        results = self.m4.follow("evaluate-results")
        assert re.fullmatch(r"[1-9]\d* puts, CPU time \d+\.\d+ s, mean latency in the server \d+\.\d+ ms\nRssAnon:\s+\d+ kB\n", results), results

    def test_both_copies_have_the_hash_of_the_cluster(self):
        revision, found = self.collect_hashes("evaluate-snapshot")
        for server in "etcd", "member":
            self.m4.profile += f"REV={revision} SERVER={server}\n"
            found += hashes(self.m4.follow("evaluate-copy"))
            self.measure()
            self.m4.follow("evaluate-stop")
        assert all_equal(found, 5), found
        assert self.request("get load") == ""

    def test_the_learner_has_the_hash_of_the_cluster(self):
        self.m4.repeat("evaluate-add")
        self.m4.follow("evaluate-learner")
        self.m4.shell("curl -fsS -u root:secret http://127.0.0.1:2381/ui")
        revision = re.search(r'"Revision" : (\d+)', self.request("put followed 1 -w fields"))[1]
        wait_for(lambda: f"\netcd_debugging_mvcc_current_revision {revision}\n" in self.m4.shell("curl -fsS http://127.0.0.1:2381/metrics"),
                 "the learner to apply a write")
        found = self.collect_hashes("evaluate-compare")[1]
        assert all_equal(found, 4), found
        assert "followed" in self.m4.shell("snapctl get learner.etcd")
        self.m4.repeat("evaluate-remove")
        assert "m4" not in self.request("member list")

    def test_a_voter_is_replaced_and_goes_back(self):
        self.check_cluster()
        assert self.m3.follow("tarball-take-over", "migrate-which").endswith("/member\n")
        self.check_cluster()
        self.request("put written by-truss", endpoints="https://10.0.0.3:2379")
        assert self.m3.follow("tarball-give-back", "migrate-which").endswith("/etcd\n")
        self.check_cluster()
        assert self.request("get written --print-value-only", endpoints="https://10.0.0.3:2379") == "by-truss\n"

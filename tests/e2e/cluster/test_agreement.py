"""Two etcd members and one Truss member receive random requests, return the same responses, and store the same bytes."""
import os
import sys

import pytest

from e2e.cluster.random_requests import KEYS, Requests
from e2e.cluster.workloads import LONG_ROUNDS, SEED
from harness import Transient, boltctl, etcd, snapctl, truss, wait_for
from harness.plugin import Scenario
from harness.programs import ETCD_VERSIONS

PASSWORDS = {"root": "pw", "ann": "pw", "bob": "zero\0inside"}
# A busy machine, a restart or an election can cause these errors.
TRANSIENT = ("timed out", "leader", "proposal dropped", "connection", "not capable", "deadline")


def ask(member, path, request, token=None):
    """Returns the response or {"error": text}. Repeats the request after a transient error."""
    def attempt():
        assert member.running, f"{member} has exited:\n{member.log[-1500:]}"
        response = member.http(f"/v3/{path}", request, headers={} if token is None else {"Authorization": token})
        body = response.json if response.status == 200 else {"error": response.json["message"]}
        if any(words in body.get("error", "") for words in TRANSIENT):
            raise Transient(body["error"])
        return [body]
    return wait_for(attempt, f"a response of {member} to {path}")[0]


def assert_equal(values, about):
    assert values == values[:1] * len(values), about


def without_leases(value):
    if isinstance(value, dict):
        return {name: without_leases(item) for name, item in value.items() if name != "lease"}
    return [without_leases(item) for item in value] if isinstance(value, list) else value


class TestAgreement(Scenario):
    variants = [pytest.param(("3.4", 3, int(os.environ.get("TRUSS_SEED", 1))), id="3.4"),
                *(pytest.param((release, LONG_ROUNDS, SEED), id=f"{release}-long", marks=pytest.mark.long) for release in ["3.4", *ETCD_VERSIONS])]

    def prepare(self):
        self.release, self.rounds, self.seed = self.variant
        self.random, self.tokens, self.rejections = Requests(self.seed), {}, set()
        self.cluster = self.lab.cluster(etcd(self.release), etcd(self.release), truss(self.release), start=False,
                                        flags=["--snapshot-count=200", "--heartbeat-interval=100", "--election-timeout=1000"])
        self.etcd, self.truss, self.bystanders = self.cluster[0], self.cluster[2], self.cluster[1:]
        for member in self.cluster:
            member.flags.append(f"--compat={self.release}" if member is self.truss else "--max-txn-ops=10000")
        self.cluster.launch()

    def ask(self, member, path, request, user="root"):
        return ask(member, path, request, self.tokens.get((member, user)))

    def must(self, path, request):
        response = self.ask(self.etcd, path, request)
        assert "error" not in response or "already exists" in response["error"], (path, response)
        return response

    def responses(self, path, request):
        """Returns the response of each member. Of the header, only the revision is kept."""
        responses = [self.ask(member, path, request) for member in self.cluster]
        return [response | {"header": response.get("header", {}).get("revision")} for response in responses]

    def catch_up(self):
        for member in self.cluster:
            ask(member, "kv/range", {"key": b"k"})

    def log_in(self):
        """Checks that every member accepts every password, and the tokens of every other member."""
        self.catch_up()
        for member in self.cluster:
            for user, password in PASSWORDS.items():
                response = ask(member, "auth/authenticate", {"name": user, "password": password})
                assert "token" in response, (member, user)
                self.tokens[member, user] = response["token"]
        self.catch_up()
        for issuer in self.cluster:
            for member in self.cluster:
                assert "error" not in ask(member, "kv/range", {"key": b"k"}, self.tokens[issuer, "root"]), (issuer, member)

    def compact(self):
        """Compacts at the revision of a put. At that of a deletion, etcd 3.4.23 keeps other records than later releases do."""
        self.random.revision = int(self.must("kv/put", {"key": b"mark"})["header"]["revision"])
        self.ask(self.etcd, "kv/compaction", {"revision": self.random.revision})
        self.must("kv/put", {"key": b"mark"})

    def assert_same_hashes(self, members=None):
        self.catch_up()
        responses = [member.peer_http("/members/hashkv", {"revision": 0}, method="GET").json for member in members or self.cluster]
        assert_equal([(response["hash"], response["header"]["revision"]) for response in responses], "the hashes differ")

    def play_round(self):
        print(f"TRUSS_SEED={self.seed}")
        for role in "ann", "bob":
            for _ in range(20):
                self.must("auth/role/grant", {"name": role, "perm": self.random.permission()})
                self.ask(self.etcd, "auth/role/revoke", {"role": role, **self.random.span()})
            assert_equal([response["perm"] for response in self.responses("auth/role/get", {"role": role})], f"the role {role} differs")
        for _ in range(150):
            member = self.random.choice([*self.cluster, self.truss])
            path, request = self.random.write(daring=member is self.truss)
            response = self.ask(member, path, request, self.random.choice([*PASSWORDS, "root"]))
            if path == "kv/txn":
                self.rejections.add(response.get("error", ""))
        self.assert_same_hashes()
        for _ in range(40):
            path, request = self.random.read()
            responses = self.responses(path, request)
            # etcd 3.7.1 omits the leases from a keys-only read, and Truss does not reproduce that bug.
            omits_leases = self.release == "3.7" and "'keys_only': True" in repr(request)
            assert_equal(without_leases(responses) if omits_leases else responses, request)
        self.compact()
        member = self.random.choice(self.cluster)
        (member.kill if member is self.truss else member.stop)()
        member.launch()
        self.log_in()

    def test_passwords_and_tokens_work_at_every_member(self):
        for key in KEYS:
            self.must("kv/put", {"key": key})
        for user, password in PASSWORDS.items():
            self.must("auth/user/add", {"name": user, "password": password})
            self.must("auth/role/add", {"name": user})
            self.must("auth/user/grant", {"user": user, "role": user})
        self.must("auth/role/grant", {"name": "ann", "perm": {"permType": 1, "key": b"j", "range_end": b"k"}})
        ask(self.etcd, "auth/enable", {})
        self.log_in()

    def test_random_requests_give_equal_roles_hashes_and_reads(self):
        for _ in range(self.rounds // 2):
            self.play_round()

    def test_hashes_are_equal_after_a_restore_with_a_bumped_revision(self):
        backup = self.lab.dir / "backup.db"
        snapctl("save", backup, "--endpoints", self.etcd.endpoint, "--user", "root:pw", "--command-timeout", "60s")
        for member in self.cluster:
            member.wipe()
            snapctl("restore", backup, *member.identity_flags, "--bump-revision", 10**9, "--mark-compacted")
        self.cluster.launch()
        self.log_in()
        self.compact()
        self.assert_same_hashes()

    def test_random_requests_after_the_restore(self):
        for _ in range(self.rounds // 2, self.rounds):
            self.play_round()

    def test_transactions_were_rejected_for_every_reason(self):
        for reason in "permission denied", "future revision", "compacted", "lease not found", "key not found":
            assert any(reason in error for error in self.rejections), reason

    def test_an_empty_token_is_rejected_alike(self):
        assert_equal([ask(member, "kv/txn", {}, "") for member in self.cluster], "the responses differ")

    def test_a_truss_leader_keeps_the_longest_lease_ttl(self):
        self.must("lease/grant", {"ID": 9, "TTL": 9 * 10**9})
        target = {"targetID": self.ask(self.truss, "kv/txn", {})["header"]["member_id"]}
        for member in self.cluster:  # Only the leader accepts this request.
            member.http("/v3/maintenance/transfer-leadership", target, headers={"Authorization": self.tokens[member, "root"]})
        assert min(int(response["TTL"]) for response in self.responses("lease/timetolive", {"ID": 9})) > 8 * 10**9

    def test_truss_rejects_requests_that_would_crash_etcd(self):
        self.must("kv/put", {"key": b"x"})
        txn = {"success": [{"request_delete_range": {"key": b"x", "range_end": b"\0"}}, {"request_put": {"key": b"x", "ignore_value": True}}]}
        for path, request in ("kv/txn", txn), ("auth/user/add", {"name": "u" * 32769, "password": "pw"}), ("auth/role/add", {"name": "r" * 32769}):
            assert "error" in self.ask(self.truss, path, request), path

    def test_truss_applies_a_very_deep_transaction(self):
        sys.setrecursionlimit(10000)
        txn = {"success": [{"request_put": {"key": b"deep"}}]}
        for _ in range(510):
            txn = {"success": [{"request_txn": txn}]}
        self.must("kv/txn", txn)
        self.assert_same_hashes()

    def test_truss_stays_with_the_other_follower_when_an_etcd_member_diverges(self):
        """Up to release 3.6, the etcd member that receives these transactions applies them differently from the others."""
        for user, fields in ("root", {"revision": 10**15}), ("root", {"revision": 1}), ("ann", {}):
            txn = {"success": [{"request_range": {"key": b"a", **fields}}, {"request_put": {"key": b"j"}}]}
            assert "error" in self.ask(self.etcd, "kv/txn", txn, user)
            self.assert_same_hashes(self.bystanders)

    def test_the_buckets_have_equal_bytes(self):
        for member in self.bystanders:
            self.ask(member, "kv/compaction", {"revision": 1, "physical": True})  # This waits for the earlier compactions.
            self.ask(member, "maintenance/hash", {})  # This commits the backend.
        self.served_hash = self.truss.hash_kv()
        self.cluster.kill()
        for bucket in ["key", "lease", "auth", "authRoles"] + ["authUsers"] * (self.release != "3.4"):  # At 3.4, each member salts passwords itself.
            of_etcd, of_truss = (set(boltctl("dump", member.data, bucket, "--raw").out.split("\n")) - {""} for member in self.bystanders)
            assert of_etcd and of_etcd == of_truss, bucket

    def test_snapctl_computes_the_same_hash_and_verifies_the_data(self):
        assert str(self.served_hash) in snapctl("hashkv", self.truss.data, "-o", "json").out
        snapctl("verify", self.truss.data)

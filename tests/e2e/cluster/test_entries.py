"""etcd writes one log entry of each kind. A Truss member applies them all, holds the same data, and restarts on them."""
from e2e.cluster.workloads import assert_same_hashes
from harness import etcd, truss, wait_for, walctl
from harness.plugin import EVERY_RELEASE, Scenario

KINDS = """put delete txn compact lease-grant lease-revoke alarm authenticate auth_enable auth_disable auth_user_add auth_user_delete
    auth_user_get auth_user_list auth_user_change_password auth_user_grant_role auth_user_revoke_role auth_role_add auth_role_delete
    auth_role_get auth_role_list auth_role_grant_permission auth_role_revoke_permission method=ConfChangeAddNode
    method=ConfChangeAddLearnerNode method=ConfChangeUpdateNode method=ConfChangeRemoveNode """
V2_KINDS = "method=PUT method=POST method=DELETE method=QGET method=SYNC"
NEWER_KINDS = "cluster_version_set cluster_member_attr_set downgrade_info_set"


class TestEntries(Scenario):
    variants = EVERY_RELEASE

    def prepare(self):
        self.has_v2 = self.variant < "3.6"
        self.cluster = self.lab.cluster(etcd(self.variant), truss(self.variant), start=False)
        self.etcd, self.truss = self.cluster
        self.etcd.flags += ["--enable-v2"] * self.has_v2
        self.truss.flags += ["--v2-deprecation=write-only-drop-data"] * self.has_v2
        self.cluster.start()

    def logged_kinds(self):
        rows = (line.split("\t") for line in walctl("dump", self.truss.data, code=None).lines)
        return {row[3].replace("lease ", "lease-", 1).partition(" ")[0] for row in rows if len(row) > 3}

    def test_keys_leases_and_alarms(self):
        self.etcd.put("k", "v")
        self.etcd.call("kv/deleterange", key=b"k")
        self.etcd.ctl("txn", stdin='version("t") = "0"\n\nput t 1\nget t\n\n\n')
        self.etcd.call("kv/compaction", revision=2)
        lease = self.etcd.call("lease/grant", TTL=600)["ID"]
        self.etcd.put("leased", "v", lease=lease)
        self.etcd.call("lease/revoke", ID=lease)
        for action in "ACTIVATE", "DEACTIVATE":
            self.etcd.call("maintenance/alarm", action=action, memberID=7, alarm="NOSPACE")
        assert_same_hashes(self.cluster)

    def test_the_deepest_transaction(self):
        txn = {"success": [{"request_put": {"key": b"n", "value": b"v"}}]}
        for _ in range(127):  # Each level counts against etcd's limit of 128 operations.
            txn = {"success": [{"request_txn": txn}]}
        assert self.etcd.call("kv/txn", txn)["succeeded"]
        assert_same_hashes(self.cluster)

    def test_users_and_roles(self):
        for path, request in [
            ("role/add", {"name": "r"}), ("role/grant", {"name": "r", "perm": {"permType": "READWRITE", "key": b"k"}}),
            ("user/add", {"name": "ann", "password": "pw"}), ("user/grant", {"user": "ann", "role": "r"}),
            ("user/add", {"name": "root", "password": "pw"}), ("user/grant", {"user": "root", "role": "root"}),
            ("user/get", {"name": "ann"}), ("user/list", {}), ("role/get", {"role": "r"}), ("role/list", {}),
            ("user/changepw", {"name": "ann", "password": "new"}), ("enable", {}),
        ]:
            self.etcd.call(f"auth/{path}", request)
        self.etcd.ctl("--user=ann:new", "put", "k", "v")
        self.etcd.ctl("--user=root:pw", "auth", "disable")
        for path, request in [("user/revoke", {"name": "ann", "role": "r"}), ("role/revoke", {"role": "r", "key": b"k"}),
                              ("role/delete", {"role": "r"}), ("user/delete", {"name": "ann"}), ("user/delete", {"name": "root"})]:
            self.etcd.call(f"auth/{path}", request)

    def test_a_learner_is_added_promoted_updated_and_removed(self):
        def change(action, **request):  # etcd rejects changes until all members have been connected for five seconds.
            return wait_for(lambda: self.etcd.call(f"cluster/member/{action}", request), f"member {action} to be accepted")

        member = self.cluster.place(truss(self.variant))
        member_id = change("add", isLearner=True, peerURLs=[member.peer_url])["member"]["ID"]
        member.initial_state = "existing"
        self.cluster.launch()
        change("promote", ID=member_id)
        member.wait_serving()
        self.etcd.call("cluster/member/update", ID=member_id, peerURLs=[member.peer_url, f"http://127.0.0.1:{self.lab.port()}"])
        change("remove", ID=member_id)
        assert member.wait() == 0

    def test_v2_requests_or_a_cancelled_downgrade(self):
        if not self.has_v2:  # etcd 3.5 also has downgrades, but it crashes during its own.
            self.etcd.call("maintenance/downgrade", action="ENABLE", version=f"3.{int(self.variant[2:]) - 1}.0")
            self.etcd.http("/v3/maintenance/downgrade", {"action": "CANCEL"})
            return
        self.cluster.make_leader(self.etcd)
        for method, key, body in [("PUT", "foo", "value=1"), ("POST", "queue", "value=2"), ("GET", "foo?quorum=true", None),
                                  ("DELETE", "foo", None), ("PUT", "short", "value=3&ttl=1")]:
            self.etcd.http(f"/v2/keys/{key}", body, method=method, headers={"Content-Type": "application/x-www-form-urlencoded"})
        wait_for(lambda: "method=SYNC" in self.logged_kinds(), "the SYNC entry that a key with a TTL causes")

    def test_truss_has_the_same_keys(self):
        self.truss.wait_serving()
        assert_same_hashes(self.cluster)

    def test_truss_has_the_same_database(self):
        self.etcd.put("written", "last")  # etcd stores its consistent index with the next write.
        wait_for(lambda: self.etcd.call("maintenance/hash")["hash"] == self.truss.call("maintenance/hash")["hash"], "equal database hashes")

    def test_the_wal_of_truss_has_every_kind_of_entry(self):
        assert set((KINDS + (V2_KINDS if self.has_v2 else NEWER_KINDS)).split()) - self.logged_kinds() == set()

    def test_truss_restarts_on_these_entries(self):
        self.truss.kill()
        self.truss.start()
        assert_same_hashes(self.cluster)

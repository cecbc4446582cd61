"""Whichever member of a mixed cluster changes users and roles, all members report and enforce the same permissions."""
from e2e.cluster.workloads import assert_same_hashes, error_of
from harness import ETCD, truss, wait_for
from harness.plugin import Scenario

SETUP = """user add root:rootpw; user add alice:alicepw; user add carol --no-password; role add root; role add writers; role add readers
user grant-role root root; user grant-role alice writers; user grant-role alice readers; user grant-role carol readers
role grant-permission writers write w/ --prefix; role grant-permission readers read r/ --prefix; role grant-permission readers read r0 r9
role revoke-permission readers r0 r9; user revoke-role carol readers; user delete carol; auth enable"""


def users_and_roles(member):
    users = {name: member.call("auth/user/get", name=name) | {"header": None} for name in member.call("auth/user/list")["users"]}
    roles = {name: member.call("auth/role/get", role=name) | {"header": None} for name in member.call("auth/role/list")["roles"]}
    return list(users.items()), list(roles.items())


class TestUsersCreatedThrough(Scenario):
    variants = ["etcd", "truss"]

    def assert_same_users(self, log_in=True):
        for member in self.cluster if log_in else []:
            member.log_in("root", "rootpw")
        first, *others = map(users_and_roles, self.cluster)
        assert others == [first] * 2

    def assert_permissions(self):
        for member in self.cluster:
            readable, writable = f"r/{member.name}", f"w/{member.name}"
            member.log_in("root", "rootpw")
            member.put(readable, "x")
            member.log_in("alice", "alicepw")
            member.put(writable, "x")
            assert member.get(readable) == "x"
            assert "permission denied" in error_of(member.put, readable, "x")
            assert "permission denied" in error_of(member.get, writable)
            assert "permission denied" in error_of(member.put, writable, "y", prev_kv=True)
            assert "permission denied" in error_of(member.call, "auth/user/list")
            assert "invalid user ID or password" in error_of(member.log_in, "alice", "wrong")
            assert "user name is empty" in error_of(member.put, writable, "x")  # The failed login has cleared the token.

    def test_users_and_roles_are_created(self):
        self.cluster = self.lab.cluster(truss("3.4"), ETCD, truss("3.4"))
        self.admin = self.cluster[1 if self.variant == "etcd" else 0]
        for command in SETUP.replace("\n", ";").split(";"):
            self.admin.ctl(*command.split())

    def test_all_members_report_the_same_users(self):
        self.assert_same_users()

    def test_all_members_enforce_the_same_permissions(self):
        self.assert_permissions()

    def test_users_and_permissions_survive_a_restart_of_truss(self):
        for member in self.cluster[0], self.cluster[2]:
            member.stop()
            member.launch()
        self.cluster.start()
        self.assert_same_users()
        self.assert_permissions()

    def test_data_and_users_are_the_same_after_auth_is_disabled(self):
        self.admin.ctl("--user=root:rootpw", "auth", "disable")
        for member in self.cluster:  # A member demands a user until it has applied this change, which does not raise the revision.
            wait_for(member.revision, f"{member} to disable authentication")
        assert_same_hashes(self.cluster)
        self.assert_same_users(log_in=False)

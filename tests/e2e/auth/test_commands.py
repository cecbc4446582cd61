"""Every etcdctl command for users, roles and authentication, used correctly or not, has the same result with etcd and with Truss."""
from harness.plugin import EVERY_RELEASE
from harness.transcripts import comparison, ctl, grant, newer_only, request

ROOT, ALICE = "root:pw-root", "alice:new-alice"


def as_user(user, *commands, stdin=""):
    return [ctl(f"--user {user} {command}", stdin) for command in commands]


def each(command, *arguments):
    return [f"{command} {words}" for words in arguments]


USERS = [
    "user list", ctl("user add root --interactive=false", "pw-root\n"),
    each("user add", "alice:pw-alice", "bob --new-user-password=pw-bob", "carol --no-password", "carol --no-password", "alice:again",
         "", "a b", "''", ":pw", "empty:"),
    ctl("user add blank --interactive=false", "\n"),
    each("user add", "'with blank:pw'", "'line\nfeed:pw'", "üml:pw", "x" * 300 + ":pw", "long:" + "p" * 72),
    newer_only("user add longer:" + "p" * 73), "user add nobody:pw --no-password",
    "user list -w json", "user list", each("user get", "alice", "alice -w json", "nosuch", ""),
    ctl("user passwd alice --interactive=false", "new-alice\n"),
    [ctl(f"user passwd {user} --interactive=false", "x\n") for user in ("nosuch", "carol")], "user passwd",
    each("user delete", "bob", "bob", ""), "user bogus", "user",
]
ROLES = [
    "role list", each("role add", "reader", "writer -w json", "reader", "", "''", "'with blank'"),
    each("role grant-permission reader", "read a", "read b d", "--prefix read p/", "--from-key read z", "readwrite a", "write ''"),
    newer_only(each("role grant-permission reader", "write d b", "write c c")),
    each("role grant-permission", "reader bogus a", "nosuch read a", "reader read", "reader", "writer write a z", "writer READ a"),
    each("role get", "reader", "reader -w json", "nosuch", "root", ""),
    each("role revoke-permission", "reader a", "reader a", "reader b d", "reader b x", "reader --prefix p/", "reader --from-key z",
         "nosuch a", "reader"),
    "role grant-permission reader read b d", "role get reader", "role list -w json", "role bogus",
]
GRANTS = [
    each("user grant-role", "alice reader", "alice reader", "alice nosuch", "nosuch reader", "alice", "carol writer"),
    each("user get", "alice", "alice --detail", "carol -w json"),
    each("user revoke-role", "carol writer", "carol writer", "nosuch writer", "carol"),
    "user grant-role carol writer", each("role delete", "writer", "writer", ""), "user get carol",
]
AUTHENTICATION = [
    "auth status", "auth disable", "auth enable --user root:wrong", as_user(ALICE, "get b"),
    "auth enable", "user grant-role root root", "auth enable", "auth enable",
    as_user(ROOT, "auth enable", "auth status", "auth status -w json"), "auth bogus", "put b v", "get b", "user list",
    [as_user(user, "get b") for user in ("nosuch:pw", "alice:wrong", "alice:", "carol:x")],
    as_user(ALICE, "put b v", "get b", "get b c", "get b --from-key", "get a", "user get alice", "user get carol", "role get reader",
            "role get root", "user list", "role add x", "auth disable", "auth status"),
    grant("LEASE", f"100 --user {ALICE}"), as_user(ALICE, "member list", "defrag"),
    # etcd 3.4.23 allows these commands to everyone. Later releases restrict them.
    newer_only(as_user(ALICE, "compaction 1", "move-leader 1", "alarm disarm", "endpoint status", "endpoint hashkv"),
               "member list", "endpoint status"),
    as_user(ROOT, "put b v2 --prev-kv", "user delete root", "role delete root", "role get root", "user revoke-role root root", "role delete reader"),
    as_user(ALICE, "get b"), [as_user(user, "txn", stdin='mod("b") > "0"\n\nget b\n\nget b\n\n') for user in (ROOT, ALICE)],
    as_user(ROOT, "user delete alice"), as_user(ALICE, "get b"),
    as_user(ROOT, "auth disable"), "auth disable", "auth status", "get b", as_user(ROOT, "get b"), as_user("nosuch:pw", "get b"),
]
WEB = {"name": "web", "password": "pw-web"}
GATEWAY = [
    request("/v3/auth/user/add", WEB), request("/v3/auth/user/add", WEB), request("/v3/auth/user/get", {"name": "web"}),
    request("/v3/auth/user/list", {}), request("/v3/auth/role/get", {"role": "nosuch"}),
    newer_only(request("/v3/auth/role/grant", {"name": "nosuch"})),
    request("/v3/auth/authenticate", WEB), request("/v3/auth/enable"),
    [request("/v3/auth/authenticate", login) for login in ({"name": "web", "password": "wrong"}, {"name": "nosuch", "password": "wrong"}, {})],
    request("/v3/kv/range", {"key": b"b"}),
]


def use_etcdctl_of_the_release(session):
    session.ctl_release = session.release


test_same_as_etcd = comparison([USERS, ROLES, GRANTS, AUTHENTICATION, GATEWAY], EVERY_RELEASE, prepare=use_etcdctl_of_the_release)

"""Members of both kinds in one cluster answer and store alike. Started by agreement.sh.

A failed check is counted and the run goes on, so that one run shows each way in which they differ.
"""
import argparse
import collections
import shutil
import signal
import subprocess
import sys

from json_member import Member
from random_requests import KEYS, Requests

USERS = ["root", "ann", "bob"]
PASSWORD = {"root": "pw", "ann": "pw", "bob": "zero\0inside"}


class Trial:
    def __init__(self, options):
        self.options, self.random = options, Requests(options.seed)
        real = [options.etcd, "--logger", "zap", "--max-txn-ops", "10000"]
        kinds = {"real1": real, "real2": real, "ours": [options.bin + "/member", "--compat", options.level]}
        self.members = [Member(name, command + ["--snapshot-count", "200"], options.folder, *options.ports[2 * i:2 * i + 2])
                        for i, (name, command) in enumerate(kinds.items())]
        self.real, self.ours = self.members[0], self.members[2]
        self.tokens = {}  # by member and user
        self.checks, self.failed, self.refusals = set(), set(), collections.Counter()

    def check(self, what, holds, detail):
        self.checks.add(what)
        if not holds and what not in self.failed:
            self.failed.add(what)
            print(f"FAILED: {what}: {str(detail)[:1200]}", flush=True)

    def check_alike(self, what, values, about=""):
        self.check(what, all(v == values[0] for v in values), [about] + [str(v)[:300] for v in values])

    def tool(self, name, *arguments):
        return subprocess.run([f"{self.options.bin}/{name}", *arguments], check=True, stdout=subprocess.PIPE).stdout

    def ask(self, member, path, request, user="root"):
        return member.ask(path, request, self.tokens.get((member, user)))

    def must(self, path, request):
        answer = self.ask(self.real, path, request)
        assert "error" not in answer or "already exists" in answer["error"], (path, answer)
        return answer

    def answers(self, path, request, user="root", members=None):
        """Of all members, without what names the member."""
        out = [self.ask(member, path, request, user) for member in members or self.members]
        return [{**answer, "header": answer.get("header", {}).get("revision")} for answer in out]

    def catch_up(self):
        """Every member has applied all that was answered."""
        for member in self.members:
            member.ask("kv/range", {"key": b"k"})

    def log_in(self):
        self.catch_up()
        for member in self.members:
            for user in USERS:
                answer = member.ask("auth/authenticate", {"name": user, "password": PASSWORD[user]})
                self.check("a password set at etcd holds at every member", "token" in answer, (member.name, user, answer))
                self.tokens[member, user] = answer.get("token")
        self.catch_up()
        for giver in self.members:
            for member in self.members:
                answer = member.ask("kv/range", {"key": b"k"}, self.tokens[giver, "root"])
                self.check("a token holds at every member", "error" not in answer, (giver.name, member.name, answer))

    def found(self):
        for member in self.members:
            member.start(self.members)
        for key in KEYS:
            self.must("kv/put", {"key": key})
        for user in USERS:
            self.must("auth/user/add", {"name": user, "password": PASSWORD[user]})
            self.must("auth/role/add", {"name": user})
            self.must("auth/user/grant", {"user": user, "role": user})
        self.must("auth/role/grant", {"name": "ann", "perm": {"permType": 1, "key": b"j", "range_end": b"k"}})
        self.real.ask("auth/enable", {})
        self.log_in()

    def grant_and_revoke(self):
        for user in USERS[1:]:
            for _ in range(20):
                self.must("auth/role/grant", {"name": user, "perm": self.random.permission()})
                self.ask(self.real, "auth/role/revoke", {"role": user, **self.random.span()})
            self.check_alike("roles are equal", [a["perm"] for a in self.answers("auth/role/get", {"role": user})])

    def write(self):
        for _ in range(150):
            member = self.random.choice(self.members + [self.ours])
            path, request = self.random.write(daring=member is self.ours)
            answer = self.ask(member, path, request, self.random.choice(USERS + ["root"]))
            if path == "kv/txn" and "error" in answer:
                self.refusals[answer["error"].split(": ")[-1]] += 1

    def compact(self):
        """At a put: at a deletion 3.4.23 keeps other records than the releases after it."""
        self.random.revision = int(self.must("kv/put", {"key": b"mark"})["header"]["revision"])
        self.ask(self.real, "kv/compaction", {"revision": self.random.revision})
        self.must("kv/put", {"key": b"mark"})

    def compare_hashes(self, what, members=None):
        self.catch_up()
        self.check_alike(what, [m.hash_kv() for m in members or self.members])

    def play(self):
        self.grant_and_revoke()
        self.write()
        self.compare_hashes("hashes are equal after refused transactions")
        for _ in range(40):
            path, request = self.random.read()
            self.check_alike("reads are answered alike", self.answers(path, request), request)
        self.compact()
        member = self.random.choice(self.members)
        member.stop(signal.SIGKILL if member is self.ours else signal.SIGTERM)
        member.start(self.members)
        self.log_in()

    def restore_bumped(self):
        backup = self.options.folder + "/backup.db"
        self.tool("snapctl", "save", backup, "--endpoints", f"127.0.0.1:{self.real.port}", "--user", "root:pw", "--command-timeout", "60s")
        self.kill()
        for member in self.members:
            shutil.rmtree(member.dir)
            self.tool("snapctl", "restore", backup, *member.identity(self.members), "--bump-revision", "1000000000", "--mark-compacted")
            member.start(self.members)
        self.log_in()
        self.compact()
        self.compare_hashes("hashes are equal after a restore with a bumped revision")

    def ask_what_is_rare(self):
        self.check_alike("an empty token is refused alike", [m.ask("kv/txn", {}, "") for m in self.members])
        self.must("lease/grant", {"ID": 9, "TTL": 9 * 10**9})
        ours = self.ask(self.ours, "kv/txn", {})["header"]["member_id"]
        for member in self.members:  # the leader answers for leases
            member.ask_once("maintenance/transfer-leadership", {"targetID": ours}, self.tokens[member, "root"])
        left = [int(a["TTL"]) for a in self.answers("lease/timetolive", {"ID": 9})]
        self.check("the longest time to live is kept", min(left) > 8 * 10**9, left)

    def ask_what_would_end_members(self):
        self.must("kv/put", {"key": b"x"})
        half = {"success": [{"request_delete_range": {"key": b"x", "range_end": b"\0"}},
                            {"request_put": {"key": b"x", "ignore_value": True}}]}
        for path, request in [("kv/txn", half), ("auth/user/add", {"name": "u" * 32769, "password": "pw"}),
                              ("auth/role/add", {"name": "r" * 32769})]:
            self.check("what would end etcd is refused", "error" in self.ask(self.ours, path, request), path)
        deep = {"success": [{"request_put": {"key": b"deep"}}]}
        for _ in range(510):
            deep = {"success": [{"request_txn": deep}]}
        self.must("kv/txn", deep)
        self.compare_hashes("hashes are equal after what would end members")

    def split_through_etcd(self):
        """Up to 3.6 the member that is asked goes its own way here. Ours stays with the other one."""
        put = {"request_put": {"key": b"j"}}
        for user, refused in [("root", {"revision": 10**15}), ("root", {"revision": 1}), ("ann", {})]:
            answer = self.ask(self.real, "kv/txn", {"success": [{"request_range": {"key": b"a", **refused}}, put]}, user)
            assert "error" in answer, answer
            self.compare_hashes("ours does as the other bystander", self.members[1:])

    def compare_files(self):
        """At 3.4 each member salts passwords by itself."""
        bystanders = self.members[1:]
        for member in bystanders:  # returns when all compactions before it are done
            self.ask(member, "kv/compaction", {"revision": 1, "physical": True})
            self.ask(member, "maintenance/hash", {})  # commits
        served = self.ours.hash_kv()[0]
        self.kill()
        for bucket in ["key", "lease", "auth", "authRoles"] + ["authUsers"] * (self.options.level != "3.4"):
            dumps = [set(self.tool("boltctl", "dump", m.dir, bucket, "--raw").splitlines()) for m in bystanders]
            self.check(f"bucket {bucket} has equal bytes", dumps[0] and dumps[0] == dumps[1], dumps[0] ^ dumps[1])
        found = self.tool("snapctl", "hashkv", self.ours.dir, "-o", "json")
        self.check("snapctl finds the same hash", b"%d" % served in found, (served, found))
        self.tool("snapctl", "verify", self.ours.dir)

    def kill(self):
        for member in self.members:
            member.stop(signal.SIGKILL)

    def run(self):
        self.found()
        for number in range(self.options.rounds):
            if number == self.options.rounds // 2:
                self.restore_bumped()
            self.play()
        print("refused transactions:", dict(self.refusals))
        for reason in ["permission denied", "future revision", "compacted", "lease not found", "key not found"]:
            self.check("transactions were refused for each reason", any(reason in r for r in self.refusals), reason)
        self.ask_what_is_rare()
        self.ask_what_would_end_members()
        self.split_through_etcd()
        self.compare_files()


def main():
    parser = argparse.ArgumentParser()
    for name in ["bin", "etcd", "level", "folder"]:
        parser.add_argument("--" + name)
    for name in ["rounds", "seed"]:
        parser.add_argument("--" + name, type=int)
    parser.add_argument("--ports", type=int, nargs=6)
    trial = Trial(parser.parse_args())
    print(f"seed {trial.options.seed}, level {trial.options.level}")
    sys.setrecursionlimit(10000)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    try:
        trial.run()
    finally:
        trial.kill()
    print(f"{len(trial.checks - trial.failed)} passed, {len(trial.failed)} failed, 0 skipped")
    return bool(trial.failed)


sys.exit(main())

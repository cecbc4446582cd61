#!/usr/bin/env python3
"""scenarios.py ours|real [TEST...]: snapctl archive beside a running member, and what comes back."""
import glob
import json
import os
import shutil
import signal
import sys
import tempfile
import unittest

sys.dont_write_bytecode = True
import rig
import s3

PROGRAM = {"ours": rig.OURS, "real": rig.ETCD}[sys.argv.pop(1)]


class Scenarios(unittest.TestCase):
    def setUp(self):
        self.folder = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, self.folder)
        self.archive = rig.Archive(f"{self.folder}/archive", self.folder)
        self.member = self.new_member("default")
        rig.cluster_of([self.member])
        self.member.start().serving()

    def new_member(self, name):
        member = rig.Member(PROGRAM, self.folder, name)
        self.addCleanup(member.stop)
        return member

    def follow(self, *flags):
        archiver = self.archive.archiver([self.member], "--every", "30ms", "--command-timeout", "60s", "--dial-timeout", "60s", *flags).start()
        self.addCleanup(archiver.stop)
        try:
            self.archive.caught_up()
        except AssertionError:
            self.fail(archiver.said())
        return archiver

    def finish(self, archiver):
        status = self.archive.caught_up()
        self.assertEqual(archiver.stop(signal.SIGTERM), 0, archiver.said())
        return status

    def replace_member(self, source, *flags):
        """Its disk is lost, and it comes back under the same name and addresses."""
        self.member.stop()
        shutil.rmtree(self.member.data)
        self.archive.snapctl("restore", source, *self.member.restore_flags(), *flags)
        return self.member.start()

    def drill(self, *flags, code=0):
        return self.archive.lines("drill", self.archive.address, "--member", PROGRAM, *flags, code=code)[0]

    def reasons(self):
        return [span["reason"] for span in self.archive.status()["spans"]]

    def test_each_revision_comes_back(self):
        member = self.member
        member.call("lease/grant", ID=1, TTL=1000)
        member.transact({"old/1": "a", "old/2": "b"})
        first = member.put("held", "by 1", 1)
        archiver = self.follow("--hash-every", "30ms")
        for lease in (2, 3):
            member.call("lease/grant", ID=lease, TTL=1000 * lease)
        member.put(b"\x00\xff\n", "", 2)
        mixed = member.transact({"a": "1", "z": "2"}, "old/")
        member.call("lease/revoke", ID=1)
        member.put("old/1", "again")
        last = member.put("a", "2")
        states = {revision: member.keys(revision) for revision in range(first, last + 1)}
        member.compact(mixed)
        self.archive.caught_up()
        rig.soon(lambda: self.drill()["hashRevision"] == last, "the last revision is hashed")
        self.finish(archiver)
        for revision, keys in states.items():
            self.assertEqual(self.archive.keys("--rev", revision), keys)
        self.replace_member(self.archive.address, "--keep-revisions").serving()
        self.assertEqual({revision: member.keys(revision) for revision in states}, states)
        self.assertEqual((member.revision(), member.leases()), (last, {2: 2000, 3: 3000}))
        self.replace_member(self.archive.address, "--revision", mixed).serving()
        self.assertEqual((member.revision(), member.keys()), (2_000_000_000, states[mixed]))
        self.assertRaisesRegex(rig.Refused, "compacted", member.keys, mixed)
        member.call("lease/revoke", ID=1)
        self.assertNotIn(rig.coded("held"), member.keys())

    def test_single_keys_by_time(self):
        archive, address = self.archive, self.archive.address
        archiver = self.follow()
        self.member.put("größe", "tuesday")
        archive.caught_up()
        tuesday = archive.caught_up()["time"]
        self.member.transact({"other": "x"}, "größe")
        self.finish(archiver)
        self.assertRegex(archive.snapctl("history", address, "--only", "größe").stdout, r'Z rev 2 put größe "tuesday"\n.*Z rev 3 delete größe\n$')
        self.assertEqual([change["keyText"] for change in archive.lines("history", address, "--since", tuesday)], ["other", "größe"])
        self.assertIn("1 added, 1 removed", archive.snapctl("diff", address, address, "--at-a", tuesday, code=1).stdout)
        archive.snapctl("diff", address, self.member.address, "--touched")
        archive.snapctl("undelete", "--from", address, "--at", tuesday, "--only", "größe", "--to", self.member.address)
        self.assertEqual(self.member.keys()[rig.coded("größe")][0], rig.coded("tuesday"))
        self.assertIn("the first after it", archive.snapctl("extract", address, "--at", "2d ago", code=2).stderr)
        self.assertIn("want a time", archive.snapctl("restore", address, "--at", "", "--dry-run", code=2).stderr)
        self.assertIn("old", self.drill("--max-age", "1ms", "--metrics", f"{self.folder}/drill.prom", code=1)["error"])
        with open(f"{self.folder}/drill.prom", encoding="utf-8") as metrics:
            self.assertIn("\ntruss_archive_drill_success 0\n", metrics.read())

    def test_breaks_leave_no_gap_but_a_compaction_does(self):
        self.member.call("lease/grant", ID=1, TTL=1000)
        self.member.put("a", "1")
        self.follow().stop()
        self.member.call("lease/revoke", ID=1)
        self.member.put("a", "while the archiver was away")
        archiver = self.follow()
        self.member.stop()
        self.member.start().serving().put("a", "after the member was")
        self.finish(archiver)
        self.assertEqual([change["revision"] for change in self.archive.lines("history", self.archive.address)], [2, 3, 4])
        self.assertEqual(len(self.reasons()), 1)
        self.member.compact(self.member.transact({"b": "1"}, "a"))  # old etcd no longer tells a watcher of this deletion
        self.finish(self.follow())
        self.assertIn("compacted revision 4", self.reasons()[1])
        self.assertEqual(self.archive.keys(), self.member.keys())
        self.drill()
        self.assertEqual(self.replace_member(self.archive.address, "--timeline", 1).serving().leases(), {})

    def test_restored_cluster_is_another_timeline(self):
        member, snapshot = self.member, f"{self.folder}/old.db"
        member.put("a", "1")
        self.archive.snapctl("save", snapshot, "--endpoints", member.address)
        archiver = self.follow()
        member.put("a", "first life")
        member.put("b", "alike")
        self.finish(archiver)
        before = member.call("maintenance/status")
        # The same cluster id and last revision; term and index are no lower.
        self.replace_member(snapshot).serving().put("a", "second life")
        member.put("b", "alike")
        while int(member.call("maintenance/status")["raftIndex"]) < int(before["raftIndex"]):
            member.call("auth/user/list")
        archiver = self.follow()
        self.assertIn("revision 3 is not the one archived", self.reasons()[1])
        self.assertIn("--timeline", self.archive.snapctl("extract", self.archive.address, "--rev", 4, code=2).stderr)
        self.replace_member(self.archive.address, "--timeline", 1).serving().put("c", "third life")
        self.finish(archiver)
        self.assertIn("another id", self.reasons()[2])
        keys = member.keys()
        self.assertEqual(keys[rig.coded("a")][0], rig.coded("first life"))
        self.assertEqual(self.archive.keys(), keys)
        self.drill()
        self.replace_member(self.archive.address).serving()
        self.assertEqual((member.revision(), member.keys()), (4_000_000_000, keys))

    def test_users_come_back_and_secrets_are_encrypted(self):
        member, archive, key = self.member, self.archive, f"{self.folder}/key"

        def log_in(name):
            member.token = None
            member.token = rig.soon(lambda: member.call("auth/authenticate", name=name, password="pw"), "a login")["token"]
        member.call("auth/user/add", name="root", password="pw")
        member.call("auth/user/grant", user="root", role="root")
        member.call("auth/enable")
        log_in("root")
        archive.snapctl("keygen", key)
        self.assertIn("--user", archive.snapctl("archive", "--to", archive.address, "--endpoints", member.address, code=2).stderr)
        flags = ("--user", "root:pw", "--encrypt-to", f"{key}.pub")
        self.follow(*flags).stop()
        member.put("secret", "swordfish")
        archiver = self.follow(*flags)
        member.call("auth/user/add", name="late", password="pw")
        rig.soon(lambda: archive.status()["spans"][0]["bases"] == 2, "a new user brings a base")
        self.finish(archiver)
        for path in glob.glob(f"{archive.address}/*/*"):
            with open(path, "rb") as stored:
                self.assertNotIn(b"swordfish", stored.read())
        archive.snapctl("verify", archive.address)
        self.assertIn("--decrypt-with", archive.snapctl("extract", archive.address, code=5).stderr)
        self.assertIn("--encrypt-to", archive.snapctl("archive", "--to", archive.address, "--endpoints", member.address, code=5).stderr)
        self.drill("--decrypt-with", key)
        self.replace_member(archive.address, "--decrypt-with", key)
        log_in("late")
        self.assertRaisesRegex(rig.Refused, "permission denied", member.keys)
        log_in("root")
        self.assertEqual(member.keys()[rig.coded("secret")][0], rig.coded("swordfish"))

    def test_unreliable_bucket(self):
        bucket = s3.Mock()
        front = s3.Front(bucket, period=11, slowest=0.05)
        self.addCleanup(front.server_close)
        self.addCleanup(front.shutdown)
        self.archive = archive = rig.Archive(f"s3://{s3.BUCKET}/a b/ü+", self.folder, front.env)
        for i in range(6):
            self.member.put(f"big/{i}", os.urandom(1 << 20))
        archiver = self.follow()
        bucket.stop()
        self.member.transact({"a": "while the store was away"}, "big/0")
        rig.soon(lambda: "trying again" in archiver.said(), "the archiver misses the store")
        bucket.start()
        rig.soon(lambda: self.member.put("b", "1") and len(bucket.objects) > bucket.page, "a second page")
        self.assertEqual(len(self.finish(archiver)["spans"]), 1)
        self.assertTrue(bucket.joined and front.later_pages)
        archive.snapctl("diff", archive.address, self.member.address, "--touched", "--command-timeout", "60s")
        self.assertIn("NoSuchBucket", archive.snapctl("archive", "--to", "s3://other", "--endpoints", self.member.address, code=2).stderr)
        archive.env["AWS_SECRET_ACCESS_KEY"] = "wrong"
        self.assertIn("SignatureDoesNotMatch", archive.snapctl("status", archive.address, code=3).stderr)

    def test_two_archivers_and_three_members(self):
        archivers = [self.follow(), self.follow()]
        rig.soon(lambda: self.member.put("a", "1") and "another archiver" in archivers[0].said(), "they meet")
        self.archive.caught_up()
        for archiver in archivers:
            archiver.stop()
        self.archive.snapctl("verify", self.archive.address)
        members = [self.new_member(name) for name in ("n1", "n2", "n3")]
        self.archive.snapctl("restore", "--from", self.archive.address, "--all-members", "--initial-cluster", rig.cluster_of(members), "--data-dir", self.folder)
        for member in members:
            member.start()
        for member in members:
            self.assertEqual(rig.soon(member.keys, "it serves"), self.member.keys())

    def test_old_objects_go(self):
        self.member.put("a", "1")
        archiver = self.follow("--base-every", "200ms", "--keep", "400ms")
        self.member.put("b", "1")
        rig.soon(lambda: not os.path.exists(f"{self.archive.address}/timeline-000001/0000000002.seg"), "the first segments go")
        self.finish(archiver)
        self.archive.snapctl("verify", self.archive.address)
        self.assertEqual(self.archive.keys(), self.member.keys())

    def test_emptied_archive_gets_a_base(self):
        self.member.put("a", "1")
        archiver = self.follow()
        os.rename(self.archive.address, f"{self.folder}/taken away")
        self.finish(archiver)
        self.assertIn("is missing", self.reasons()[0])
        self.assertEqual(self.archive.keys(), self.member.keys())

    def test_format_1_is_read(self):
        recorded = f"{os.path.dirname(__file__)}/format-1"
        self.archive, key = rig.Archive(recorded, self.folder), ("--decrypt-with", f"{recorded}/test.key")
        with open(f"{recorded}/expected.json", encoding="utf-8") as file:
            expected = json.load(file)
        for state in expected["states"]:
            self.assertEqual(self.archive.keys(*state["flags"], *key), {name: tuple(kv) for name, kv in state["keys"].items()})
        self.archive.snapctl("verify", recorded)
        self.assertEqual(self.drill(*key)["hash"], expected["hash"])
        self.replace_member(recorded, *key).serving()
        self.assertEqual({str(lease): ttl for lease, ttl in self.member.leases().items()}, expected["leases"])
        self.assertEqual(self.member.call("auth/user/list")["users"], expected["users"])

    def test_save_leaves_free_pages_out(self):
        member, dense, whole = self.member, f"{self.folder}/dense.db", f"{self.folder}/whole.db"
        for i in range(6):
            member.put(f"big/{i}", "x" * 500_000)
        self.archive.snapctl("save", whole, "--endpoints", member.address)  # has them committed
        member.transact({"a": "1"}, "big/")
        member.compact(member.put("b", "1"))
        rig.soon(lambda: member.put("b", "2") and self.archive.lines("save", dense, "--endpoints", member.address)[0]["droppedBytes"], "pages are free")
        self.archive.snapctl("save", whole, "--endpoints", member.address, "--keep-free-pages")
        self.assertLess(os.path.getsize(dense) * 20, os.path.getsize(whole))
        self.assertEqual(self.archive.lines("history", dense), self.archive.lines("history", whole))
        self.archive.snapctl("verify", dense)
        keys = member.keys()
        self.assertEqual(self.replace_member(dense).serving().keys(), keys)


if __name__ == "__main__":
    if PROGRAM == rig.ETCD and not os.access(PROGRAM, os.X_OK):
        print(f"SKIPPED: real etcd is not unpacked ({PROGRAM})")
    else:
        unittest.main()

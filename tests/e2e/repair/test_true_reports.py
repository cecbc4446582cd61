"""The reports of salvage, fsck and `log --from-rev` agree with what a client saw during a seeded, Kubernetes-like history."""
import contextlib
import os
import random
import shutil

import pytest

from e2e.repair.directories import PAGE, QUICK, DataDir, first_index
from e2e.repair.test_salvage import ONLY_IN_THE_WAL
from harness import BIN, ETCD, boltctl, run, snapctl, truss, walctl
from harness.clients import GatewayError, unb64
from harness.faults import flip_bit, overwrite

TRUSS = truss("3.4")


def named_in(report):
    return {unb64(row["key"]) for row in report["affectedKeys"]}


class Client:
    """Writes random requests. Every new value has its own size, by which `walctl log` identifies the request."""

    def __init__(self, member, rng):
        self.member, self.rng, self.size, self.lease = member, rng, 200, 0
        self.revisions, self.created = {}, {}  # The last known revision of each key, and the value of each revision.
        self.keys, self.kept = {}, set()  # The key of each revision in `created`, and the keys of puts with `ignore_value`.

    def attempt(self, path, **request):
        with contextlib.suppress(GatewayError):
            return self.member.call(path, **request)
        return {}

    def write(self, key, conditional, **fields):
        self.size += 1
        put = {"key": key, "value": (b"<%d>" % self.size).ljust(self.size, b"x"), **fields}
        expected = self.rng.choice([self.revisions.get(key, 0)] * 3 + [0, 2])
        txn = {"compare": [{"key": key, "target": "MOD", "mod_revision": expected}], "success": [{"request_put": put}],
               "failure": [{"request_range": {"key": key}}]}
        response = self.attempt("kv/txn", **txn) if conditional else self.attempt("kv/put", **put)
        if response.get("succeeded") if conditional else response:
            self.revisions[key] = int(response["header"]["revision"])
            self.created[self.revisions[key]], self.keys[self.revisions[key]] = put["value"], key
        if conditional and self.rng.random() < 0.2:
            self.attempt("kv/txn", **txn)  # A retry, which fails.

    def run(self, steps):
        for _ in range(steps):
            key, kind = b"/k/%02d" % self.rng.randrange(60), self.rng.randrange(20)
            if kind < 13:
                self.write(key, kind > 1, lease=str(self.rng.choice([0, 0, 0, self.lease, self.lease, 999])))
            elif kind < 15:
                self.attempt("kv/deleterange", key=key, range_end=self.rng.choice([b"", key[:-1] + b"7"]))
                self.revisions.pop(key, None)
            elif kind < 16:
                self.attempt("kv/put", key=key, ignore_value=True)
                self.kept.add(key)
            elif kind < 18:
                self.attempt("lease/revoke", ID=str(self.rng.randint(1, self.lease + 1)))
                self.lease += 1
                self.attempt("lease/grant", ID=str(self.lease), TTL="3600")
            elif kind < 19:
                inner = {"compare": [{"key": key, "target": "VERSION", "version": 0}], "success": [{"request_put": {"key": key, "value": b"same"}}]}
                self.attempt("kv/txn", success=[{"request_txn": inner}, {"request_put": {"key": b"/pair", "value": b"same"}}])
            else:
                alarm = {"memberID": "1", "alarm": self.rng.choice(["NOSPACE", "CORRUPT"])}
                self.member.call("maintenance/alarm", action="ACTIVATE", **alarm)
                self.write(key, False)
                self.attempt("kv/deleterange", key=key)
                self.member.call("maintenance/alarm", action="DEACTIVATE", **alarm)


class History:
    """A killed member whose last writes are only in its WAL. `start` says how the WAL begins."""

    def __init__(self, lab, kind, start, seed):
        self.lab, self.rng = lab, random.Random(seed)
        member = lab.member(kind, *QUICK, "--snapshot-count=50", "--bcrypt-cost=4")
        client = Client(member, self.rng)
        client.run(40)
        if start == "restored":
            member.stop()
            source, member.data = member.db, lab.unique_path("restored")
            snapctl("restore", "--keep-revisions", source, "--skip-hash-check", *member.identity_flags)
            member.start()
        # Successful creations do not prove that the WAL covers their revisions, but a few updates do.
        for key in b"/node/1", b"/node/2", b"/node/3":
            member.call("kv/txn", compare=[{"key": key, "target": "MOD", "mod_revision": member.put(key, "new")}],
                        success=[{"request_put": {"key": key, "value": b"ready"}}])
        client.run(80)
        self.compacted = member.revision() - 5
        member.call("kv/compaction", revision=self.compacted, physical=True)
        client.run(60)
        self.stored = member.revision()
        member.restart(ONLY_IN_THE_WAL, "--snapshot-count=10000")
        client.run(10)
        self.items, self.created, self.dir = member.items(), client.created, DataDir(member.data)
        # A put with `ignore_value` may have repeated a value from before an incomplete WAL, so its key cannot be compared.
        self.comparable = [revision for revision, key in client.keys.items() if start == "complete" or key not in client.kept]
        member.kill()
        os.truncate(self.dir.wal, 256 << 10)
        if start == "purged":
            self.dir = DataDir(lab.unique_path("purged"))
            self.dir.path.mkdir()
            run(BIN / "rewrite_log", member.data, self.dir.path, 8192)
            shutil.copy(member.db, self.dir.db)
            for segment in self.dir.segments:
                if first_index(segment) < 30:
                    segment.unlink()

    def copy(self):
        return self.dir.copy(self.lab.unique_path("copy"))

    def salvage(self, source):
        """Checks that the report covers every wrong key. Returns the report and those keys."""
        result = self.lab.unique_path("salvaged")
        done = boltctl("salvage", source, "--to", result, "-o", "json", code=None)
        report = done.json
        assert done.code == (0 if report["whole"] else 1)
        found = {unb64(row["key"]): unb64(row.get("value", "")) for row in snapctl("get", result, "-o", "json").json_lines}
        wrong = {key for key in found | self.items if found.get(key) != self.items.get(key)}
        assert report["affectedKeysUnknown"] or wrong <= named_in(report), report
        assert report["affectedKeysUnknown"] == bool(report["affectedKeysReason"])
        return report, wrong

    def damaged(self, leaves, wal_too):
        copy, rng = self.copy(), self.rng
        for page in rng.sample(leaves, rng.choice([1, 1, 2])):
            kind = rng.randrange(5)
            if kind < 2:
                copy.zero_page(page)
            elif kind < 3:
                overwrite(copy.db, page * PAGE + 512 * rng.randrange(4), bytes(512))
            else:
                flip_bit(copy.db, page * PAGE + rng.randrange(rng.choice([200, 2000])), 1 << rng.randrange(8))
        if wal_too:
            segment = rng.choice(copy.segments)
            overwrite(segment, rng.randrange(len(segment.read_bytes().rstrip(b"\0"))), rng.randbytes(16))
        return copy


def check_revisions(history, revisions, complete):
    for revision in revisions:
        done = walctl("log", "--from-rev", revision, history.dir.path, code=None)
        if done.code != 0:
            assert not complete and not history.compacted < revision <= history.stored, done.err
            continue
        size = f" {len(history.created[revision])} B"
        first = next(line for line in walctl("log", history.dir.path).lines if size in line)
        assert done.lines[0].split()[:2] == first.split()[:2]


CASES = [pytest.param([TRUSS, ETCD][seed % 2], ["complete", "purged", "restored"][seed % 3], seed, marks=[pytest.mark.long] * (seed >= 6))
         for seed in range(60)]


@pytest.mark.parametrize("kind, start, seed", CASES)
def test_reports_agree_with_the_history(lab, kind, start, seed):
    history = History(lab, kind, start, seed)
    assert history.dir.verdict() == "CLEAN"
    report, wrong = history.salvage(history.dir.path)
    assert report["whole"] and not wrong and not report["affectedKeys"], report
    assert not report["affectedKeysUnknown"] or (kind == ETCD and start != "complete")
    check_revisions(history, history.rng.sample(sorted(history.created), 8), start == "complete")

    if kind == ETCD:
        copy = history.copy()
        value = history.created[max(revision for revision in history.comparable if revision <= history.stored)]
        copy.db.write_bytes(copy.db.read_bytes().replace(value, value[:-1] + b"y"))
        assert "differs from its put in the WAL" in walctl("fsck", copy.path, code=10 if start == "complete" else 13).out
        report, wrong = history.salvage(copy.path)
        assert not report["whole"] and wrong <= named_in(report)
        if start == "complete":
            walctl("repair", copy.path)
            assert not wrong and lab.member(TRUSS, *QUICK, data=copy.path).items() == history.items

    if kind == TRUSS and start != "complete":
        # No replay can restore a compacted record, but the WAL shows which keys it may have held.
        intact = history.dir.db.read_bytes()
        for value in [value for revision, value in history.created.items() if revision <= history.compacted and value in intact][-4:]:
            copy = history.copy()
            copy.db.write_bytes(intact.replace(value, value[:-1] + b"y"))
            report, wrong = history.salvage(copy.path)
            assert not report["affectedKeysUnknown"], report
            print(f"one record: {len(wrong)} wrong, {len(report['affectedKeys'])} named")

    leaves = history.dir.leaves()
    for wal_too in [False] * 6 + [True] * 2:
        report, wrong = history.salvage(history.damaged(leaves, wal_too).path)
        assert not wrong or wal_too or start != "complete" or kind == ETCD, report
        print(f"salvage: {len(wrong)} wrong, {len(report['affectedKeys'])} named, unknown: {report['affectedKeysReason'] or 'no'}")


def restored_member(lab, kind):
    """Returns a member whose WAL lacks the put of the key `old`."""
    member = lab.member(kind, *QUICK, "--bcrypt-cost=4")
    member.put("old", "first")
    member.stop()
    source, member.data = member.db, lab.dir / "restored"
    snapctl("restore", "--keep-revisions", source, "--skip-hash-check", *member.identity_flags)
    return member.start()


@pytest.mark.parametrize("compacted", [True, False])
def test_a_lost_key_is_named_or_replayed_with_the_permissions_of_its_time(lab, compacted):
    member = restored_member(lab, TRUSS)
    member.enable_auth()
    for number in range(12):
        member.put(f"key{number}", f"<value {number}>")
        assert member.http("/v3/kv/deleterange", {"key": b"old"}).status != 200
    if compacted:
        member.call("kv/compaction", revision=member.put("padding", "x" * PAGE), physical=True)
    member.put("padding", "y" * PAGE)
    member.stop()
    member.db.write_bytes(member.db.read_bytes().replace(b"<value 8>", b"<VALUE 8>"))
    report = boltctl("salvage", member.data, "--to", lab.dir / "salvaged", "-o", "json", code=1).json
    named, kept = named_in(report), snapctl("get", lab.dir / "salvaged", "--keys-only").out.split()
    assert not report["affectedKeysUnknown"] and named <= {"key7", "key8", "old"}
    assert "old" in kept and ("key8" in named, "key8" in kept) == (compacted, not compacted)


def test_a_failed_write_of_an_older_key_is_no_alarm(lab):
    member = restored_member(lab, ETCD)
    member.call("kv/txn", compare=[{"key": b"old", "target": "MOD", "mod_revision": 0}],
                success=[{"request_put": {"key": b"old", "value": b"other"}}])
    member.put("new", "value")
    member.stop()
    report = walctl("fsck", member.data).out
    assert "1 of its values could not be compared" in report and "at or before revision 2 may" in report and "user or role" in report
    assert "does not go back" in walctl("log", "--from-rev", 2, member.data, code=2).err


def test_a_wrong_snapshot_hash_stays_visible(lab):
    member, backup = lab.member(ETCD, *QUICK), lab.dir / "backup"
    member.put("account", "amount=1000")
    member.ctl("snapshot", "save", backup)
    assert boltctl("salvage", backup, "--to", lab.dir / "intact", "-o", "json").json["hash"] == "valid"
    backup.write_bytes(backup.read_bytes().replace(b"amount=1", b"amount=9"))
    report = boltctl("salvage", backup, "--to", lab.dir / "changed", "-o", "json", code=1).json
    assert (report["hash"], report["whole"], report["affectedKeysUnknown"]) == ("wrong", False, True)
    os.truncate(backup, backup.stat().st_size - 1)
    assert "unknown, because" in boltctl("salvage", backup, "--to", lab.dir / "truncated", code=1).out
    assert "truncated" in boltctl("compact", backup, "--to", lab.dir / "compacted", code=4).err


def test_wrong_metadata_of_a_record_is_found_and_rebuilt(lab):
    member = lab.member(ETCD, *QUICK)
    member.call("lease/grant", ID="7", TTL="3600")
    member.put("key", "a")
    member.put("key", "b", lease=7)
    member.stop()
    os.truncate(member.wal_files[-1], 256 << 10)
    intact, expected = member.db.read_bytes(), snapctl("get", member.data, "-o", "json").out
    record = b"key\x10%c\x18%c\x20%c\x2a\x01b\x30%c"  # create_revision, mod_revision, version and lease
    for fields in (3, 3, 2, 7), (2, 2, 2, 7), (2, 3, 6, 7), (2, 3, 2, 5):
        member.db.write_bytes(intact.replace(record % (2, 3, 2, 7), record % fields))
        assert '"key" at revision 3' in walctl("fsck", member.data, code=10).out
        boltctl("salvage", member.data, "--to", lab.dir / "salvaged", "--force", code=1)
        assert snapctl("get", lab.dir / "salvaged", "-o", "json").out == expected


def test_a_second_salvage_does_not_call_a_loss_intact(lab):
    member = lab.member(TRUSS, *QUICK)
    for number in range(9):
        member.put("key", f"<value {number}>" + "x" * 300)
    member.stop()
    (lab.dir / "copy").write_bytes(member.db.read_bytes().replace(b"<value 4>", b"<VALUE 4>"))
    boltctl("salvage", lab.dir / "copy", "--to", lab.dir / "first", code=1)
    assert boltctl("salvage", lab.dir / "first", "--to", lab.dir / "second", "-o", "json", code=1).json["affectedKeysUnknown"]


def test_verify_tells_a_lossy_salvage_from_a_damaged_file(lab):
    member, salvaged = lab.member(TRUSS, *QUICK), lab.dir / "salvaged"
    for number in range(9):
        member.put("key", f"<value {number}>" + "x" * 300)
    member.stop()
    (lab.dir / "copy").write_bytes(member.db.read_bytes().replace(b"<value 4>", b"<VALUE 4>"))
    assert "keep this report" in boltctl("salvage", lab.dir / "copy", "--to", salvaged, code=1).err
    snapctl("restore", salvaged, "--data-dir", lab.dir / "restored")
    report = snapctl("verify", salvaged, code=1).out
    assert " inconsistent\n" in report and "history has gaps" in report and "next: boltctl salvage" not in report
    flip_bit(salvaged, salvaged.stat().st_size - 1, 1)
    report = snapctl("verify", salvaged, code=1).out
    assert " damaged\n" in report and "history has gaps" not in report


def test_fsck_says_that_a_repair_rebuilds_the_database(lab):
    member = lab.member(TRUSS, *QUICK)
    member.put("key", "value")
    expected = member.items()
    member.stop()
    overwrite(member.db, 0, bytes(2 * PAGE))
    assert "rebuilds the database from the WAL" in walctl("fsck", member.data, code=10).out
    walctl("repair", member.data)
    assert not member.db.exists() and member.start().items() == expected


def test_a_salvage_says_that_it_has_not_found_the_wal(lab):
    member = lab.member(ETCD, *QUICK, f"--wal-dir={lab.dir / 'wal'}")
    member.put("key", "value")
    member.stop()
    assert "--wal-dir" in boltctl("salvage", member.data, "--to", lab.dir / "salvaged", "-o", "json", code=1).json["affectedKeysReason"]


@pytest.mark.parametrize("kind", [TRUSS, ETCD])
def test_without_meta_pages_the_newest_state_is_salvaged(lab, kind):
    member = lab.member(kind, *QUICK, env={"ETCD_VERIFY": None})
    for number in range(1, 30):
        member.put(f"key{number % 3}", "x" * 900)
        member.call("lease/grant", ID=str(number), TTL="3600")
    for number in range(1, 5):  # Each state is smaller than the one before it.
        member.call("maintenance/hash")  # This commits the database.
        for lease in number, number + 10:
            member.call("lease/revoke", ID=str(lease))
        member.put("key0", "y")  # etcd 3.4 records its position only when a key changes.
        if number == 3:
            member.call("kv/compaction", revision=member.revision(), physical=True)
        member.call("maintenance/hash")
        member.pause()
        copy = shutil.copy(member.db, lab.dir / "copy")
        member.resume()
        expected = [boltctl("dump", copy, bucket).out for bucket in ("key", "lease")]
        overwrite(copy, 0, bytes(2 * PAGE))
        report = boltctl("salvage", copy, "--to", lab.dir / "salvaged", "--force", code=1).out
        assert [boltctl("dump", lab.dir / "salvaged", bucket).out for bucket in ("key", "lease")] == expected
        assert "authentication" in report

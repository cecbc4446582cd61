"""On a killed and damaged sole voter, snapctl reads what the restarted member serves, and walctl repairs what it repairs.

TRUSS_SEEDS=FIRST:END[:STEP] selects the seeds of the long test. Seeds that are equal modulo 8 share one original member.
"""
import functools
import itertools
import os
import random
import re
import shutil

import pytest

from e2e.repair.damaged import Image, Original, damage_file
from e2e.repair.directories import QUICK, TORN_RECORD, DataDir, first_index
from harness import BIN, ETCD, TRUSS, run, snapctl, walctl
from harness.faults import overwrite

SHAPES = list(itertools.product([TRUSS, ETCD], ["whole", "purged"], ["wal", "separate"]))
REPORTS_DAMAGE = re.compile("acknowledged writes may be missing|is corrupt")


class SoleVoter(Original):
    """A member with its files and its revision after each of three kills."""

    def __init__(self, lab, kind, history, wal):
        self.name, self.purged_through, self._endings = f"{kind}, {history} {wal}", 0, []
        self.writer = kind
        self.cluster = lab.cluster(kind, flags=["--snapshot-count=25", *QUICK], env={"ETCD_VERIFY": None})
        self.member = member = self.cluster[0]
        list(self._write(random.Random(0), lease=1))
        member.stop()
        if history == "purged":
            self._purge(lab)
        wal_dir = (member.data / "member/wal").rename(member.data / "member" / wal)
        self.flags = [f"--wal-dir={wal_dir}"] if wal == "separate" else []
        member.flags += self.flags
        for turn, writes in enumerate([8, 31, 14], start=1):
            member.start(*["--backend-batch-interval=1h"] * kind.is_truss)
            list(itertools.islice(self._write(random.Random(turn), lease=turn + 1), writes))
            revision = member.revision()
            member.kill()
            self._endings.append(([Image(member, wal)], revision))
        member.kind = TRUSS

    def _purge(self, lab):
        """Splits the WAL into small segments, and removes those before the snapshot."""
        data, split = self.member.data, lab.unique_path("split")
        split.mkdir()
        run(BIN / "rewrite_log", data, split, 2048)
        shutil.rmtree(data / "member/wal")
        shutil.move(split / "member/wal", data / "member/wal")
        snapshot = max(map(first_index, data.glob("member/snap/*.snap")))
        for segment, following in itertools.pairwise(self.member.wal_files):
            if first_index(following) <= snapshot:
                segment.unlink()
        self.purged_through = first_index(self.member.wal_files[0]) - 1
        assert self.purged_through > 0

    def prepare(self, seed):
        """Puts the files of the seed in place, sets `acknowledged` to their revision, and returns whether they are damaged."""
        if seed % 7 > 2:
            what, self.acknowledged = self.damage(seed)
            print(what)
            return True
        rng, data = random.Random(seed), DataDir(self.member.data)
        self.member.kill()
        [image], self.acknowledged = rng.choice(self._endings)
        image.put_back()
        if seed % 7 == 0:
            return False
        # A power failure can tear the last transaction and the last write. Older files can be damaged too.
        used = walctl("info", data.path, *self.flags, "-o", "json").json["segments"][-1]["usedBytes"]
        segments = sorted(data.path.rglob("*.wal"))
        if rng.random() < 0.7:
            data.zero_page(data.info()["root"])
        if rng.random() < 0.6:
            overwrite(segments[-1], used, TORN_RECORD)
        for path in rng.sample(segments + data.snaps, rng.randrange(3)):
            print(damage_file(rng, path))
        return True


@pytest.fixture(scope="module")
def voters(module_lab):
    return functools.cache(lambda shape: SoleVoter(module_lab, *SHAPES[shape]))


# The part of each reader's output that depends only on the keys.
READERS = {
    "get": lambda result: result.out,
    "history": lambda result: result.out,
    "hashkv": lambda result: result.out,
    "status": lambda result: result.out and (result.json["revision"], result.json["liveKeys"]),
}


def read(command, source, *flags):
    return snapctl(command, source, *flags, "-o", "json", code=None)


def restart(member, snapshot):
    """Starts the member, and saves what it serves. Returns False if it refuses to start."""
    if serves := member.launch().try_serving():
        member.http("/v3/kv/compaction", {"revision": 1, "physical": True})  # The rejection waits for a resumed compaction.
        snapctl("save", snapshot, "--endpoints", member.endpoint)
    member.kill()
    return serves


def check_readers(lab, voter, served, damaged):
    """Returns how many commands have agreed with the member without a warning."""
    data, flags, outcomes = voter.member.data, voter.flags, []
    for command, part in READERS.items():
        result = read(command, data, *flags)
        outcomes.append((result, lambda c=command, p=part, r=result: p(r) == p(read(c, served))))
    diff = snapctl("diff", data, served, "--touched", *flags, code=None)
    outcomes.append((diff, lambda: diff.code == 0))
    writers = [["cut", data, *flags, lab.dir / "cut.db"]] + [["restore", data, "--data-dir", lab.dir / "restored"]] * (not flags)
    for words in writers:
        outcomes.append((snapctl(*words, code=None), lambda made=words[-1]: snapctl("diff", made, served, "--touched", code=None).code == 0))
    silent = [(result, agrees) for result, agrees in outcomes if not (result.code in (3, 4, 5) or REPORTS_DAMAGE.search(result.err))]
    assert damaged or len(silent) == len(outcomes), [result.err for result, _ in outcomes]
    assert [result.output for result, agrees in silent if not agrees()] == []
    return len(silent)


def may_be_torn_write_of_etcd(voter, report):
    """Whether only the last write of etcd 3.4 is lost, and the hard state in that write is the only sign of its commit.

    A power failure during that write leaves the same files, so the member must start.
    """
    last_write = [[report["lastIndex"] + 1, report["committed"]]]
    has_database = report["consistentIndex"] > 0
    return voter.writer == ETCD and has_database and report["committedBy"] == "hard state" and report["lostRanges"] == last_write


def check_seed(lab, voters, seed):
    voter, served = voters(seed % len(SHAPES)), lab.dir / "served.db"
    member = voter.member
    damaged = voter.prepare(seed)
    fsck = walctl("fsck", member.data, *voter.flags, "-o", "json", code=None)
    report = fsck.json if fsck.out else {}
    print(fsck.output)
    assert all(first > voter.purged_through for first, _ in report.get("lostRanges", []))
    if not restart(member, served):
        assert damaged and fsck.code != 0
        print("outcome: the member refuses")
        return
    voter.prepare(seed)
    print("readers:", "agree" if check_readers(lab, voter, served, damaged) else "report damage")
    repair = walctl("repair", member.data, *voter.flags, code=None)
    if re.search("does not notice|stay wrong|stay missing", report["member"]["detail"]):
        print("outcome: the member serves corrupt data")
        return
    outcome = "repaired" if fsck.code else "needs no repair"
    if repair.code == 5 and may_be_torn_write_of_etcd(voter, report):
        outcome = "the member discards etcd's last write, which walctl does only with --discard-lost"
        repair = walctl("repair", "--discard-lost", member.data, *voter.flags, code=None)
    assert repair.code == 0, repair.output
    if fsck.code != 0:
        walctl("fsck", member.data, *voter.flags)
        assert restart(member, lab.dir / "repaired.db")
        snapctl("diff", served, lab.dir / "repaired.db", "--touched")
    print("outcome:", outcome)


@pytest.mark.parametrize("seed", [seed for seed in range(40) if seed % 8 in (0, 3, 6)])
def test_sample(lab, voters, seed):
    check_seed(lab, voters, seed)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(*map(int, os.environ.get("TRUSS_SEEDS", "0:1000").split(":"))))
def test_campaign(lab, voters, seed):
    check_seed(lab, voters, seed)

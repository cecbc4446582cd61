"""Seeded damage to the data directories of small clusters. A seed fixes the requests and the damage, but not the servers' timing."""
import dataclasses
import itertools
import os
import random
import shutil

from e2e.repair.directories import PAGE, QUICK
from harness import ETCD, TRUSS, snapctl, wait_for
from harness.clients import unb64
from harness.faults import flip_bit, overwrite

SECTOR = 512
WAL_BYTES = 256 << 10  # The rest of a segment is zeros, and reading them would take most of the tools' time.
# A restored cluster has keys that are not in its WAL, like every cluster that has purged a segment.
SHAPES = list(itertools.product([TRUSS, ETCD], [1, 3], ["bootstrapped", "restored"]))


@dataclasses.dataclass
class State:
    """A member's keys at a raft index."""
    index: int
    values: dict
    revisions: dict

    @classmethod
    def of(cls, member):
        found = {unb64(kv["key"]): kv for kv in member.call("kv/range", key=b"\0", range_end=b"\0").get("kvs", [])}
        return cls(int(member.call("maintenance/status")["raftIndex"]), {key: unb64(kv.get("value", "")) for key, kv in found.items()},
                   {key: int(kv.get("mod_revision", 0)) for key, kv in found.items()})


class Image:
    """The files of a stopped member. put_back() keeps the inodes, which `member/wal-location` records."""

    def __init__(self, member, wal="wal"):
        self.data, self.root = member.data, member.data / "member"
        self.files = {}
        for path in sorted(self.root.rglob("*")):
            if path.is_file() and path.suffix != ".tmp" and "reserve" not in str(path.relative_to(self.root)):
                with open(path, "rb") as file:
                    self.files[path] = file.read(WAL_BYTES if path.suffix == ".wal" else 4 * WAL_BYTES)
        self.record, self.kept_record = self.root / wal / "last-sync", self.data.with_suffix(".last-sync")
        if self.record.exists() and not self.kept_record.exists():
            os.link(self.record, self.kept_record)

    def put_back(self):
        if (retired := self.data / "member.old").exists():
            shutil.rmtree(self.root, ignore_errors=True)
            retired.rename(self.root)
        for path in [*self.root.iterdir(), *self.data.parent.glob(self.data.name + ".*")]:
            shutil.rmtree(path) if path.is_dir() else path.unlink()
        for path, contents in self.files.items():
            path.parent.mkdir(0o700, parents=True, exist_ok=True)
            if path == self.record:
                os.link(self.kept_record, path)
            path.write_bytes(contents)


class Original:
    """A cluster that has served transactions, leases, alarms and compactions, with its files after a stop and after a crash."""

    def __init__(self, lab, kind, size, origin):
        self.name = f"{size} {origin} {kind}"
        flags = ["--snapshot-count=25", *(QUICK if size == 1 else ())]
        self.cluster = lab.cluster(*[kind] * size, flags=flags, env={"ETCD_VERIFY": None}, start=False)
        self.member = self.cluster[-1]
        if origin == "restored":
            self._restore(lab, kind)
        states, self._endings = [], []
        for turn, stop in enumerate([self.cluster.stop, self.cluster.kill]):
            self.cluster.start()
            states += [wait_for(lambda: State.of(self.member), "the keys") for _ in self._write(random.Random(turn), lease=turn + 1)]
            stop()
            self._endings.append(([Image(member) for member in self.cluster], list(states)))

    def _restore(self, lab, kind):
        source = lab.member(kind, *QUICK)
        for number in range(20):
            source.put(f"/old/{number}", f"old value {number};" * 20)
        source.stop()
        for member in self.cluster:
            member.initial_cluster = self.cluster.initial_cluster
            snapctl("restore", "--keep-revisions", source.data, *member.identity_flags)

    def _write(self, rng, lease):
        """Yields before the first change of keys, and after each one."""
        member = self.member
        yield
        member.call("lease/grant", ID=lease, TTL=100_000)
        for step in range(30):
            key, other = (f"/key/{number}".encode() for number in rng.sample(range(16), 2))
            value = f"value {lease}.{step};".encode() * rng.randrange(1, 60)
            if step == 10:
                member.call("kv/compaction", revision=member.revision() - 3, physical=True)
            elif step == 15:
                for action, status in ("ACTIVATE", 429), ("DEACTIVATE", 200):
                    member.call("maintenance/alarm", action=action, memberID=str(member.id), alarm="NOSPACE")
                    assert member.http("/v3/kv/put", {"key": f"/alarm/{action}".encode()}).status == status
            elif step == 25:
                member.call("lease/revoke", ID=lease)
            elif step % 3 == 0:
                member.call("kv/txn", compare=[{"key": key, "target": "VERSION", "version": 0}],
                            success=[{"request_put": {"key": key, "value": value}}],
                            failure=[{"request_delete_range": {"key": key}}, {"request_put": {"key": other, "value": value}}])
            else:
                member.put(key, value, lease=lease if step in (4, 20) else 0)
            yield

    def damage(self, seed):
        """Puts all members' files back and damages those of `member`. Returns a description, and the State after each write."""
        rng = random.Random(seed)
        images, states = rng.choice(self._endings)
        self.cluster.kill()
        for member, image in zip(self.cluster, images, strict=True):
            member.data, member.initial_state = image.data, "new"
            image.put_back()
        patterns = rng.choice([["db"], ["db"], ["*.wal"], ["*.wal"], ["db", "*.wal"], ["db", "*.wal"], ["*.snap"], ["*.snap", "db"],
                               ["*.snap", "*.wal"], ["last-sync", "*.wal"]])
        paths = [sorted(self.member.data.rglob(pattern))[-1:] for pattern in patterns]
        return f"seed {seed}, {self.name}: " + "; ".join(damage_file(rng, path) for path in itertools.chain(*paths)), states


def damage_file(rng, path):
    contents = path.read_bytes()
    used = list(itertools.compress(itertools.count(), contents.rstrip(b"\0")))  # The offsets of all bytes other than zero.
    at = used[int(rng.random() * len(used))]
    kinds = {
        "flipped a bit": (5, lambda: flip_bit(path, at, 1 << rng.randrange(8))),
        "zeroed a sector": (2, lambda: overwrite(path, at - at % SECTOR, bytes(SECTOR))),
        "overwrote a sector": (2, lambda: overwrite(path, at - at % SECTOR, rng.randbytes(SECTOR))),
        "zeroed a page": (3, lambda: overwrite(path, at - at % PAGE, bytes(PAGE))),
        "zeroed the first pages": (2, lambda: overwrite(path, 0, bytes(2 * PAGE))),
        "truncated": (2, lambda: os.truncate(path, at)),
        "removed": (1, path.unlink),
    }
    [name] = rng.choices(list(kinds), [weight for weight, _ in kinds.values()])
    kinds[name][1]()
    return f"{path.name}: {name} ({at})"


class Originals:
    """Creates each original when a seed first needs it."""

    def __init__(self, lab):
        self._lab, self._made = lab, {}

    def for_seed(self, seed):
        shape = seed % len(SHAPES)
        if shape not in self._made:
            self._made[shape] = Original(self._lab, *SHAPES[shape])
        return self._made[shape]

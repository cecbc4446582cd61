"""snapctl and walctl agree with etcdutl 3.6 and etcd-dump-logs 3.5 on the files that etcd 3.4.23 wrote."""
import lzma
import re
import shutil

import pytest

from harness import SOURCE, etcd_program, go_tool, run, snapctl, walctl

pytestmark = pytest.mark.long

DATA = SOURCE / "tests/data/etcd-3.4.23"
ARCHIVES = ["single", "cluster3", "restored", "segments2", "cluster3-removed-member"]
ENTRY_TYPES = """ConfigChange Normal Request InternalRaftRequest IRRRange IRRPut IRRDeleteRange IRRTxn IRRCompaction IRRLeaseGrant IRRLeaseRevoke
    IRRLeaseCheckpoint IRRPut,ConfigChange""".split()


@pytest.fixture(scope="module")
def directories(module_lab):
    for name in ARCHIVES:
        run("tar", "-xf", DATA / f"{name}.tar.xz", f"--one-top-level={name}", cwd=module_lab.dir)
    found = sorted(module_lab.dir.glob("*/*.etcd"))
    assert len(found) == 7
    return found


@pytest.fixture(scope="module")
def databases(module_lab, directories):
    fragmented = module_lab.write("fragmented.db", lzma.decompress((DATA / "fragmented.db.xz").read_bytes()))
    return [DATA / "snapshot.db", fragmented, *(directory / "member/snap/db" for directory in directories)]


def etcdutl(*words, **options):
    return run(etcd_program("etcdutl", "3.6"), *words, **options)


def etcdutl_hash(db):
    """Returns None for a database with leased keys, on which etcdutl 3.6.14 crashes."""
    result = etcdutl("hashkv", db, "-w", "json", code=None)
    return result.json["hash"] if result.out else None


def test_status_and_hashkv_match_etcdutl(lab, databases):
    hashes = 0
    for db in databases:
        copy = shutil.copyfile(db, lab.dir / "copy")  # etcdutl opens the file for writing.
        expected, status = etcdutl("snapshot", "status", copy, "-w", "json").json, snapctl("status", db, "-o", "json").json
        assert [status[name] for name in ("hash", "revision", "totalSize", "liveKeys")] == [
            expected[name] for name in ("hash", "revision", "totalSize", "totalKey")], db
        if (expected := etcdutl_hash(copy)) is not None:
            assert snapctl("hashkv", db, "--skip-hash-check", "-o", "json").json["hash"] == expected, db
            hashes += 1
    assert hashes > 0


@pytest.mark.parametrize("flags", [[], ["--bump-revision=1000000", "--mark-compacted"]], ids=["plain", "bumped"])
def test_restore_and_migrate_match_etcdutl(lab, databases, flags):
    for db in databases:
        expected, restored = lab.unique_path("etcdutl"), lab.unique_path("snapctl")
        etcdutl("snapshot", "restore", db, "--skip-hash-check", "--data-dir", expected, *flags)
        snapctl("restore", db, "--skip-hash-check", "--data-dir", restored, *(flags or ["--keep-revisions"]))
        assert etcdutl_hash(expected / "member/snap/db") in (None, etcdutl_hash(restored / "member/snap/db")), db
        snapctl("diff", "--touched", expected, restored)
        etcdutl("migrate", "--data-dir", expected, "--target-version", "3.6")
        walctl("migrate", "--target-version", "3.6", restored)
        version = etcdutl("snapshot", "status", expected / "member/snap/db", "-w", "json").json["version"]
        assert version and snapctl("status", restored, "-o", "json").json["version"] == version, db


def rows(result):
    """Returns the term, index, type and text of each entry. Only etcd-dump-logs shows passwords and tokens, so they are masked."""
    found = re.findall(r"^ *(\d+)\t *(\d+)\t((?:norm|conf).*?)\t?(?: context=.*)?$", result.out, re.MULTILINE)
    return [(term, index, re.sub(r'(password|simple_token):"[^"]*"', r'\1:"<value removed>"', text)) for term, index, text in found]


@pytest.mark.parametrize("types", [None, *ENTRY_TYPES])
def test_dump_matches_etcd_dump_logs(directories, types):
    program = go_tool("etcd-dump-logs", "go.etcd.io/etcd/v3/tools/etcd-dump-logs", "v3.5.33")
    flags, compared = [f"--entry-type={types}"] if types else [], []
    for directory in (path for path in directories if path.parent.name != "cluster3-removed-member"):
        expected = rows(run(program, "-start-index=1", *flags, directory, code=None))  # Its output starts after the given index.
        assert rows(walctl("dump", "--fields", "--start-index=2", *flags, directory)) == expected, directory
        compared.append(len(expected))
    assert types or (all(compared) and sum(compared) > 1000)

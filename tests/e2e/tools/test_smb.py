"""The member and the tools replace files on an SMB share, where a rename over an open file deletes that file and fails."""
import os

import pytest

from harness import TRUSS, boltctl, run, snapctl, wait_for

# Shows every directory as Linux shows an SMB share, and treats every file as open in some process.
SMB_SOURCE = r"""
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>
int renameat2(int a, const char* from, int b, const char* to, unsigned flags) {
  if (flags & ~RENAME_NOREPLACE) return errno = EINVAL, -1;
  if (!flags && unlinkat(b, to, 0) == 0) return errno = EACCES, -1;
  return syscall(SYS_renameat2, a, from, b, to, flags);
}
int rename(const char* from, const char* to) { return renameat2(AT_FDCWD, from, AT_FDCWD, to, 0); }
int link(const char* from, const char* to) { return errno = EOPNOTSUPP, -1; }
int statfs(const char* path, struct statfs* out) {
  const int status = syscall(SYS_statfs, path, out);
  out->f_type = 0xFE534D42;
  return status;
}
"""


@pytest.fixture(scope="module")
def smb(module_lab):
    """Returns the environment of a program that runs on an SMB share."""
    library = module_lab.dir / "smb.so"
    run("cc", "-shared", "-fPIC", "-xc", "-", "-o", library, stdin=SMB_SOURCE)
    return {"LD_PRELOAD": library, "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}


def leftovers(lab):
    return list(lab.dir.rglob("*.truss-replaced.*"))


def test_the_database_survives_defragmentations_and_boltctl(lab, smb):
    member = lab.member(TRUSS, env=smb)
    for key in "first", "second":
        member.put(key, "kept")
        before = os.stat(member.db).st_ino
        member.call("maintenance/defragment")
        assert os.stat(member.db).st_ino != before
    member.stop()
    boltctl("compact", member.data, "--in-place", env=smb)
    assert os.path.exists(f"{member.db}.original") and not leftovers(lab)
    assert member.start().count() == 2


def test_a_snapshot_with_many_free_pages_replaces_the_previous_one(lab, smb):
    member = lab.member(TRUSS, "--auto-defrag=false")
    for _ in range(8):
        member.put("key", "v" * 500_000)
    member.put("key", "small")
    member.call("kv/compaction", revision=member.revision(), physical=True)

    def is_sparse():
        member.put("key", "small")
        status = member.call("maintenance/status")
        return 2 * int(status["dbSizeInUse"]) < int(status["dbSize"])
    wait_for(is_sparse, "free pages")
    backup = lab.write("backup.db", "the previous snapshot")
    snapctl("save", backup, "--endpoints", member.client_url, env=smb)
    snapctl("verify", backup)
    assert os.path.getsize(backup) < 1 << 20 and not leftovers(lab)


@pytest.mark.parametrize("opener", ["member", "directory", "file"])
def test_the_database_returns_after_a_crash_between_the_two_renames(lab, opener):
    member = lab.member(TRUSS)
    member.put("key", "kept")
    member.stop()
    os.rename(member.db, f"{member.db}.truss-replaced.1")
    if opener != "member":
        assert len(boltctl("keys", member.data if opener == "directory" else member.db, "key").lines) == 1
    assert member.start().count() == 1
    assert "the database is missing" not in member.log and not leftovers(lab)

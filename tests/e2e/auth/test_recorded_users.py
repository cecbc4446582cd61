"""On a data directory that etcd 3.4.23 wrote, each recorded user gets the same responses from etcd and from Truss."""
import tarfile

from harness import SOURCE
from harness.transcripts import comparison, ctl

COMMANDS = ["role list", "user get alice", "user get nopw", "role get reader", "role get writer", "get --prefix k --limit 3",
            "get --from-key a --limit=1 -w json", "get --prefix r", "alarm list", "alarm disarm", "put k v", "put w/1 v", "del nothing"]


def unpack(session):
    with tarfile.open(SOURCE / "tests/data/etcd-3.4.23/single.tar.xz") as archive:
        archive.extractall(session.lab.dir)
    (session.lab.dir / "s1.etcd").rename(session.member.data)


test_same_as_etcd = comparison([
    ctl("--user root:rootpw user list", expect="^alice"), [f"--user root:rootpw {command}" for command in COMMANDS],
    [f"--user alice:alicepw {command}" for command in ["user list", *COMMANDS]],
    [f"--user {login} user list" for login in ("alice:wrong", "nopw:any", "nobody:any")], "get k",
], prepare=unpack)

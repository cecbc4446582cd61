"""Every recorded point of the continuous backups that earlier releases wrote can be restored."""
import hashlib
import json

import pytest

from e2e.releases.baseline import RELEASES
from harness import run, snapctl

BACKUPS = [pytest.param(path.parent, backup, id=f"{path.parents[1].name}-{backup['file']}")
           for path in sorted(RELEASES.glob("*/backups/manifest.json")) for backup in json.loads(path.read_text())["archives"]]
FIELDS = "key", "value", "create_revision", "mod_revision", "version", "lease"


def state_of(member):
    """Returns the member's state in the form of the manifest."""
    pairs = member.http("/v3/kv/range", {"key": b"\0", "range_end": b"\0"}).json["kvs"]
    lines = "".join(" ".join(str(pair.get(name, "")) for name in FIELDS) + "\n" for pair in pairs)
    leases = {pair["lease"] for pair in pairs if "lease" in pair}
    hashed = member.call("maintenance/hashkv")
    return {"keys": len(pairs), "pairsSha256": hashlib.sha256(lines.encode()).hexdigest(),
            "leases": {lease: int(member.call("lease/timetolive", ID=lease)["grantedTTL"]) for lease in leases},
            "users": sorted(member.call("auth/user/list").get("users", [])),
            "revision": int(hashed["header"]["revision"]), "hashKV": int(hashed["hash"])}


@pytest.mark.parametrize("directory, backup", BACKUPS)
def test_every_point_is_restored(lab, directory, backup):
    run("tar", "-xf", directory / backup["file"], cwd=lab.dir)
    key = ["--decrypt-with", lab.dir / backup["secretKey"]] if "secretKey" in backup else []
    for point in backup["points"]:
        member = lab.member(data=lab.unique_path("restored"), start=False)
        snapctl("restore", "--from", lab.dir / backup["archive"], *key, "--timeline", point["timeline"], "--revision", point["revision"],
                "--keep-revisions", *member.identity_flags)
        state = state_of(member.start())
        assert state == {name: point[name] for name in state}, point["what"]
        member.kill()

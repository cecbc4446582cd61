"""The baseline's commands, flags, metrics and JSON fields still exist, and the data that any release wrote still opens."""
import json

import pytest

from e2e.releases.baseline import ACCEPTED, RELEASES, recorded_list
from e2e.releases.interface import LISTS
from harness import TRUSS, run, snapctl

ARCHIVES = [(path.parent.name, path.name.removesuffix(".tar.xz")) for path in sorted(RELEASES.glob("*/*.tar.xz"))]
NEW_KEY = b"\xff\xff"  # This key sorts after every recorded key.


@pytest.mark.parametrize("name", ["words", "metrics", "fields"])  # tools/test_examples.py runs the recorded examples.
def test_names_still_exist(lab, name):
    recorded = recorded_list(name)
    assert recorded
    assert recorded - set(LISTS[name](lab)) == recorded & ACCEPTED.removed


def test_every_accepted_removal_is_recorded():
    assert ACCEPTED.removed.difference(*map(recorded_list, LISTS)) == set()


def unpack(lab, version, name):
    """Extracts an archive, and returns its entry in the manifest."""
    run("tar", "-xf", RELEASES / version / f"{name}.tar.xz", cwd=lab.dir)
    return json.loads((RELEASES / version / "manifest.json").read_text())[name]


def assert_serves(member, expected):
    if "keys" in expected:
        assert int(member.call("kv/range", key=b"\0", range_end=NEW_KEY, count_only=True)["count"]) == expected["keys"]
    if "lease" in expected:
        assert int(member.call("lease/timetolive", ID=str(int(expected["lease"], 16)))["TTL"]) > 0


@pytest.mark.parametrize("version, name", [archive for archive in ARCHIVES if not archive[1].startswith("users")])
def test_stored_data_opens_and_accepts_writes(lab, version, name):
    expected = unpack(lab, version, name)
    if name == "snapshot":
        snapctl("restore", "--keep-revisions", lab.dir / "snapshot.db", *lab.member(name="m0", data=lab.dir / "m0", start=False).identity_flags)
    directories = sorted(lab.dir.glob("m[0-9]"))
    assert len(directories) == (3 if name == "cluster3" else 1)
    for directory in directories:
        member = lab.member(TRUSS, name="m0", data=directory, start=False)
        member.start(*["--force-new-cluster"] * (name == "cluster3"))  # Each of the three members serves its own copy alone.
        assert_serves(member, expected)
        assert member.put(NEW_KEY, "new") == expected["revision"] + 1
        member.stop()
        assert snapctl("hashkv", directory, "--rev", expected["revision"], "-o", "json").json["hash"] == expected["hashkv"]
        assert_serves(member.start(), expected)
        assert member.get(NEW_KEY) == "new"
        member.stop()


@pytest.mark.parametrize("version, name", [archive for archive in ARCHIVES if archive[1].startswith("users")])
def test_stored_passwords_and_permissions_apply(lab, version, name):
    expected = unpack(lab, version, name)
    member = lab.member(TRUSS, name="m0", data=lab.dir / "m0")
    assert member.ctl("get", expected["key"], "--print-value-only", "--user", expected["login"]).lines == [expected["value"]]
    assert "permission denied" in member.ctl("get", expected["denied"], "--user", expected["login"], code=1).err

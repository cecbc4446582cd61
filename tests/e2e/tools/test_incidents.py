"""walctl and boltctl answer an operator's question in one report, which does not contradict itself."""
import re

import pytest

from e2e.repair.directories import QUICK, DataDir, put_keys
from e2e.repair.next_commands import follow, next_command, type_in
from harness import ETCD, TRUSS, boltctl, snapctl, walctl

HUGE = "/registry/configmaps/ci/huge"


@pytest.fixture(scope="module")
def full(module_lab):
    """A stopped member whose space goes to the history of one key, and to the keys of one lease."""
    member = module_lab.member(TRUSS, *QUICK)
    lease = member.call("lease/grant", TTL=5000, ID=0xabc)["ID"]
    for number in range(60):
        member.put(f"/registry/pods/n{number % 6}/web", "x" * 100)
    for number in range(20):
        member.put(f"/registry/events/ci/{number}", "x" * 9000, lease=lease)
    for _ in range(8):
        member.put(HUGE, "x" * 300_000)
    member.stop()
    return member


def test_top_names_the_prefix_the_key_and_the_lease(full):
    _, prefixes, keys, leases = (table.splitlines()[1:] for table in boltctl("top", full.data).out.split("\n\n"))
    assert [row.split()[-1] for row in prefixes] == ["/registry/configmaps/ci/", "/registry/events/", "/registry/pods/"]
    assert keys[0].split() == ["2.3", "MiB", "293.0", "KiB", "2.0", "MiB", "1", "8", HUGE]
    assert leases[1].endswith("0000000000000abc (TTL 5000 s) /registry/events/ci/*")


def test_top_in_json_keeps_its_depth_and_counts_no_unused_bytes_as_live(full):
    rows = {row["name"]: row for row in boltctl("top", full.data, "-o", "json").json["rows"]}
    assert rows["/registry/"]["keys"] == 27 and rows["/registry/"]["historyBytes"] > 7 * 300_000
    assert rows["(rest of tree pages)"]["liveBytes"] == 0


def test_the_plot_agrees_with_top(full):
    totals = dict(re.findall(r"^(live|history|overhead): +(\S+ \S+)", boltctl("top", full.data).out, re.MULTILINE))
    picture = boltctl("plot", full.data).out
    assert len(totals) == 3 and dict(re.findall(r">(live|history|overhead) (.*?)<", picture)) == totals
    # A cell is 5 pixels wide, which tells it from a square of the legend.
    history, live = (sum(map(float, re.findall(rf'width="(\d*[05])" height="\d+" fill="{color}"', picture))) for color in ("#e67e22", "#2e86de"))
    assert history > 3 * live > 0


@pytest.mark.parametrize(("tool", "words"), [(walctl, ["log"]), (boltctl, ["dump"]), (boltctl, ["scan"]), (boltctl, ["keys", "key"])])
def test_repeated_prefixes_add_up(full, tool, words):
    out = tool(words[0], full.data, *words[1:], "--prefix", "/registry/pods/n1", "--prefix", "/registry/pods/n2").out
    assert set(re.findall(r'"/registry/(.*?)"', out)) == {"pods/n1/web", "pods/n2/web"}


def test_dump_stops_at_the_limit(full):
    assert len(walctl("dump", full.data, "--limit=3", "--entry-type=ConfigChange", "--entry-type=IRRPut").lines) == 3


def test_a_file_name_does_not_change_the_suggestion(lab, full):
    assert next_command(boltctl("compact", full.data, "--to", lab.write("keep--in-place.db", "x"), code=5)).endswith(" --force")
    lab.write("salvage", full.db.read_bytes()[:3 * 4096])
    assert next_command(boltctl("top", "salvage", cwd=lab.dir, code=4)).startswith("boltctl salvage ")


@pytest.mark.parametrize("mangle", [lambda data: b"Defaulted container etcd\n" + data, lambda data: data.replace(b"\n", b"\r\n")])
def test_the_advice_undoes_what_a_pipe_or_a_terminal_did_to_a_snapshot(lab, full, mangle):
    snapctl("cut", full.data, lab.dir / "good.db")
    good = (lab.dir / "good.db").read_bytes()
    command = next_command(boltctl("top", lab.write("bad.db", mangle(good)), code=4))
    assert type_in(lab, command).code == 0
    assert (lab.dir / command.split()[-1]).read_bytes() == good


@pytest.mark.parametrize("restored", [False, True])
def test_fsck_does_not_call_a_changed_value_intact_or_an_intact_wal_lost(lab, restored):
    member = lab.member(ETCD, *QUICK, start=False)
    if restored:
        empty = lab.member(ETCD, *QUICK)
        empty.ctl("snapshot", "save", lab.dir / "saved.db")
        snapctl("restore", "--keep-revisions", lab.dir / "saved.db", *member.identity_flags)
    put_keys(member.start(), "key", 1, 3)
    member.put("changed", "the right value")
    put_keys(member, "key", 4, 6)
    member.stop()
    member.db.write_bytes(member.db.read_bytes().replace(b"the right value", b"the wrong value"))
    report = walctl("fsck", member.data, code=13 if restored else 10)
    assert "serves the wrong values" in report.out and "(intact)" not in report.out
    assert report.lines[1] == ("UNKNOWN" if restored else "SAFE-TRIM") and ": lost" not in report.out


def test_fsck_offers_a_repair_if_the_database_has_every_known_entry(lab):
    member = lab.member(ETCD, *QUICK)
    put_keys(member, "key", 1, 5)
    member.put("last", "needle" * 200)
    member.stop()
    wal = DataDir(member.data).wal
    with wal.open("r+b") as file:
        file.truncate(file.read(1 << 20).index(b"needle") + 600)
    report = walctl("fsck", member.data, code=11)
    assert report.out.startswith("Give up the end of the WAL") and "snapctl restore" not in report.out
    follow(lab, report)
    assert member.start().count() == 6


def test_history_does_not_call_an_applied_entry_uncommitted(lab):
    member = lab.member(ETCD, *QUICK)
    member.put("key", "needle")
    member.stop()
    records = walctl("dump", "--raw", "-o", "json", member.data).json
    position = next(number for number, record in enumerate(records) if "needle" in record["dataText"])
    with DataDir(member.data).wal.open("r+b") as file:  # A running etcd has not yet written the record of the last commit.
        file.truncate(records[position + 1]["offset"])
    for words in ["history", member.data, "key"], ["log", member.data]:
        line = walctl(*words).lines[-1]
        assert '"key"' in line and "not committed" not in line


def test_a_wal_inside_the_data_directory_needs_no_flag(lab):
    member = lab.member(TRUSS, *QUICK, f"--wal-dir={lab.dir}/data/wal", data=lab.dir / "data")
    put_keys(member, "key", 1, 3)
    member.stop()
    member.db.unlink()
    follow(lab, walctl("fsck", member.data, code=None))
    assert member.start().count() == 3
    member.stop()
    assert "--wal-dir" not in boltctl("salvage", member.data, "--to", lab.dir / "salvaged", code=0).err
    follow(lab, walctl("reset-members", member.data, code=2))
    assert member.start().count() == 3 and member.revision() > 1_000_000_000


@pytest.mark.parametrize("same_ids", [True, False])
def test_survey_ranks_members_that_ran_as_separate_clusters(lab, same_ids):
    first = lab.member(TRUSS, *QUICK)
    first.stop()
    second = lab.member(TRUSS, *QUICK, start=False)
    if same_ids:
        DataDir(first.data).copy(second.data)
    put_keys(first.start(), "first", 1, 2)
    put_keys(second.start(), "second", 1, 5)
    first.stop()
    second.stop()
    survey = walctl("survey", first.data, second.data)
    assert ("same member ID" if same_ids else "another cluster") in survey.err
    assert str(second.data) in survey.lines[1].split()[1] and f"only in {first.data}" in survey.lines[1]
    assert "first" in type_in(lab, next_command(survey)).out


def test_a_lost_root_password_is_removed_with_the_auth_bucket(lab):
    member = lab.member(TRUSS, *QUICK)
    member.put("key", "value")
    member.enable_auth()
    member.stop()
    boltctl("surgery", "remove-bucket", member.data, "--bucket", "auth", "--in-place")
    assert member.start().ctl("get", "key").lines == ["key", "value"]

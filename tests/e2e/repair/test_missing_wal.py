"""A member replaces a WAL that was deleted, but not one that may only be hidden."""
import shutil
import subprocess
import time

import pytest

from e2e.repair.next_commands import next_command
from harness import TRUSS, snapctl, truss, wait_for, walctl
from harness.faults import SmallDisk


def test_a_member_recovers_a_deleted_wal_from_its_peers(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS)
    member = cluster.followers()[0]
    wal, identity = member.data / "member/wal", member.id
    for turn in range(2):
        member.put(f"key{turn}", "value")
        member.stop()
        shutil.rmtree(wal)
        if turn == 1:
            wal.mkdir()
        fsck = walctl("fsck", member.data, code=None)
        assert "start the member" in fsck.err and not next_command(fsck)
        assert "recovers from the other members (lost-entries)" in fsck.err
        member.start().wait_for_log("has caught up after losing data")
        assert (member.count(), member.id) == (turn + 1, identity)
    cluster.assert_same_hashes()


def test_level_3_4_does_not_take_the_term_of_a_restore_for_its_own(lab):
    source = lab.member(truss("3.4"))
    source.stop()
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--compat=3.4"], start=False)
    for member in cluster:
        member.initial_cluster = cluster.initial_cluster
        snapctl("restore", source.data, *member.identity_flags)
    member = cluster.start().followers()[0]
    member.put("key", "value")
    member.stop()
    member.wal_files[-1].write_bytes(b"")
    (member.data / "member/wal/last-sync").unlink()
    member.launch().wait_for_log("repaired a corrupt WAL")
    assert len(list(member.data.glob("member/snap/0000000000000001-*.snap"))) == 1
    member.wait_serving().put("later", "value")
    cluster.assert_same_hashes()


def test_level_3_4_does_not_trust_the_term_that_a_newer_level_stored(lab):
    cluster = lab.cluster(truss("3.5"), truss("3.4"), truss("3.4"))
    member = cluster[0]
    member.put("key", "value")
    member.stop()
    member.kind = truss("3.4")
    member.start()
    for leader in cluster[1:]:
        cluster.make_leader(leader)
    member.put("key", "newer value")
    member.stop()
    shutil.rmtree(member.data / "member/wal")
    member.launch().wait_for_log("the term or the member list at entry .* is lost.*--rejoin")
    assert member.wait() == 1 and not list(member.data.glob("member/snap/*.snap"))


@pytest.mark.long
def test_an_upgraded_peer_does_not_offer_the_term_that_level_3_4_left_outdated(lab):
    cluster = lab.cluster(truss("3.5"), truss("3.4"), truss("3.4"))
    donor, member, third = cluster
    donor.put("key", "value")
    donor.stop()
    donor.kind = truss("3.4")
    donor.start("--compat=3.4")
    for leader in member, third, member, third:
        cluster.make_leader(leader)
    member.put("key", "newer value")
    assert donor.get("key") == "newer value"
    term = member.status()[2]
    for each in member, donor, third:
        each.stop()
    donor.launch("--compat=3.5").wait_for_log("started the server")
    member.wal_files[-1].write_bytes(b"")
    (member.data / "member/wal/last-sync").unlink()
    member.launch()
    time.sleep(6)  # The member asks the donor, which applies nothing without a quorum.
    assert all(int(path.name[:16], 16) >= term for path in member.data.glob("member/snap/*.snap"))
    third.launch()
    member.wait_serving().put("later", "value")


@pytest.mark.long
def test_a_member_without_its_wal_elects_no_one_who_lacks_its_writes(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS)
    leader, (member, lagging) = cluster.leader(), cluster.followers()
    lagging.stop()
    member.put("key", "acknowledged")
    cluster.kill()
    shutil.rmtree(member.data / "member/wal")
    lagging.launch("--log-level=debug")  # Repeated campaigns are logged only at this level.
    for _ in range(2):
        member.launch().wait_for_log("has lost data and has not caught up yet")
        campaigns = lagging.log.count("starts an election")
        wait_for(lambda least=campaigns + 2: lagging.log.count("starts an election") >= least, "two campaigns")
        assert "became leader" not in lagging.log
        member.kill()
    leader.launch()
    assert member.start().get("key") == "acknowledged"


def test_the_only_member_stops_until_its_lost_wal_is_given_up(lab):
    member = lab.member()
    member.put("key", "value")
    member.stop()
    shutil.rmtree(member.data / "member/wal")
    assert member.launch().wait() == 1
    assert "--force-new-cluster" in member.last_line and not (member.data / "member/wal").exists()
    assert "refuses to start (no-copy)" in walctl("fsck", member.data, code=3).err
    assert member.start("--force-new-cluster").get("key") == "value"


def test_fsck_does_not_lead_to_a_restore_if_the_wal_may_be_elsewhere(lab):
    member = lab.member(TRUSS, f"--wal-dir={lab.dir}/wal")
    member.stop()
    for flags in [], [f"--wal-dir={lab.dir}/typo"]:
        fsck = walctl("fsck", *flags, member.data, code=3)
        assert "refuses to start (unusable)" in fsck.err and "set --wal-dir" in fsck.err and not next_command(fsck)


def assert_wal_is_not_replaced(member, *flags):
    assert member.launch(*flags).wait() == 1
    assert "there is no log" in member.last_line and not (member.data / "member/lost-data").exists()


def test_a_wrong_wal_directory_is_refused(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, start=False)
    member = cluster[2]
    member.flags.append(f"--wal-dir={lab.dir}/wal")
    cluster.start().stop()
    assert_wal_is_not_replaced(member, f"--wal-dir={lab.dir}/typo")
    assert_wal_is_not_replaced(member, "--wal-dir=")


@pytest.mark.long
@pytest.mark.isolated
def test_the_advice_for_an_unmounted_volume_leads_back_into_the_cluster(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, start=False)
    member, disk = cluster[2], SmallDisk(lab, lab.dir / "volume", 400)
    member.flags.append(f"--wal-dir={disk.path}/wal")
    cluster.start()
    member.put("key", "value")
    member.stop()
    subprocess.run(["umount", disk.path], check=True)
    assert_wal_is_not_replaced(member)
    subprocess.run(["mount", "-t", "tmpfs", "none", disk.path], check=True)
    assert_wal_is_not_replaced(member)
    (member.data / "member").rename(member.data / "member.old")
    member.start("--rejoin").wait_for_log("is a voting member again")
    assert member.count() == 1

"""Follows snapshots.md, snapctl.md, disaster-recovery.md, lost-writes.md and the restore of several members in point-in-time-restore.md."""
import shutil

import pytest

from e2e.manual.machines import await_health, machines, on_each, start_cluster
from e2e.manual.pages import block
from harness.plugin import Scenario

pytestmark = pytest.mark.isolated


class TestRecovery(Scenario):
    def prepare(self):
        self.m1, *self.others = self.members = machines(self.lab, 1, 2, 3)
        start_cluster(self.members)

    def lose_the_quorum(self):
        for machine in self.others:
            machine.shell("systemctl stop truss-member; rm -r /var/lib/truss/default")
        self.m1.follow("recovery-save", "recovery-copy")

    def test_snapctl(self):
        self.m1.follow("snapctl-prepare", "snapctl-status", "snapctl-extract", "snapctl-diff", "snapctl-serializable", "snapctl-undelete-preview")
        assert self.m1.value("/app/owner") == ""
        self.m1.follow("snapctl-undelete")
        assert (self.m1.value("/app/owner"), self.m1.value("/app/color")) == ("alice", "green")

    def test_walctl_remember(self):
        self.lose_the_quorum()
        self.m1.follow_on_terminal("recovery-survey")
        self.m1.follow("snapctl-cut")
        assert "alice" in self.m1.shell("snapctl get cut.db")
        for machine in self.others:
            self.m1.send(machine, "survivor.tar.gz")
            machine.follow("recovery-unpack")
        self.m1.follow("remember", "remember-undo")
        on_each(self.members, "remember", "recovery-start")
        await_health(self.m1)
        self.m1.follow("recovery-check")
        assert self.others[1].value("/app/owner") == "alice"

    def test_save_and_restore(self):
        self.m1.follow("save", "snapshot-verify", "restore-check")
        self.m1.shell("etcdctl put /app/owner mallory")
        for machine in self.others:
            self.m1.send(machine, "backup.db")
        on_each(self.members, "restore-stop")
        on_each(self.members, "restore", "restore-start")
        await_health(self.m1)
        assert [machine.value("/app/owner") for machine in self.members] == ["alice"] * 3

    def test_restore_several_members_from_an_archive(self):
        self.m1.shell("mount -t tmpfs none /mnt; mkdir /mnt/backup\n"
                      "snapctl archive --to /mnt/backup/etcd >archiver.log 2>&1 &\n"
                      "for i in $(seq 300); do snapctl restore --dry-run --from /mnt/backup/etcd && break; sleep 0.2; done; kill $!; wait")
        on_each(self.members, "restore-stop")
        self.m1.follow("archive-restore-members")
        for machine in self.members:
            shutil.move(self.m1.path(f"restored/{machine.name}.etcd"), machine.home)
        on_each(self.members, "archive-install-member")
        await_health(self.m1)
        assert [machine.value("/app/owner") for machine in self.members] == ["alice"] * 3

    def test_lost_writes(self):
        m1, m2, m3 = self.members
        m3.shell("etcdctl --endpoints 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379 move-leader $(etcdctl member list | grep m3, | cut -d, -f1)")
        m1.shell("systemctl stop truss-member; cp -a /var/lib/truss/default old; systemctl start truss-member")
        m2.shell("systemctl stop truss-member")
        m3.shell("for i in $(seq 30); do etcdctl put /app/order paid && break; done; systemctl stop truss-member")
        m1.shell("systemctl stop truss-member; rm -r /var/lib/truss/default; mv old /var/lib/truss/default")
        on_each([m1, m2], "restore-start")
        m1.shell("for i in $(seq 30); do etcdctl endpoint health && break; done")
        m3.shell("systemctl start --no-block truss-member\n"
                 "for i in $(seq 300); do [ -e /var/lib/truss/default/member/lost-commit ] && exit; sleep 0.1; done; exit 1")
        assert "- /app/order" in m3.follow("lost-writes-compare")

    def test_a_stopped_majority(self):
        *majority, m3 = self.members
        for machine in majority:
            machine.shell("systemctl stop truss-member")
            marker = "/var/lib/truss/default/member/lost-commit"
            machine.shell(f"echo {m3.shell(f'base64 -w0 {marker}').strip()} | base64 -d >{marker}")
        on_each(majority, "lost-writes-unmark")
        self.m1.shell("for i in $(seq 30); do etcdctl endpoint health && exit; sleep 1; done; exit 1")
        assert self.m1.value("/app/owner") == "alice"

    def test_force_new_cluster(self):
        self.lose_the_quorum()
        assert len(self.m1.follow("force-start").splitlines()) == 1
        self.m1.follow("force-remove")
        self.m1.shell("! grep -E 'FORCE|BUMP|COMPACTED' /etc/truss/member.conf")
        assert self.m1.value("/app/owner") == "alice"


class TestSeparateWal(Scenario):
    """Follows the steps for --wal-dir in snapshots.md, membership.md and disaster-recovery.md."""

    SETTING = "echo ETCD_WAL_DIR=/var/lib/wal/member/ >>/etc/truss/member.conf"

    def prepare(self):
        self.m1, *self.others = self.members = machines(self.lab, 1, 2, 3)
        for machine in self.members:
            machine.follow("settings")
            machine.shell(f"mkdir /var/lib/wal; {self.SETTING}")
        on_each(self.members, "cluster-restart")
        await_health(self.m1)

    def expect_everywhere(self, owner):
        await_health(self.m1)
        assert [machine.value("/app/owner") for machine in self.members] == [owner] * 3
        for machine in self.members:
            machine.shell("ls /var/lib/wal/member/*.wal; [ ! -e /var/lib/truss/default/member/wal ]")

    def test_restore(self):
        self.m1.shell("etcdctl put /app/owner alice")
        self.m1.follow("save")
        self.m1.shell("etcdctl put /app/owner mallory")
        for machine in self.others:
            self.m1.send(machine, "backup.db")
        on_each(self.members, "restore-stop")
        on_each(self.members, "restore", "restore-start")
        self.expect_everywhere("alice")

    def test_replace_a_member(self):
        self.others[1].follow("replace-stop")
        self.m1.repeat("replace-remove")
        self.m1.repeat("replace-add")
        self.others[1].follow("replace-start")
        self.m1.repeat("replace-promote")
        self.expect_everywhere("alice")

    def test_recover_from_quorum_loss(self):
        self.m1.shell("etcdctl put /app/owner bob; kill -9 $(systemctl show truss-member)")
        for machine in self.others:
            machine.shell("systemctl stop truss-member; rm -r /var/lib/truss/default\n" + block("recovery-wal").text.splitlines()[-1])
        # A later restore in the same shell must not use the old setting.
        self.m1.shell(block("recovery-wal").text + '\n[ -z "${ETCD_WAL_DIR:-}" ]')
        self.m1.follow("recovery-copy")
        for machine in self.others:
            self.m1.send(machine, "survivor.tar.gz")
            machine.follow("recovery-unpack")
        on_each(self.members, "remember", "recovery-start")
        await_health(self.m1)
        for machine in self.members:
            machine.follow("recovery-wal-back")
        self.expect_everywhere("bob")

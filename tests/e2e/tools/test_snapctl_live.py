"""The snapctl commands that work with a running member: save, diff, undelete and cut."""
from e2e.repair.directories import QUICK
from harness import ETCD, etcdctl, snapctl, truss, wait_for
from harness.plugin import Scenario


class TestRunningMember(Scenario):
    variants = [ETCD, truss("3.4")]

    def prepare(self):
        self.member, self.file, self.cut = self.lab.member(self.variant, *QUICK), self.lab.dir / "saved.db", self.lab.dir / "cut.db"
        for number in range(1, 31):
            self.member.put(f"app/{number % 11}", f"value {number}")
        self.member.put("other/1", "kept")
        self.member.put("app/big", "x" * 90000)

    def diff(self, *flags, source=None, code):
        return snapctl("diff", source or self.file, self.member.endpoint, *flags, code=code)

    def undelete(self, *flags, code=0):
        return snapctl("undelete", "--from", self.file, "--to", self.member.endpoint, *flags, code=code)

    def test_save_writes_the_same_file_as_etcdctl(self):
        snapctl("save", self.file, "--endpoint", self.member.endpoint, "--keep-free-pages")
        self.member.ctl("snapshot", "save", self.lab.dir / "etcdctl.db")
        self.saved = self.file.read_bytes()
        assert self.saved == (self.lab.dir / "etcdctl.db").read_bytes()
        assert not list(self.lab.dir.glob("*.part"))

    def test_both_tools_accept_the_snapshot(self):
        etcdctl("snapshot", "status", self.file)
        etcdctl("snapshot", "restore", self.file, "--data-dir", self.lab.dir / "restored")
        snapctl("verify", self.file)

    def test_save_into_a_missing_directory_fails(self):
        snapctl("save", self.lab.dir / "missing/x.db", "--endpoint", self.member.endpoint, code=3)

    def test_diff_counts_the_changes(self):
        self.diff(code=0)
        self.member.call("kv/deleterange", key=b"app/", range_end=b"app0")
        self.member.put("app/new", "n")
        assert '"added":1,"removed":12,"changed":0' in self.diff("-o", "json", code=1).out

    def test_a_dry_run_of_undelete_changes_nothing(self):
        self.undelete("--prefix=app/", "--dry-run")
        assert "1 added, 12 removed" in self.diff("--prefix=app/", code=1).out

    def test_undelete_restores_the_keys(self):
        assert "restored: 12, overwritten: 0" in self.undelete("--prefix=app/").out
        self.member.call("kv/deleterange", key=b"app/new")
        self.diff(code=0)

    def test_undelete_writes_nothing_if_a_key_has_changed(self):
        self.member.put("app/3", "changed")
        self.member.call("kv/deleterange", key=b"app/4")
        self.undelete("--prefix=app/", code=5)
        assert self.member.get("app/4") is None

    def test_undelete_can_skip_changed_keys(self):
        self.undelete("--prefix=app/", "--if-changed", "skip")
        assert (self.member.get("app/3"), self.member.get("app/4")) == ("changed", "value 26")

    def test_undelete_can_overwrite_changed_keys(self):
        self.undelete("--only=app/3", "--if-changed", "overwrite")
        self.diff(code=0)

    def test_extract_prints_a_value(self):
        assert snapctl("get", self.file, "--only=app/3", "--value-only").lines == [self.member.get("app/3")]

    def test_the_snapshot_is_unchanged(self):
        assert self.file.read_bytes() == self.saved

    def test_a_directory_in_use_is_refused(self):
        assert f"held by process {self.member.pid}" in snapctl("cut", self.member.data, self.cut, code=5).err
        assert not self.cut.exists()
        self.diff(source=self.member.data, code=5)

    def test_cut_copies_a_directory_in_use_on_request(self):
        def committed():
            early = self.lab.unique_path("early", ".db")
            return snapctl("cut", self.member.data, early, "--in-use", code=None).code == 0 and self.diff(source=early, code=None).code == 0
        wait_for(committed, "the backend to commit")
        snapctl("cut", self.member.data, self.cut, "--in-use")
        snapctl("verify", self.cut)
        self.diff(source=self.cut, code=0)

    def test_cut_copies_the_directory_of_a_stopped_member(self):
        self.member.put("after", "cut")
        self.member.stop()
        snapctl("cut", self.member.data, stopped := self.lab.dir / "stopped.db")
        changes = snapctl("diff", self.cut, stopped, code=1).out
        assert changes.startswith("+ after ") and "1 added, 0 removed, 0 changed" in changes
        etcdctl("snapshot", "status", stopped)


def test_save_needs_a_user_when_authentication_is_enabled(lab):
    member, file = lab.member(ETCD, *QUICK), lab.dir / "saved.db"
    member.enable_auth("secret")
    error = snapctl("save", file, "--endpoint", member.endpoint, code=3).err
    assert "user name is empty" in error or "permission denied" in error
    snapctl("save", file, "--endpoint", member.endpoint, "--user", "root:secret")
    snapctl("verify", file)

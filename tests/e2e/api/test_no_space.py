"""A member without a disk reserve fills its disk. It exits with the reason, and loses nothing that it acknowledged."""
import re
from pathlib import Path

import pytest

from harness import ETCD, Transient, truss, wait_for
from harness.faults import SmallDisk
from harness.namespaces import configure
from harness.plugin import Scenario

pytestmark = pytest.mark.isolated


class TestFullDisk(Scenario):
    def prepare(self):
        self.disk = SmallDisk(self.lab, self.lab.dir / "disk", 146)
        self.member = self.lab.member(truss("3.4"), data=self.disk.path / "data", env={"ETCD_DISK_RESERVE_BYTES": 0})

    def reason(self):
        """Waits for the member to fail, and returns the last log line that names the full disk."""
        assert self.member.wait() != 0
        lines = re.findall("(?i).*no space left.*", self.member.log)
        assert lines, self.member.log[-2000:]
        return lines[-1]

    def filled_keys(self):
        return int(self.member.call("kv/range", key=b"fill/", range_end=b"fill0", count_only=True).get("count", 0))

    def assert_complete_and_writable(self):
        self.member.start()
        assert self.filled_keys() in (self.acknowledged, self.acknowledged + 1)
        self.member.put("more", "space")
        self.member.stop()

    def test_puts_succeed_until_the_member_exits(self):
        def put_or_exited():
            return not self.member.running or self.member.put(f"fill/{self.acknowledged:04}", "v" * (512 << 10), timeout=5)
        for self.acknowledged in range(1000):
            if wait_for(put_or_exited, "a put to succeed or the member to exit") is True:
                break
        assert 20 < self.acknowledged < 999

    def test_the_log_names_the_file_that_could_not_be_written(self):
        named = re.search(r"write (/[^:]*):", self.reason())
        assert named and Path(named[1]).exists(), self.reason()

    def test_on_the_full_disk_it_has_every_value_or_exits_with_the_reason(self):
        try:
            complete = self.member.launch().try_serving() and self.filled_keys() >= self.acknowledged
        except Transient:
            complete = False
        assert complete or self.reason()
        self.member.kill()

    def test_with_more_space_it_has_every_acknowledged_value(self):
        configure(["mount", "-o", "remount,size=480m", self.disk.path])
        self.assert_complete_and_writable()

    def test_etcd_has_every_acknowledged_value(self):
        self.member.kind = ETCD
        self.assert_complete_and_writable()

import contextlib
import pathlib
import re
import socket
import unittest

from subject import PATIENCE, WORK, ours_alone, serving, soon, start

UNIT = (pathlib.Path(__file__).resolve().parents[3] / "packaging/truss-member.service").read_text()


def exit_code(*flags, **more):
    with start(*flags, **more) as server:
        return server.process.wait(PATIENCE)


class Systemd(unittest.TestCase):
    def datagram_socket(self):
        return self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))

    def fill(self, path):
        """How many messages it took. A sender's own buffer may be full first, so until a fresh one gets none through."""
        sender, count = self.datagram_socket(), 0
        with contextlib.suppress(BlockingIOError):
            while sender.sendto(b"x", socket.MSG_DONTWAIT, path):
                count += 1
        return count + self.fill(path) if count else 0

    def test_ready_is_said_when_a_full_queue_has_room_again(self):
        systemd, path = self.datagram_socket(), WORK + "/notify"
        systemd.bind(path)
        systemd.settimeout(PATIENCE)
        waiting = self.fill(path)
        with serving(variables={"NOTIFY_SOCKET": path}) as server:
            self.assertTrue(soon(lambda: "strongly discouraged" in server.text()))
            self.assertEqual([systemd.recv(99) for _ in range(waiting + 1)][-1], b"READY=1")

    @ours_alone
    def test_the_unit_restarts_after_a_failure_and_not_after_a_wrong_value(self):
        of_unit = dict(re.findall(r"^Environment=(TRUSS_\w+)=(\w+)$", UNIT, re.M))
        final = int(re.search(r"^RestartPreventExitStatus=(\d+)$", UNIT, re.M)[1])
        for wrong in ({"ETCD_MAX_WALS": "many"}, {"ETCD_LOG_FORMAT": "x"}, {"ETCD_AUTO_COMPACTION_MODE": "x"}, {"ETCD_DISCOVERY_TOKEN": "t"}):
            self.assertEqual(exit_code(variables=wrong), 1)
            self.assertEqual(exit_code(variables=wrong | of_unit), final)
        self.assertEqual(exit_code(config="max-wals: many", variables=of_unit), final)
        with socket.create_server(("127.0.0.1", 0)) as taken:
            self.assertEqual(exit_code(f"--listen-peer-urls=http://127.0.0.1:{taken.getsockname()[1]}", variables=of_unit), 1)

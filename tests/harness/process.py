"""A background process and its log."""
import json
import re
import signal
import subprocess
import time
from pathlib import Path

from .commands import environment, need
from .polling import TIMEOUT, wait_for

SANITIZER_REPORT = re.compile(r"^(==\d+==)?(WARNING|ERROR|SUMMARY): \w+Sanitizer|:\d+: runtime error: ", re.MULTILINE)


class Process:
    """A process whose standard output and error are appended to one file. It can be started again after it has exited.

    The kernel kills the process when the thread that started it exits, so a test that crashes leaves nothing running.
    """

    def __init__(self, command, log_path, env=None):
        self.command, self.log_path, self.env = list(command), Path(log_path), dict(env or {})
        self.child, self._log_start = None, 0
        self.log_path.touch()

    def launch(self, **options):
        """Starts `command` and returns immediately. `options` go to subprocess.Popen."""
        assert not self.running, f"{self.log_path.stem} is already running"
        for program in "setpriv", str(self.command[0]):
            need(program, self.env)
        with open(self.log_path, "ab") as log:
            self._log_start = log.tell()
            options = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log, "umask": 0o022} | options
            self.child = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *map(str, self.command)], env=environment(self.env), **options)
        return self

    @property
    def pid(self):
        return self.child.pid

    @property
    def running(self):
        return self.child is not None and self.child.poll() is None

    def send(self, number):
        self.child.send_signal(number)

    def pause(self):
        """Returns when the process has stopped. Its other threads keep running until the main thread has received the signal."""
        self.send(signal.SIGSTOP)
        wait_for(lambda: not self.running or "stop" in self._status("State"), f"{self.log_path.stem} to pause")

    def resume(self):
        self.send(signal.SIGCONT)

    def wait(self, timeout=TIMEOUT):
        """Waits for the process to exit, and returns its exit code, or minus the signal that killed it."""
        wait_for(lambda: not self.running, f"{self.log_path.stem} to exit", timeout)
        return self.child.returncode

    def stop(self, number=signal.SIGTERM):
        """Sends a signal if the process is running, waits for it to exit, and returns its exit code."""
        if self.child is None:
            return None
        self.send(number)
        return self.wait()

    def kill(self):
        return self.stop(signal.SIGKILL)

    @property
    def log(self):
        """The output since the last launch."""
        return self.log_path.read_bytes()[self._log_start:].decode(errors="replace")

    @property
    def full_log(self):
        """The output of every launch."""
        return self.log_path.read_bytes().decode(errors="replace")

    @property
    def last_line(self):
        return (self.log.splitlines() or [""])[-1]

    @property
    def records(self):
        """The complete JSON lines of `log`, parsed."""
        return [json.loads(line) for line in self.log.split("\n")[:-1] if line.startswith("{")]

    def wait_for_log(self, pattern, timeout=TIMEOUT):
        """Waits until `log` matches a regular expression, and returns the match. Fails early if the process exits."""
        def search():
            running, match = self.running, re.search(pattern, self.log, re.MULTILINE)
            assert match or running, f"{self.log_path.stem} exited with {self.child.returncode} and did not log {pattern!r}:\n{self.log[-2000:]}"
            return match
        return wait_for(search, f"{self.log_path.stem} to log {pattern!r}", timeout)

    def sanitizer_report(self):
        """Returns the first report of ASan, UBSan or TSan in the log, or None."""
        log = self.full_log if self.log_path.exists() else ""
        match = SANITIZER_REPORT.search(log)
        return match and log[match.start():][:6000]

    def memory(self, field="VmHWM"):
        """Returns a figure of /proc/PID/status in bytes. The default is the peak resident size."""
        return int(self._status(field).split()[0]) << 10

    def _status(self, field):
        return re.search(rf"{field}:\s*(.*)", Path(f"/proc/{self.pid}/status").read_text())[1]

    def cpu_seconds(self):
        return time.clock_gettime(~self.pid << 3 | 2)  # This is the clock that clock_getcpuclockid() returns on Linux.

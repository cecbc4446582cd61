"""The owner of a test's directories, ports and processes."""
import contextlib
import ctypes
import functools
import itertools
import multiprocessing
import os
import shutil
import signal
import tempfile
from pathlib import Path

from .certificates import Certificates, MutualTls
from .cluster import Cluster
from .member import Member
from .ports import Ports
from .process import Process
from .programs import TRUSS

PR_SET_PDEATHSIG = 1


class Lab:
    """Starts processes, and on exit kills them and removes their files. Files go below `parent`, or the temporary directory."""

    def __init__(self, parent=None):
        self.processes = []
        self._parent, self._cleanup, self._ports, self._numbers = parent, contextlib.ExitStack(), Ports(), itertools.count(1)
        self.dir = self._make_dir(parent)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with self._cleanup, contextlib.closing(self._ports):
            self.finish()

    def finish(self):
        """Kills all processes, and fails if any of them has logged a sanitizer report in any of its launches."""
        for process in self.processes:
            process.kill()
        reports = [report for process in self.processes if (report := process.sanitizer_report())]
        assert not reports, reports[0]

    def defer(self, function, *arguments):
        """Calls a function on exit, after all processes have been killed."""
        self._cleanup.callback(function, *arguments)

    def port(self):
        return self._ports.take()

    def unique_path(self, stem, suffix="", in_memory=False):
        """Returns a path that does not exist yet."""
        return (self._memory_dir if in_memory else self.dir) / f"{stem}-{next(self._numbers)}{suffix}"

    def write(self, name, content):
        """Writes text or bytes to a file in `dir`, and returns its path."""
        path = self.dir / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        return path

    def spawn(self, *command, env=None, **options):
        """Starts any program in the background. `options` go to subprocess.Popen."""
        self.processes.append(Process(command, self.unique_path(Path(command[0]).name, ".log"), env))
        return self.processes[-1].launch(**options)

    def fork(self, function):
        """Calls a function in a child process. The child outlives the programs and any cleanup that is deferred later, even after Ctrl-C."""
        def body():
            ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
            for number in signal.SIGINT, signal.SIGTERM:
                signal.signal(number, signal.SIG_IGN)
            function()
        child = multiprocessing.get_context("fork").Process(target=body)
        child.start()
        self.defer(child.join)
        self.defer(child.kill)

    def member(self, kind=TRUSS, *flags, start=True, **options):
        """Returns a single-member cluster that serves, or with start=False one that has not been launched. See Member for `options`."""
        member = Member(self, kind, flags, **options)
        self.processes.append(member)
        return member.start() if start else member

    def cluster(self, *kinds, flags=(), start=True, **options):
        """Returns a cluster with one member of each of `kinds`."""
        cluster = Cluster(self, kinds, flags, **options)
        return cluster.start() if start else cluster

    @functools.cached_property
    def certificates(self):
        return Certificates(self.dir / "certificates")

    @functools.cached_property
    def mutual_tls(self):
        """Pass this as tls= to member() or cluster()."""
        return MutualTls(self.certificates)

    def log_tails(self, lines=6):
        """Returns the end of each recent process's log, for a failure report."""
        logs = [(process, process.full_log.splitlines()) for process in self.processes[-6:] if process.log_path.exists()]
        return "\n".join(f"{process.log_path.stem}: {line[:400]}" for process, log in logs for line in log[-lines:])

    @functools.cached_property
    def _memory_dir(self):
        """Cluster tests keep their data in memory if there is enough of it, because syncs are half of their run time."""
        usable = not self._parent and "TMPDIR" not in os.environ and os.access("/dev/shm", os.W_OK)
        return self._make_dir("/dev/shm") if usable and shutil.disk_usage("/dev/shm").free > 4 << 30 else self.dir

    def _make_dir(self, parent):
        path = Path(tempfile.mkdtemp(prefix="truss-", dir=parent))
        self.defer(shutil.rmtree, path, True)
        return path

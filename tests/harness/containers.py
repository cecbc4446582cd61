"""Real limits on the CPU time and the memory of a program."""
import os
from pathlib import Path

from . import Unavailable


def container(lab, name, millicores, megabytes):
    """Creates cgroups with these limits below those of this process, and returns the command prefix that runs a program in them."""
    entries = (line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines())
    own, wrapper = {controller: path for _, controllers, path in entries for controller in controllers.split(",")}, []
    for controller, setting, value in ("cpu", "cfs_quota_us", millicores * 100), ("memory", "limit_in_bytes", megabytes << 20):
        if controller not in own:
            raise Unavailable(f"no {controller} controller of cgroup v1 here")
        group = Path(f"/sys/fs/cgroup/{controller}{own[controller]}/truss-{os.getpid()}-{name}")
        group.mkdir()
        lab.defer(group.rmdir)
        (group / f"{controller}.{setting}").write_text(str(value))
        wrapper += ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(group / "cgroup.procs")]
    return wrapper

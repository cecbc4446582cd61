"""Runs the commands that the tools print after `next:`, as an operator would."""
import os
import re

from harness import BIN, ETCD, run


def type_in(lab, command, **env):
    """Runs a printed command in a shell, because its quoting is part of what is tested. Accepts any exit code."""
    return run("bash", "-c", command, cwd=lab.dir, env={"PATH": f"{BIN}:{ETCD.program.parent}:{os.environ['PATH']}"} | env, code=None)


def next_command(result):
    return ["", *re.findall(r"^next: (.*)", result.output, re.MULTILINE)][-1]


def last_resort(result):
    """Returns the command that makes a new cluster of a member with peers, which no `next:` line may do."""
    assert not next_command(result)
    return re.search("Only if the cluster is lost.*`(.*)`", result.output)[1]


def follow(lab, result):
    """Runs each next command until none is left, and returns the commands with their results."""
    steps = []
    while command := next_command(result):
        assert len(steps) < 5, f"the commands do not end: {[step[0] for step in steps]}"
        result = type_in(lab, command)
        assert result.code in (0, 1) or next_command(result), f"{command} exited with {result.code} and has no next command:\n{result.output}"
        steps.append((command, result))
    return steps

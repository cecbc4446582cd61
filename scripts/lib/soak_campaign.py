"""Runs the parts of scripts/soak, each in its own process, and saves their logs and results. It starts in the repository's root."""

import argparse
import contextlib
import fcntl
import hashlib
import itertools
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from dataclasses import asdict, dataclass, replace
from pathlib import Path

import soak_rules as rules

STATE = Path("build/soak")
WHOLE_LOG = Path("build/soak.log")
PAGE = Path("docs/internals/testing.md")
RUN_ID = os.urandom(8).hex()


@dataclass(frozen=True)
class Job:
    name: str  # The name of the row.
    arguments: list[str]
    size: str
    is_recorded: bool = True

    def path(self, suffix: str) -> Path:
        return STATE / (self.name.replace(" --level ", "-") + suffix)


def plan(name: str, options: list[str]) -> Job:
    if name not in rules.PARTS:
        raise ValueError(f'unknown part "{name}"; see ./scripts/soak --help')
    part = rules.PARTS[name]
    amount = part.amount(os.environ)
    if name != "upstream":
        return Job(name, [name, str(amount)], part.size.format(amount=amount, percent=rules.percent(os.environ)))
    parser = argparse.ArgumentParser(prog="scripts/soak upstream", add_help=False)
    parser.add_argument("--runs", type=int, default=amount)
    parser.add_argument("--level", choices=["3.6", "3.7"], default="3.7")
    parser.add_argument("--dir")
    parser.add_argument("--tests")
    given = parser.parse_known_args(options)[0]
    size = part.size.format(amount=given.runs) + ", programs from `--dir`" * bool(given.dir)
    return Job(name if given.level == "3.7" else f"{name} --level {given.level}", [name, str(amount), *options], size, not given.tests)


def git(*arguments: str) -> str:
    return os.fsdecode(subprocess.run(["git", *arguments], capture_output=True, check=False).stdout)


def source_paths(*command: str) -> list[Path]:
    return [Path(path) for path in git(*command, "-z").split("\0") if path and not rules.is_documentation(path)]


def read_sources() -> rules.Sources:
    commit = git("rev-parse", "--short=8", "HEAD").strip()
    if not commit:  # Without Git, no saved result is known to be current.
        return rules.Sources("unknown", RUN_ID, False)
    untracked, digest = source_paths("ls-files", "-o", "--exclude-standard"), hashlib.sha256()
    for path in sorted(filter(Path.is_file, source_paths("ls-files") + untracked)):
        digest.update(bytes(path) + bytes([0, os.access(path, os.X_OK)]) + hashlib.sha256(path.read_bytes()).digest())
    return rules.Sources(commit, digest.hexdigest(), bool(untracked or source_paths("diff", "--name-only", "--no-renames", "HEAD")))


def load(job: Job) -> rules.Result | None:
    try:
        fields = json.loads(job.path(".json").read_text())
        return rules.Result(rules.Sources(**fields.pop("sources")), **fields)
    except (FileNotFoundError, ValueError, KeyError, TypeError):
        return None


def write_atomically(path: Path, text: str) -> None:
    with open(f"{path}.new", "w") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    os.replace(file.name, path)


def record(job: Job, result: rules.Result) -> None:
    if job.is_recorded:
        with open(STATE / "lock", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # Another command may be running another part.
            write_atomically(job.path(".json"), json.dumps(asdict(result)))
            write_atomically(PAGE, rules.with_results(PAGE.read_text(), {job.name: result}))


def show(output: bytes) -> None:
    with WHOLE_LOG.open("ab") as log:
        for stream in log, sys.stdout.buffer:
            stream.write(output)
            stream.flush()


def say(text: str) -> None:
    show(f"truss: {text}\n".encode())


def execute(job: Job) -> tuple[str, str]:
    """Returns the part's verdict. The part writes to a file, because a process that it leaves behind would keep a pipe open."""
    log = job.path(time.strftime("-%Y%m%d-%H%M%S.log", time.gmtime()))
    say(f"=== {job.name} ({job.size}); the log is {log}")
    environment = os.environ | {"TRUSS_SOAK_PERCENT": str(rules.percent(os.environ))}
    with log.open("ab") as writer, log.open("rb") as reader, tempfile.NamedTemporaryFile("r", errors="replace") as report:
        reader.seek(0, os.SEEK_END)
        child = subprocess.Popen(["scripts/lib/soak-part", report.name, *job.arguments], stdout=writer, stderr=writer, env=environment)
        try:
            while child.returncode is None:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    child.wait(1)
                show(reader.read())
        finally:
            child.terminate()
        return rules.verdict(child.returncode, report.read().replace(f"{Path.cwd()}/", ""))


def run(job: Job, may_resume: bool) -> rules.Result:
    sources, result = read_sources(), load(job)
    if may_resume and result and rules.still_counts(result, sources, job.size):
        say(f"=== {job.name} has already {result.status}; to repeat it, name it or delete {STATE}")
    else:
        result, start = rules.Result(sources, job.size, earlier_failures=rules.failures_so_far(result, sources)), time.monotonic()
        record(job, result)  # This row remains if the campaign is killed.
        status, detail = execute(job)
        if read_sources().digest != sources.digest:
            sources = replace(sources, digest="")
        result = replace(result, sources=sources, status=status, detail=detail, seconds=round(time.monotonic() - start))
    record(job, result)
    return result


def main(arguments: list[str]) -> int:
    names = list(itertools.takewhile(lambda word: not word.startswith("-"), arguments))
    options = arguments[len(names):]
    if options and "upstream" not in names:
        raise ValueError('only the part "upstream" takes options; see ./scripts/soak --help')
    if {"-h", "--help"} & set(options):
        return subprocess.call(["tests/upstream/run", "--help"])
    jobs = [plan(name, options) for name in names or rules.PARTS]
    STATE.mkdir(parents=True, exist_ok=True)
    WHOLE_LOG.write_text("")
    results = [run(job, may_resume=not names) for job in jobs]
    say("=== summary")
    for job, result in zip(jobs, results):
        say(rules.row(job.name, result))
    statuses = [result.status for result in results]
    show(b"%d passed, %d failed, %d skipped\n" % tuple(map(statuses.count, (rules.PASSED, rules.FAILED, rules.UNAVAILABLE))))
    return 0 if rules.succeeded(statuses, bool(os.environ.get("CI"))) else 1


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sys.exit(main(sys.argv[1:]))
    except ValueError as error:
        print(f"truss: {error}", file=sys.stderr)
        sys.exit(2)
    except KeyboardInterrupt:
        print("truss: interrupted; ./scripts/soak resumes with the unfinished parts", file=sys.stderr)
        sys.exit(130)

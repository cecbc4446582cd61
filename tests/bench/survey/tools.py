"""The survey's rows for the tools."""
import dataclasses
import functools
import os
import re
import signal
import subprocess
from pathlib import Path

from .data import load
from .meter import Meter, settle, shell, start, stop, time_tool, wait_for

# Shell commands that extract a result.
LINES, KEYS = "wc -l <out", "grep -ac ^/registry/ out"
STATUS = "grep -oE '\"(hash|revision)\": ?[0-9]+' out | tr -d ' '"
HASH = "grep -oE '\"hash\": ?[0-9]+' out | tr -d ' '"
CONTENT = "truss/snapctl hashkv -o json $(find new -name db -o -name '*.snap' -size +99) | grep -oE '\"hash\": ?[0-9]+'"
ENTRIES = "grep -acP '^ *\\d+\\t *\\d+\\t(norm|conf)' out"

SNAPSHOT, DB = "old.snap", "stopped/member/snap/db"
HEAVY = 4  # The limit for salvage, repair, drills, replays and compression, in hashes of the input.
BASE_BACKUP, FOLLOWING = "snapctl archive, base backup", "snapctl archive, following writes"


@dataclasses.dataclass
class Job:
    name: str
    command: str
    input: str  # The files whose hashing is the reference. For an archive or an endpoint, that is a snapshot of the same data.
    peer: str | None = None  # A command that does the same job.
    result: str | None = None
    peer_result: str | None = None  # If it differs from `result`.
    hashes: int = 2


def endpoint_jobs(data, url):
    """Both sides use the same member, and only the tool is measured. Each build undeletes a namespace of its own."""
    etcdctl, undelete = f"etcdctl --endpoints {url} --command-timeout 10m", f"snapctl undelete --endpoints {url} --prefix /registry/pods"
    return [Job("snapctl save", f"snapctl save new/a.snap --endpoints {url}", SNAPSHOT, f"{etcdctl} snapshot save new/a.snap", CONTENT),
            Job("snapctl get, endpoint", f"snapctl get {url} --prefix /", SNAPSHOT, f"{etcdctl} get --prefix /", KEYS),
            Job("snapctl get 1 key, endpoint", f"snapctl get {url} {data.one_key}", SNAPSHOT, f"{etcdctl} get {data.one_key}", KEYS),
            Job("snapctl diff, file and endpoint", f"snapctl diff old.snap {url}", f"{SNAPSHOT} {SNAPSHOT}", result=LINES),
            Job("snapctl history 1 key, endpoint", f"snapctl history {url} {data.one_key}", SNAPSHOT, result=LINES),
            Job("snapctl undelete 1%, from file", f"{undelete}/ns-9@0/ --from old.snap", SNAPSHOT),
            Job("snapctl undelete 1%, from history", f"{undelete}/ns-9@2/", SNAPSHOT)]


def snapshot_jobs(data):
    status, restore = "etcdutl snapshot status -w json old.snap", "restore --data-dir new/d old.snap"
    return [Job("snapctl status", "snapctl status -o json old.snap", SNAPSHOT, status, STATUS),
            Job("snapctl verify", "snapctl verify old.snap", SNAPSHOT, status),
            Job("snapctl hashkv", f"snapctl hashkv -o json {DB}", DB, f"etcdutl hashkv -w json new/{DB}", HASH),
            Job("snapctl restore", f"snapctl {restore}", SNAPSHOT, f"etcdutl snapshot {restore} --bump-revision 1000000000 --mark-compacted"),
            Job("snapctl restore, same revisions", f"snapctl {restore} --keep-revisions", SNAPSHOT, f"etcdutl snapshot {restore}", CONTENT),
            Job("snapctl get", "snapctl get old.snap --prefix /", SNAPSHOT, result="cksum <out"),
            Job("snapctl get keys", "snapctl get old.snap --prefix / --keys-only", SNAPSHOT, result="cksum <out"),
            Job("snapctl get json", "snapctl get old.snap --prefix / -o json", SNAPSHOT, result="cksum <out"),
            Job("snapctl get 1 key", f"snapctl get old.snap {data.one_key}", SNAPSHOT, result="cksum <out"),
            Job("snapctl history", "snapctl history old.snap --prefix /", SNAPSHOT, result="cksum <out"),
            Job("snapctl diff, two files", f"snapctl diff old.snap {DB}", f"{SNAPSHOT} {DB}", result="cksum <out")]


def archive_jobs(data, revision):
    restore = "snapctl restore --data-dir new/d --from archive"
    return [Job(f"{name}, archive", command, SNAPSHOT, result=result, hashes=hashes) for name, command, result, hashes in (
        ("snapctl restore", restore, None, HEAVY),
        ("snapctl restore at a revision", f"{restore} --rev {revision} --keep-revisions", CONTENT, HEAVY),
        ("snapctl drill", "snapctl drill archive", None, HEAVY),
        ("snapctl get 1 key", f"snapctl get archive {data.one_key}", "cksum <out", HEAVY),
        ("snapctl history 1 key", f"snapctl history archive {data.one_key}", LINES, HEAVY),
        ("snapctl status", "snapctl status archive", None, 2),
        ("snapctl verify", "snapctl verify archive", None, 2),
        ("snapctl prune", "snapctl prune new/archive --keep 1h", None, 2))]


def database_jobs():
    dump, first = "etcd-dump-db iterate-bucket new/stopped key --decode", f"{2:016x}5f{0:016x}"
    return [Job(name, command, DB, *rest) for name, command, *rest in (
        ("boltctl check", f"boltctl check {DB}", f"bbolt check {DB}", "cat out"),
        ("boltctl info", f"boltctl info {DB}", f"bbolt info {DB}"),
        ("boltctl stats", f"boltctl stats {DB}", f"bbolt stats {DB}"),
        ("boltctl buckets", f"boltctl buckets {DB}", f"bbolt inspect {DB}"),
        ("boltctl keys", f"boltctl keys {DB} key", f"bbolt keys --format hex {DB} key", LINES),
        ("boltctl get", f"boltctl get --raw --hex-key {DB} key {first}", f"bbolt get --parse-format hex --format bytes {DB} key {first}",
         "head -c 100 out | cksum"),
        ("boltctl dump", f"boltctl dump {DB} key", dump, LINES),
        ("boltctl dump json", f"boltctl dump -o json {DB} key", dump, LINES),
        ("boltctl pages", f"boltctl pages {DB}", f"bbolt pages {DB}", "grep -cw leaf out"),
        ("boltctl page", f"boltctl page {DB} 0", f"bbolt page {DB} 0"),
        ("boltctl scan", f"boltctl scan {DB}", "etcd-dump-db scan-keys stopped 0"),
        ("boltctl top", f"boltctl top {DB}", None, "cksum <out"),
        ("boltctl plot", f"boltctl plot {DB} --to new/a.svg"),
        ("boltctl freelist show", f"boltctl freelist show {DB}", f"bbolt pages {DB}"),
        ("boltctl compact", f"boltctl compact {DB} --to new/db", f"bbolt compact -o new/db {DB}", CONTENT),
        ("boltctl compact in place", "boltctl compact --in-place new/stopped", "etcdutl defrag --data-dir new/stopped", CONTENT),
        ("boltctl salvage", f"boltctl salvage {DB} --to new/db", None, CONTENT, None, HEAVY),
        ("boltctl surgery rebuild-freelist", f"boltctl surgery rebuild-freelist {DB} --to new/db",
         f"bbolt surgery freelist rebuild {DB} --output new/db", CONTENT),
        ("boltctl surgery revert-meta", f"boltctl surgery revert-meta {DB} --to new/db", f"bbolt surgery revert-meta-page {DB} --output new/db"),
        ("walctl migrate", "walctl migrate --force --target-version 3.6 new/stopped",
         "etcdutl migrate --force --target-version 3.6 --data-dir new/stopped", CONTENT))]


def directory_jobs(data, state):
    """`state` is `stopped`, or `killed` for a member whose WAL has writes that its database lacks."""
    wal = f"{state}/member/wal/*.wal"
    both, logs = f"{wal} {state}/member/snap/db", f"etcd-dump-logs --start-index 0 {state}"
    replay = HEAVY if state == "killed" else 2
    jobs = [Job("walctl info", f"walctl info {state}", wal),
            Job("walctl verify", f"walctl verify {state}", wal),
            Job("walctl log 1%", f"walctl log --prefix /registry/pods/ns-01/ {state}", wal, result=LINES),
            Job("walctl top", f"walctl top {state}", wal),
            Job("walctl history", f"walctl history {state} {data.one_key}", both, result=LINES),
            Job("walctl fsck", f"walctl fsck {state}", both),
            Job("walctl repair", f"walctl repair new/{state}", both, hashes=HEAVY),
            Job("walctl survey", f"walctl survey {state}", both),
            Job("walctl reset-members", f"walctl reset-members new/{state} --initial-cluster a=http://127.0.0.1:1", both, hashes=replay),
            Job("snapctl cut", f"snapctl cut {state} new/a.snap", both, result=CONTENT, hashes=replay),
            Job("snapctl status", f"snapctl status -o json {state}", both, result=STATUS, hashes=replay),
            Job("snapctl verify", f"snapctl verify {state}", both),
            Job("snapctl get 1 key", f"snapctl get {state} {data.one_key}", both, result="cksum <out", hashes=replay),
            Job("snapctl restore", f"snapctl restore {state} --data-dir new/d", both, hashes=replay)]
    if state == "stopped":
        jobs += [Job("walctl dump", f"walctl dump {state}", wal, logs, ENTRIES),
                 Job("walctl dump fields", f"walctl dump --fields {state}", wal, logs, ENTRIES),
                 Job("walctl dump json", f"walctl dump -o json {state}", wal, logs, LINES, ENTRIES)]
    return [dataclasses.replace(job, name=f"{job.name}, {state}") for job in jobs]


def file_jobs(data, revision):
    return [*snapshot_jobs(data), *archive_jobs(data, revision), *database_jobs(), *directory_jobs(data, "stopped"), *directory_jobs(data, "killed")]


def names(data):
    return [BASE_BACKUP, FOLLOWING, *(job.name for job in endpoint_jobs(data, "") + file_jobs(data, 0))]


def time_hash(files):
    return time_tool("sha256sum " + shell(f"echo {files}"))


def add_jobs(table, data, jobs, **facts):
    time_peer, time_input = functools.cache(time_tool), functools.cache(time_hash)

    def measure(job, side):
        if side == "hash":
            return time_input(job.input)
        if side == "peer":
            return time_peer(job.peer, job.peer_result or job.result)
        if "@" not in job.command:
            return time_tool(f"{side}/{job.command}", job.result)
        return time_tool(side + "/" + re.sub(r"@(\d)", lambda digit: str(int(digit[1]) + table.builds.index(side)), job.command), runs=1)

    for job in jobs:
        sides = [*table.builds, "hash", *(["peer"] if job.peer else [])]
        table.add(job.name, data.name, functools.partial(measure, job), sides, hashes=job.hashes, **facts)


def add_versions(table):
    for program, peer in (("member", "etcd --version"), ("snapctl", "etcdutl version"), ("boltctl", "bbolt version"),
                          ("walctl", "etcd-dump-logs -h"), ("peerbench", "etcdctl version")):
        commands = {"peer": peer} | {build: f"{build}/{program} --version" for build in table.builds}
        table.add(f"{program} --version", "-", lambda side, commands=commands: time_tool(commands[side]))


def add_archiver(table, data, source):
    """Backs the source up continuously, while a tenth of its keys are overwritten. Returns a revision in between."""
    directories = {"truss": "archive", "before": "earlier-archive"}

    def wait_for_archive(build):
        command, wanted = ["truss/snapctl", "status", directories[build]], rf"last revision: +{source.revision()}\b"
        wait_for(lambda: re.search(wanted, subprocess.run(command, capture_output=True, text=True, check=False).stdout), pause=0.2)

    processes, base = {}, {"hash": time_hash(SNAPSHOT)}
    for build in table.builds:
        processes[build] = start(f"{build}/snapctl archive --to {directories[build]} --every 1s --endpoints {source.url}")
        meter = Meter(new=processes[build])
        wait_for_archive(build)
        base[build] = meter.stop()
    first = source.revision()
    processes["peer"] = start(f"etcdctl --endpoints {source.url} watch --prefix / --rev {first + 1}")
    meters = {side: Meter(process) for side, process in processes.items()}
    load("churn", data, source.url)
    for build in table.builds:
        wait_for_archive(build)
    settle([processes["peer"]])
    following = {side: meter.stop() for side, meter in meters.items()}
    for process in processes.values():
        stop(process)
    table.add(BASE_BACKUP, data.name, base.get, list(base), hashes=HEAVY)
    table.add(FOLLOWING, data.name, following.get)
    return (first + source.revision()) // 2


def copy_as_killed(data, source):
    """Kills the member, and copies it with an earlier database, because it commits too often for a kill to leave one reliably."""
    snapshots = None
    while snapshots != (snapshots := sorted(Path("stopped/member/snap").glob("*.snap"))):  # No crash leaves a snapshot ahead of the database.
        source.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, source.process.pid, os.WSTOPPED)
        shell(f"cp {DB} outdated.db")
        source.process.send_signal(signal.SIGCONT)
        load("trickle", data, source.url)
        settle([source.process])
    source.stop()
    shell("cp -a stopped killed && mv outdated.db killed/member/snap/db")


def add_rows(table, data, source):
    """`source` is a running member with the data set, and with its files in `stopped`. This function stops it."""
    revision = add_archiver(table, data, source)
    load("delete 1%", data, source.url)
    add_jobs(table, data, endpoint_jobs(data, source.url))
    copy_as_killed(data, source)
    member = source.time_start()
    source.stop(signal.SIGTERM)
    add_jobs(table, data, file_jobs(data, revision), member_mb=round(member.mb))

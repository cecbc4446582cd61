"""Scenarios in which the tools work on running members. $A and $B belong to different clusters, and nothing listens at $DOWN."""
from e2e.releases.behavior import effects
from e2e.releases.behavior.facts import documents, shape
from e2e.releases.behavior.files import EMPTY_SELECTORS
from e2e.releases.behavior.inputs import PATIENT, fill, save, start_archiver
from e2e.releases.behavior.member import TOP_ENUMERATED, TOP_IGNORED
from e2e.releases.behavior.observer import expand
from e2e.releases.behavior.servers import add_learner, lose_quorum, metric_facts, start_cluster
from harness import BIN, http, wait_for


def _prepare(observer):
    """Returns the clusters of $A and $B. The snapshot old.db has keys that $A has since changed or deleted, and $B is empty."""
    cluster, other = start_cluster(observer.lab), start_cluster(observer.lab)
    member = cluster[0]
    observer.variables |= {"A": member.endpoint, "B": other[0].endpoint, "DOWN": f"127.0.0.1:{observer.lab.port()}", "PATIENT": PATIENT}
    fill(member)
    save(member, observer.dir / "old.db")
    member.call("kv/deleterange", key=b"/registry/", range_end=b"/registry0")
    member.call("kv/deleterange", key=b"leased\xff")
    member.put("/app/k4", "changed")
    return cluster, other


def endpoints(observer):
    cluster, _ = _prepare(observer)
    _read(observer)
    save(cluster[0], observer.dir / "current.db")
    observer.variables["LEARNER"] = add_learner(cluster).endpoint
    observer.reads("snapctl {get|history|diff $A|diff current.db|diff old.db} $LEARNER $PATIENT")
    lose_quorum(cluster)
    observer.reads("snapctl {get|history|diff $A|diff current.db|diff old.db} $A $PATIENT # no quorum",
                   "snapctl undelete --only t --from old.db --to $A --command-timeout=1s # no quorum")
    _open_files_in_use(observer, cluster[0])


def _read(observer):
    observer.reads(
        "snapctl {get|history|diff old.db|diff $A|undelete --only /app/k3 -n --to} {$A $PATIENT|$DOWN}",
        "snapctl get {$A --keys-only|$A --rev 2|$DOWN,$A|$A,$B} $PATIENT",
        "snapctl diff $A $B $PATIENT",
        "snapctl {get $A|undelete --to $A -n --from old.db} $PATIENT " + EMPTY_SELECTORS,
        "snapctl undelete --to $A -n $PATIENT {|--prefix /|--prefix l|--only absent|--prefix ''|--prefix / --rev 60|--namespace shop}",
        "snapctl undelete --to $A -n $PATIENT --from old.db {--only absent|--prefix /} {|--if-changed skip|--if-changed overwrite}")
    observer.varies("snapctl save out.db --endpoints {$A $PATIENT|$DOWN --retries 0|$A --endpoints $B $PATIENT}", enumerated=r"\.endpoint")
    observer.varies("peerbench top --endpoints {$A $PATIENT|$A $PATIENT --period hour -n 1 --once|$DOWN}",
                    enumerated=TOP_ENUMERATED, ignored=TOP_IGNORED)


def _open_files_in_use(observer, member):
    """Pauses the member, so that it holds its locks but cannot change a file."""
    observer.variables["IN_USE"] = str(member.data)
    member.pause()
    observer.varies("snapctl {status|verify|get} $IN_USE", "snapctl cut $IN_USE copy.db {|--in-use}", "walctl repair $IN_USE",
                    "boltctl {check $IN_USE|compact $IN_USE --in-place}", ignored=r"\[\]")


def undelete(observer):
    """Notes which keys each command changes in each cluster. Every command starts with the same values."""
    members = {name: cluster[0] for name, cluster in zip(("$A", "$B"), _prepare(observer))}
    for line in expand(
            "snapctl undelete $PATIENT --to $A {--only /app/k3|--prefix / --from old.db --if-changed skip|--prefix '' --only /app/k3}",
            "snapctl undelete $PATIENT --from old.db --only /app/k4 --if-changed overwrite"
            " {--to $A|--to $A -n|--to $B|--endpoints $A --to $B|--to $B --endpoints $A|--endpoints $A --endpoints $B|--to $A,$B|--to $DOWN,$B}"):
        before = {name: member.items() for name, member in members.items()}
        observer.varies(line, enumerated=r"\.(step|refused|dryRun)")
        for name, member in members.items():
            observer.cases[line][f"keys written to {name}"] = {effects.on_keys(before[name], member.items())}
            _reset(member, before[name])


def _reset(member, items):
    for key, value in member.items().items():
        if key not in items:
            member.call("kv/deleterange", key=key.encode(errors="surrogateescape"))
        elif value != items[key]:
            member.put(key, items[key])


def archiver(observer):
    """Covers the commands that need a running archiver, or that compare an archive's times with the clock."""
    member, address = start_cluster(observer.lab)[0], f"127.0.0.1:{observer.lab.port()}"
    observer.variables["MEMBER"] = str(BIN / "member")
    fill(member)
    process = start_archiver(observer.lab, member, observer.dir / "live", "--listen-metrics", address)
    observer.varies("snapctl base-backup live")
    health = wait_for(lambda: (response := http(f"http://{address}/health")).status == 200 and response, "a healthy archiver")
    observer.note("archiver /health", shape(documents(health.text), r"\.health"))
    observer.note("archiver /metrics", metric_facts(http(f"http://{address}/metrics").text))
    observer.note("archiver SIGTERM", {"exit": {str(process.stop())}})
    observer.varies("snapctl base-backup live --timeout 1s", "snapctl status live --max-age {1s|1h}", "snapctl history live --since '1d ago'",
                    "snapctl drill {live --metrics drill.prom|live --max-age 1s|absent} --member $MEMBER",
                    "snapctl prune live {-n|--keep 1s --keep-bases 1 --trust-clock}", enumerated=r"\.sound")
    observer.note("drill --metrics", metric_facts((observer.dir / "drill.prom").read_text()))

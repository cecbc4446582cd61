"""Scenarios of the commands that measure a machine. Only facts that hold at any speed are kept."""
import re

from e2e.releases.behavior.facts import documents, shape
from e2e.releases.behavior.inputs import unpack
from e2e.releases.behavior.observer import expand
from e2e.releases.behavior.servers import start_cluster
from harness import BIN, is_listening, wait_for

NAMES = r"\.(name|unit|kind|schema|channel|direction)"
# Whether these arrays have elements depends on the results.
FINDINGS = r"\.(problems|notes|next|faults|low_ns|counts)\["
# The doctor omits these measures on a slow or busy machine.
OPTIONAL_MEASURES = re.compile("bandwidth|packet|retransmi|slow|backend commit")


def benchmarks(observer):
    lab, listener = observer.lab, observer.lab.port()
    unpack(observer.dir)
    observer.variables |= {
        "PEER": start_cluster(lab)[0].peer_url, "LISTENER": f"http://127.0.0.1:{listener}", "DOWN": f"http://127.0.0.1:{lab.port()}",
        "OWN": f"http://127.0.0.1:{lab.port()}", "MEMBER": str(BIN / "member"),
        "BRIEF": "--duration 100ms --warm-up 10ms", "SMALL": "--saturation 20ms --snapshot-size 1MiB --snapshots 1"}
    server = lab.spawn(BIN / "peerbench", "serve", "--listen", observer.variables["LISTENER"])
    wait_for(lambda: is_listening(listener), "peerbench serve to listen")
    soak_only = ["peerbench channels --limits --for 50ms"] if observer.reader else []  # This command needs ten seconds of CPU time.
    for line in expand(
            "peerbench channels {$BRIEF $SMALL|--for 300ms --target $PEER}", *soak_only,
            "peerbench link $LISTENER --listen $OWN --sizes 1KiB $BRIEF $SMALL",
            "peerbench mix $BRIEF {|--against $MEMBER --keep-data --scratch .}",
            "peerbench heartbeat --gaps 20 --snapshot-size 1MiB --heartbeat-interval 5ms",
            "boltctl bench . --keys 200 --commits 20"
            " {--no-freelist-sync both|--map-populate both --random-reads 99|--write-mode rnd --random-reads 9}"):
        result = observer.run(line)
        observer.note(line, _exit(result) | shape(documents(result.out), NAMES, FINDINGS))
    observer.note("peerbench serve SIGTERM", {"exit": {str(server.stop())}})
    observer.reads("peerbench compare report.json {report.json|notes.txt|absent}", "peerbench channels --target $DOWN",
                   "peerbench link {$PEER|$DOWN} --listen $OWN", "peerbench mix --duration soon")
    observer.varies("peerbench doctor --for 100ms --peers $DOWN", ignored=FINDINGS)
    _doctor(observer, "peerbench doctor --data-dir . --for 500ms --peers $PEER")


def _exit(result):
    """Exit code 1 reports a slow machine."""
    return {"exit": {"0 or 1" if result.code in (0, 1) else str(result.code)}}


def _doctor(observer, line):
    result = observer.run(line)
    checks = result.json["checks"]
    measures = {f"{check['name'].split()[0]}: {measure['name']} ({measure['unit']})" for check in checks for measure in check["measures"]}
    measures = {measure for measure in measures if not OPTIONAL_MEASURES.search(measure)}
    observer.note(line, _exit(result) | shape([result.json], r"\.(kind|schema)", FINDINGS) | {"measures": measures})

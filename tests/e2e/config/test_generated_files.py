"""A generated config file gives Truss the same settings as etcd 3.6, or Truss rejects it.

TRUSS_SEED selects other files, and TRUSS_ROUNDS their number.
"""
import collections
import json
import random
import re
import shutil

import pytest

from e2e.config.cases import ROUNDS, SEED
from e2e.config.generated_files import generate
from e2e.tls.second_port import status
from harness import TRUSS, ClientTls, etcd, wait_for
from harness.commands import GO_ENV
from harness.programs import etcd_program

# A misspelled key makes a server fall back to the default ports.
pytestmark = [pytest.mark.long, pytest.mark.isolated(fetch=lambda: etcd_program("etcd", "3.6"))]

COMPARED = ["name", "data-dir", "wal-dir", "heartbeat-interval", "election-timeout", "initial-election-tick-advance", "max-wals", "max-snapshots",
            "initial-advertise-peer-urls", "listen-peer-urls", "advertise-client-urls", "listen-client-urls", "host-whitelist", "initial-cluster",
            "initial-cluster-token", "quota-backend-bytes", "corrupt-check-time-interval", "auto-compaction-retention"]
# etcd starts with these mistakes, but not with the settings that the file's author meant.
STRICTER = re.compile(r"line \d+: .*(has no effect|is empty|which YAML treats as text|a second YAML document|<document start>)"
                      r"|needs --trusted-ca-file|would not keep any client out|no such file or directory")
SYNTAX_OR_SHAPE = re.compile(r"error converting YAML|error unmarshaling JSON")


def outcome(lab, kind, config, clients):
    """Returns the effective settings as a dict, or the output of a server that has exited."""
    directory = lab.unique_path(kind.name)
    directory.mkdir(0o700)
    server = lab.spawn(kind.program, "--config-file", config, env=GO_ENV, cwd=directory)

    def log():
        return server.log + "".join(path.read_text() for path in directory.iterdir() if path.is_file())
    wait_for(lambda: not server.running or "ready to serve client requests" in log(), "the server to start or to exit")
    if not server.running:
        return log()
    logged = json.loads(next(line for line in log().splitlines() if '"starting an etcd server"' in line))
    url = logged["listen-client-urls"][0]
    admitted = [name for name, context in clients.items() if url.startswith("https") and status(url + "/version", context) is not None]
    server.kill()
    files = sorted(path.name for path in directory.iterdir())
    shutil.rmtree(directory)  # Hundreds of preallocated WALs would fill the disk.
    return {name: logged[name] for name in COMPARED} | {"admitted": admitted, "files": files}


def test_same_settings_or_a_rejection(lab):
    ca = lab.certificates.ca("ca")
    server = lab.certificates.issue("server", ca)
    clients = {name: ClientTls(ca, lab.certificates.issue(f"client{number}", ca, subject=f"/CN={name}")).context
               for number, name in enumerate(["Example", "Example, Ltd", "stranger"])} | {"anonymous": ClientTls(ca).context}
    urls = f"https://127.0.0.1:{lab.port()}", f"http://127.0.0.1:{lab.port()}"
    counts, differences = collections.Counter(), []
    for number in range(ROUNDS):
        config = lab.write(f"{number}.yml", generate(random.Random(f"{SEED}/{number}"), *urls, server, ca))
        real, own = (outcome(lab, kind, config, clients) for kind in (etcd("3.6"), TRUSS))
        if isinstance(real, dict) and real == own:
            counts["same settings"] += 1
        elif isinstance(real, dict) and isinstance(own, str) and STRICTER.search(own):
            counts["only Truss rejects"] += 1
        elif isinstance(real, str) and isinstance(own, str) and (re.search(r": line \d+: ", own) or not SYNTAX_OR_SHAPE.search(real)):
            counts["both reject"] += 1
        else:
            differences.append(f"file {number} of TRUSS_SEED={SEED}: {config.read_bytes()}\netcd:  {str(real)[-900:]}\nTruss: {str(own)[-900:]}")
    print(dict(counts))
    assert not differences, "\n\n".join(differences)
    assert counts["same settings"] >= ROUNDS / 4 and counts["both reject"] >= ROUNDS / 10

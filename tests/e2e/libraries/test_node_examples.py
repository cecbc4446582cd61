"""Runs the examples of truss::replica::Node as the guide does. TRUSS_EXAMPLES names the directory of another build."""
import os
import re
import subprocess
from pathlib import Path

from harness.commands import run
from harness.polling import wait_for
from harness.programs import BIN

EXAMPLES = Path(os.environ.get("TRUSS_EXAMPLES", BIN))
PIPES = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0}


def ask(process, request):
    """Repeats a request while it fails, which an election on a busy machine can cause."""
    def attempt():
        process.child.stdin.write(f"{request}\n".encode())
        response = process.child.stdout.readline().decode()
        assert response, process.last_line
        return not response.startswith("error") and response
    return wait_for(attempt, request).strip()


def test_the_service_of_the_job_queue_fits_in_50_lines():
    source = (Path(__file__).parents[3] / "examples/job_queue.cc").read_text()
    assert len(re.search(r"^using namespace.*?(?=\nint main)", source, re.DOTALL | re.MULTILINE)[0].splitlines()) <= 50


def test_the_job_queue_survives_a_restart_of_all_nodes(lab):
    urls = [f"http://127.0.0.1:{lab.port()}" for _ in range(3)]
    nodes = [lab.spawn(EXAMPLES / "example-job-queue", number, lab.unique_path("queue"), *urls, "--new", **PIPES) for number in (1, 2, 3)]
    assert ask(nodes[0], "push first") == "queued"
    ask(nodes[0], "push first")
    size = ask(nodes[1], "size")
    for node in nodes:
        node.kill()
    assert nodes[0].launch(**PIPES).wait() == 1 and "already has a raft log" in nodes[0].log
    for node in nodes:
        node.command.remove("--new")
        node.launch(**PIPES)
    assert ask(nodes[2], "size") == size != "0"
    assert ask(nodes[2], "pop") == "first"


def test_the_key_value_store_grows_and_is_reset(lab):
    program, first, second = EXAMPLES / "example-key-value", lab.unique_path("store"), lab.unique_path("store")
    urls = [f"http://127.0.0.1:{lab.port()}" for _ in range(2)]
    run(program, "create", first, 1, urls[0])
    old = lab.spawn(program, "serve", first, **PIPES)
    assert ask(old, "put greeting hello world") == "ok"
    run(program, "join", second, 2, urls[1], urls[0])
    new = lab.spawn(program, "serve", second, **PIPES)
    assert ask(old, f"add 2 {urls[1]}") == "ok"
    for node in old, new:
        node.kill()
    run(program, "reset", second)
    assert ask(new.launch(**PIPES), "get greeting") == "hello world"
    assert ask(new, "status") == "leader 2, members 2"
    assert old.launch(**PIPES).wait() == 1 and "was removed" in old.log

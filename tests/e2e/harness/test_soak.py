"""Checks the rules of scripts/soak, and runs the script in a small repository whose builds and tests are stand-ins."""
import dataclasses
import re
import shutil

import pytest
import soak_rules as rules

from harness import SOURCE, run

SOURCES = rules.Sources("abc", "digest", False)
PAGE = "docs/internals/testing.md"
EMPTY_PAGE = "before\n<!-- scripts/soak: begin -->\n<!-- end -->\nafter\n"
STAND_INS = """
install_missing() { [ "$1" != "${UNINSTALLABLE:-}" ]; }
build() { [ "$1" != "${BROKEN:-}" ]; }
for name in provide_python oracle unpack_prometheus unpack_iperf3 unpack_load_balancers; do eval "$name() { :; }"; done
"""


@pytest.mark.parametrize("code, report, status, detail", [
    (0, "3 0 0\n", rules.PASSED, ""),
    (0, "3 0 2\ndev: SKIPPED: no Go\nSKIPPED: no Go\n", rules.PASSED, "2 of 5 tests skipped: no Go"),
    (1, "3 0 1\nSKIPPED: not allowed in CI\n", rules.FAILED, "exited with 1"),
    (1, "0 0 1\nSKIPPED: no Go\n", rules.UNAVAILABLE, "no Go"),
    (1, "0 1 1\nSKIPPED: no Go\n", rules.FAILED, "1 of 1 tests"),
    (0, "0 0 0\n", rules.FAILED, "no test ran"),
    (0, "", rules.FAILED, "a build or another step exited with 0"),
    (-9, "", rules.FAILED, "killed by signal 9"),
])
def test_the_verdict(code, report, status, detail):
    assert rules.verdict(code, report) == (status, detail)


@pytest.mark.parametrize("status, counts", [(rules.PASSED, True), (rules.FAILED, True), (rules.UNFINISHED, False), (rules.UNAVAILABLE, False)])
def test_only_a_finished_run_of_the_same_sources_and_size_counts(status, counts):
    saved = rules.Result(SOURCES, "5%", status)
    assert rules.still_counts(saved, dataclasses.replace(SOURCES, commit="later"), "5%") == counts
    assert not rules.still_counts(saved, dataclasses.replace(SOURCES, digest="other"), "5%")
    assert not rules.still_counts(saved, SOURCES, "100%")


def test_a_part_that_cannot_run_is_a_failure_alone_and_in_ci():
    assert rules.succeeded([rules.PASSED, rules.UNAVAILABLE], in_ci=False)
    assert not rules.succeeded([rules.PASSED, rules.UNAVAILABLE], in_ci=True)
    assert not rules.succeeded([rules.UNAVAILABLE], in_ci=False)


def test_a_variable_overrides_the_percentage():
    environments = [{}, {"SOAK_PERCENT": "5"}, {"SOAK_PERCENT": "5", "FUZZ_MINUTES": "2"}]
    assert list(map(rules.PARTS["fuzz"].amount, environments)) == [1800, 90, 120]


def test_a_result_replaces_only_its_own_row():
    page = rules.with_results(EMPTY_PAGE, {"fuzz": rules.Result(SOURCES, "9 s", rules.UNAVAILABLE, "a|b", 3723)})
    page = rules.with_results(page, {"lint": rules.Result(SOURCES, "complete")})
    assert {"before", r"| `fuzz` | abc | 9 s | 1:02:03 | cannot run (a\|b) |", "| `busy` | | | | not run |", "after"} < set(page.splitlines())


def test_the_table_and_the_help_list_every_part():
    page = (SOURCE / PAGE).read_text()
    assert rules.with_results(page, {}) == page
    assert re.findall(r"^  (\w\S*)", run(SOURCE / "scripts/soak", "--help").out, re.MULTILINE) == list(rules.PARTS)


class Repository:
    """A campaign here has only a few parts. Each test program runs the shell commands in the variable TEST."""

    def __init__(self, lab):
        self.dir = lab.dir
        shutil.copytree(SOURCE / "scripts", lab.dir / "scripts")
        shutil.copy(SOURCE / "CMakeLists.txt", lab.dir)
        self.append("scripts/lib/common.sh", STAND_INS)
        self.append("scripts/lib/soak_rules.py", "PARTS = {name: PARTS[name] for name in ('guest', 'upstream', 'sanitized', 'large')}\n")
        self.append("scripts/lib/tests.sh", "run_long_tests() { :; }\n")
        for program in "scripts/e2e", "tests/upstream/run":
            lab.write(program, '#!/bin/bash\neval "$TEST"\n').chmod(0o755)
        lab.write("scripts/image", "#!/bin/bash\n")
        lab.write(".gitignore", "/build/\n")
        lab.write(PAGE, EMPTY_PAGE)
        self.commit()

    def append(self, path, text):
        with open(self.dir / path, "a") as file:
            file.write(text)

    def commit(self):
        for words in ["init"], ["add", "."], ["-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-m", "test"]:
            run("git", *words, cwd=self.dir)

    def soak(self, *words, code=0, **env):
        """Returns the parts that began."""
        output = run(self.dir / "scripts/soak", *words, code=code, env=env, start_new_session=True).out
        return re.findall(r"=== (\S+) .*the log is", output)

    def row(self, name):
        return re.search(rf"\| `{name}` .*", (self.dir / PAGE).read_text())[0]


@pytest.fixture
def repository(lab):
    return Repository(lab)


def test_a_killed_campaign_resumes_until_the_sources_change(repository):
    assert repository.soak(code=-9, TEST="[[ $0 != *upstream* ]] || kill -9 0", TMPDIR=repository.dir / ".git") == ["guest", "upstream"]
    assert "failed" in repository.row("upstream") and "not run" in repository.row("large")
    repository.commit()
    assert repository.soak() == ["upstream", "sanitized", "large"]
    assert repository.soak("guest") == ["guest"]
    assert "uncommitted" not in repository.row("guest")
    repository.append("new.cc", "\n")
    assert len(repository.soak()) == 4
    assert "uncommitted" in repository.row("guest")


def test_a_failed_build_fails_only_its_part_and_is_remembered(repository):
    repository.soak(code=1, BROKEN="dev")
    assert "| failed" in repository.row("sanitized") and "| passed |" in repository.row("large")
    assert repository.soak(code=1) == []
    repository.soak("sanitized")
    assert "passed; earlier failed runs: 1" in repository.row("sanitized")


@pytest.mark.parametrize("env, code, expected", [
    ({"UNINSTALLABLE": "guest"}, 1, "cannot run (the Debian packages"),
    ({"TEST": "echo SKIPPED: no $PWD/qemu; echo 0 passed, 0 failed, 4 skipped"}, 1, "cannot run (no qemu)"),
    ({"TEST": "echo SKIPPED: no Go; echo 3 passed, 0 failed, 1 skipped"}, 0, "passed (1 of 4 tests skipped: no Go)"),
    ({"TEST": "echo 3 passed, 0 failed, 0 skipped; exit 2"}, 1, "| failed"),
    ({"TEST": "touch new.cc"}, 0, "changed during the run"),
])
def test_the_row_says_what_happened(repository, env, code, expected):
    repository.soak("guest", code=code, **env)
    assert expected in repository.row("guest")


def test_another_level_or_a_selection_does_not_replace_the_row_of_etcds_tests(repository):
    repository.soak("upstream", "--level=3.6", "--runs", "7", TEST='[[ $* == *"--level=3.6 --runs 7" ]]')
    repository.soak("upstream", "--tests", "Lock")
    assert "7 robustness runs" in repository.row("upstream --level 3.6") and "not run" in repository.row("upstream")

"""The harness reports what happened: scenarios, skips and failures in namespaces are all counted."""
import textwrap

from harness import SOURCE, run

SCENARIO = """
    class TestStory(Scenario):
        variants = ["a", "b"]

        def prepare(self):
            self.seen = [self.variant]

        def test_first(self):
            self.seen.append(1)

        def test_second(self):
            assert self.seen == ["a", 1]

        def test_third(self):
            assert self.seen[-1] == 1
"""


def run_tests(lab, source, *arguments):
    lab.write("conftest.py", (SOURCE / "tests/e2e/conftest.py").read_text())
    path = lab.write("test_it.py", "import pytest\nfrom harness import *\nfrom harness.plugin import Scenario\n" + textwrap.dedent(source))
    return run(SOURCE / "scripts/e2e", path, *arguments, code=None)


def test_the_steps_after_a_failed_step_fail_too(lab):
    result = run_tests(lab, SCENARIO)
    assert (result.code, result.lines[-1]) == (1, "4 passed, 2 failed, 0 skipped")
    assert "not run, because the earlier step test_second failed" in result.out


def test_a_step_that_runs_alone_runs_the_earlier_steps_first(lab):
    assert run_tests(lab, SCENARIO, "-k", "test_second").lines[-1] == "1 passed, 1 failed, 0 skipped"


def test_unavailable_skips_with_its_reason(lab):
    result = run_tests(lab, "def test_it(): raise Unavailable('no moon')")
    assert (result.code, result.lines[-2:]) == (0, ["SKIPPED: no moon", "0 passed, 0 failed, 1 skipped"])


def test_a_failure_in_namespaces_is_reported(lab):
    result = run_tests(lab, "@pytest.mark.isolated\ndef test_it(): assert 1 + 1 == 3")
    assert "SKIPPED: no " in result.out or (result.code, result.lines[-1]) == (1, "0 passed, 1 failed, 0 skipped")


def test_a_long_test_fetches_its_programs_before_it_is_isolated(lab):
    result = run_tests(lab, """
        import os
        networks = []
        def note_network(): networks.append(os.readlink("/proc/self/ns/net"))

        @pytest.mark.long
        @pytest.mark.isolated(fetch=note_network)
        def test_it():
            note_network()
            assert len(set(networks)) == 2
    """, "-m", "long")
    assert "SKIPPED: no " in result.out or result.lines[-1] == "1 passed, 0 failed, 0 skipped"


def test_a_fault_outside_namespaces_is_rejected(lab):
    result = run_tests(lab, "from harness.faults import SmallDisk\ndef test_it(lab): SmallDisk(lab, lab.dir / 'disk', 1)")
    assert "this fault needs namespaces" in result.out


def test_a_sanitizer_report_fails_the_test(lab):
    result = run_tests(lab, "def test_it(lab): lab.spawn('echo', 'WARNING: Thread' + 'Sanitizer: data race').wait()")
    assert (result.code, result.lines[-1]) == (1, "0 passed, 1 failed, 0 skipped")


def test_a_sanitizer_report_outlasts_a_kill_and_a_restart(lab):
    result = run_tests(lab, """def test_it(lab):
    process = lab.spawn('sh', '-c', 'echo WARNING: Thread""Sanitizer: data race; exec sleep 600')
    process.wait_for_log('data race')
    process.kill()
    process.command = ['true']
    process.launch().wait()""")
    assert result.code == 1 and "AssertionError: WARNING: ThreadSanitizer" in result.out


def test_a_missing_system_program_skips_but_a_missing_path_fails(lab):
    result = run_tests(lab, "def test_name(): run('no-such-program')\ndef test_path(): run('/no/such/program')")
    assert result.lines[-2:] == ["SKIPPED: no-such-program is not installed", "0 passed, 1 failed, 1 skipped"]

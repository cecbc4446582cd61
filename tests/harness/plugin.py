"""Connects the harness to pytest: fixtures, scenarios, namespaces, skips and the closing count."""
import contextlib
import itertools
import json
import os
import traceback

import pytest
from _pytest.runner import runtestprotocol

from . import namespaces
from .lab import Lab
from .programs import ETCD_VERSIONS, Unavailable

# Parameters for a test that runs against etcd 3.4 every day, and against the newer releases in the long run.
NEWER_RELEASES = [pytest.param(release, marks=pytest.mark.long) for release in ETCD_VERSIONS]
EVERY_RELEASE = ["3.4", *NEWER_RELEASES]


@pytest.mark.usefixtures("scenario_state")
class Scenario:
    """A test class whose methods run in source order on one shared object, so that each step builds on the ones before it.

    Each step can still be selected alone: the earlier steps then run first, as its setup. After a step has failed, the later
    steps fail without running. Steps take no fixtures and no parameters. They use `self.lab` and what they store on `self`.

    To run the whole scenario once for each of several values, list them in `variants`. The current value is `self.variant`.
    """

    variants = ()

    def prepare(self):
        """Runs once, before the first step."""


def _open_lab():
    with Lab() as opened:
        yield opened


@pytest.fixture
def lab():
    yield from _open_lab()


@pytest.fixture(scope="class")
def class_lab():
    yield from _open_lab()


@pytest.fixture(scope="module")
def module_lab():
    yield from _open_lab()


@pytest.fixture(scope="class")
def scenario_state(request):
    with Lab() as opened:
        yield {"lab": opened, "variant": getattr(request, "param", None), "_steps_done": set(), "_failure": None}


def pytest_addoption(parser):
    parser.addoption("--allow-empty", action="store_true", help="exit with 0 if the markers deselect every test")


def pytest_sessionfinish(session, exitstatus):
    if exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED and session.config.option.allow_empty:
        session.exitstatus = pytest.ExitCode.OK


def pytest_generate_tests(metafunc):
    if metafunc.cls and issubclass(metafunc.cls, Scenario) and metafunc.cls.variants:
        metafunc.parametrize("scenario_state", metafunc.cls.variants, indirect=True, scope="class", ids=str)


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem):
    """Runs a step of a scenario, after the earlier steps that have not run yet."""
    scenario = pyfuncitem.instance
    if not isinstance(scenario, Scenario):
        return None
    scenario.__dict__ = pyfuncitem.funcargs["scenario_state"]
    if scenario._failure:
        step, error = scenario._failure
        if isinstance(error, (Unavailable, pytest.skip.Exception)):
            raise error
        pytest.fail(f"not run, because the earlier step {step} failed", pytrace=False)
    steps = dict.fromkeys(name for cls in reversed(type(scenario).__mro__) for name in vars(cls) if name.startswith("test"))
    for step in ["prepare", *steps]:
        if step not in scenario._steps_done:
            try:
                getattr(scenario, step)()
            except BaseException as error:
                scenario._failure = step, error
                raise
            scenario._steps_done.add(step)
        if step == pyfuncitem.originalname:
            return True


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    """Turns Unavailable into a skip, and adds the servers' logs to a failure."""
    report = (yield).get_result()
    if call.excinfo and call.excinfo.errisinstance(Unavailable):
        report.outcome, report.longrepr = "skipped", (str(item.path), 0, f"Skipped: {call.excinfo.value}")
    elif report.failed and "not run, because" not in str(call.excinfo and call.excinfo.value):
        values = list((getattr(item, "funcargs", None) or {}).values())
        values += [value.get("lab") for value in values if isinstance(value, dict)]
        report.sections += [("end of the logs", value.log_tails()) for value in values if isinstance(value, Lab)]


@pytest.hookimpl(tryfirst=True)
def pytest_runtestloop(session):
    """Runs the tests of each file. Those marked `isolated` run in a child process that has its own namespaces."""
    if session.config.option.collectonly or session.testsfailed:
        return None
    # Isolated tests come first, because a fork is unsafe once a test has started grpcio's threads.
    ordered = sorted(session.items, key=lambda item: not item.get_closest_marker("isolated"))
    for (_, isolated), group in itertools.groupby(ordered, lambda item: (item.path, bool(item.get_closest_marker("isolated")))):
        items = list(group)
        if isolated:
            _run_isolated(session.config, items)
            continue
        for item, following in itertools.zip_longest(items, items[1:]):
            session.config.hook.pytest_runtest_protocol(item=item, nextitem=following)
            if session.shouldfail:
                raise session.Failed(session.shouldfail)
    return True


def _fetch_programs(items):
    """Downloads what the long tests need, because their namespaces have no network."""
    markers = [item.get_closest_marker("isolated") for item in items if item.get_closest_marker("long")]
    for fetch in {marker.kwargs["fetch"] for marker in markers if marker.kwargs}:
        with contextlib.suppress(Unavailable, AssertionError):  # The test meets the same error, and reports it.
            fetch()


def _run_isolated(config, items):
    _fetch_programs(items)
    reader, writer = os.pipe()
    if (child := os.fork()) == 0:
        try:
            _run_in_child(config, items, open(writer, "w", buffering=1))
        except BaseException:
            traceback.print_exc()
            os._exit(1)
        os._exit(0)
    os.close(writer)
    with open(reader) as reports:
        for line in reports:
            config.hook.pytest_runtest_logreport(report=config.hook.pytest_report_from_serializable(config=config, data=json.loads(line)))
    if status := os.waitpid(child, 0)[1]:
        pytest.exit(f"the process that ran {items[0].path.name} ended with wait status {status}", returncode=1)


def _run_in_child(config, items, pipe):
    try:
        namespaces.enter()
    except Unavailable as reason:
        for item in items:
            item.add_marker(pytest.mark.skip(reason=str(reason)))
    for item, following in itertools.zip_longest(items, items[1:]):
        for report in runtestprotocol(item, log=False, nextitem=following):
            print(json.dumps(config.hook.pytest_report_to_serializable(config=config, report=report), default=str), file=pipe)


def pytest_unconfigure(config):
    """Prints the lines that scripts/test counts."""
    reporter = config.pluginmanager.get_plugin("terminalreporter")
    if not reporter or config.option.collectonly:
        return
    reports = reporter.stats.get
    for reason in sorted({report.longrepr[2] for report in reports("skipped", [])}):
        print(f"SKIPPED: {reason.removeprefix('Skipped: ')}")
    failed = {report.nodeid for report in reports("failed", []) + reports("error", [])}
    passed = {report.nodeid for report in reports("passed", [])} - failed
    print(f"{len(passed)} passed, {len(failed)} failed, {len(reports('skipped', []))} skipped")

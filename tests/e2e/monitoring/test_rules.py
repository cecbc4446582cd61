"""promtool accepts the alert rules and the metrics, and each alert has tests and a section in the manual."""
import re
from pathlib import Path

from e2e.backup.archive import Archive
from e2e.manual.pages import GUIDES, anchors
from e2e.monitoring.prometheus import ALERTS, RULES, promtool
from harness import TRUSS, http, wait_for

HERE = Path(__file__).parent
BASE_URL = '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}'


def test_the_rules_are_valid():
    assert f"{len(ALERTS) + 3} rules found" in promtool("check", "rules", "--lint-fatal", RULES).out


def test_the_unit_tests_of_the_rules_pass():
    assert "SUCCESS" in promtool("test", "rules", HERE / "rule_tests.yml").out


def test_each_alert_has_a_unit_test_and_a_test_of_its_fault():
    assert set(re.findall(r"Truss[A-Z]\w+", (HERE / "rule_tests.yml").read_text())) == set(ALERTS)
    tests = "".join((HERE / name).read_text() for name in ("test_alerts.py", "test_overload.py"))
    assert set(re.findall(r'wait_until_firing\("(\w+)"', tests)) == set(ALERTS)


def test_each_alert_links_to_its_own_section_of_an_installed_page():
    links = re.findall(r"runbook_url: '(.+)'", RULES.read_text())
    assert links == [f"{BASE_URL}/guides/alerts.md#{name.lower()}" for name in ALERTS]
    assert {name.lower() for name in ALERTS} <= anchors(GUIDES / "alerts.md")
    assert sorted(re.findall(r"^### (\w+)$", (GUIDES / "alerts.md").read_text(), re.MULTILINE)) == sorted(ALERTS)


def test_the_metrics_are_well_formed_and_documented(lab):
    member, archive, address = lab.member(TRUSS, "--auto-tls"), Archive(lab), f"127.0.0.1:{lab.port()}"
    archive.follow(member, "--listen-metrics", address)
    wait_for(lambda: http(f"http://{address}/health").status == 200, "the archiver to be healthy")
    archive.drill(member, "--metrics", lab.dir / "drill.prom")
    scrape = member.http("/metrics").text + http(f"http://{address}/metrics").text + (lab.dir / "drill.prom").read_text()
    # Exit code 3 stands for remarks on style. Some of etcd's names cause them, and Truss must keep those names.
    remarks = promtool("check", "metrics", stdin=scrape, code=3).err.splitlines()
    assert [remark for remark in remarks if remark.startswith("truss_")] == []
    exported = set(re.findall(r"^# TYPE (\w+)", scrape, re.MULTILINE)) | {"truss_diverging_keys", "etcd_network_active_peers"}  # These need peers.
    used = re.findall(r"\b((?:truss|etcd|process)_\w+?)(?:_bucket)?\b", RULES.read_text())
    assert set(used) - exported == {"truss_docs"}  # This is an external label.
    manual = (GUIDES / "monitoring.md").read_text() + (GUIDES / "continuous-backup.md").read_text()
    assert [name for name in exported if name.startswith("truss_") and not re.search(rf"`{name}[`{{]", manual)] == []

"""Runs every query of the Grafana dashboard against a Prometheus that scrapes two clusters in one job."""
import itertools
import json
import re
import time

import pytest

from e2e.backup.archive import Archive
from e2e.monitoring.prometheus import RULES, Prometheus, monitored_cluster, textfile_exporter
from harness import TRUSS, wait_for

DASHBOARD = json.loads(RULES.with_name("truss-dashboard.json").read_text())
PANELS = [panel for panel in DASHBOARD["panels"] if panel["type"] != "row"]
VARIABLES = DASHBOARD["templating"]["list"]


def expand(query, values):
    """Substitutes variables as Grafana does. A list of values becomes a regular expression."""
    def value(match):
        chosen = values[match[1]]
        return chosen if isinstance(chosen, str) else "(" + "|".join(one.replace(".", r"\\.") for one in chosen) + ")"
    return re.sub(r"\$(\w+)", value, query)


def choose_variables(prometheus, **chosen):
    """Runs the queries of the variables in order. A variable that is not in `chosen` gets all its options."""
    values = {"__rate_interval": "1m"}
    for variable in (variable for variable in VARIABLES if variable["type"] == "query"):
        selector, label = re.fullmatch(r"label_values\((.*), (\w+)\)", expand(variable["query"], values)).groups()
        options, name = prometheus.api(f"label/{label}/values", **{"match[]": selector}), variable["name"]
        assert options and chosen.get(name, options[0]) in options, name
        values[name] = chosen.get(name, options)
    return values


def test_the_panels_use_the_chosen_data_source_and_do_not_overlap():
    assert (VARIABLES[0]["name"], VARIABLES[0]["type"]) == ("datasource", "datasource")
    assert {part["datasource"]["uid"] for part in PANELS + VARIABLES[1:]} == {"${datasource}"}
    assert len({panel["id"] for panel in DASHBOARD["panels"]}) == len(DASHBOARD["panels"])
    areas = [panel["gridPos"] for panel in DASHBOARD["panels"]]
    cells = [cell for at in areas for cell in itertools.product(range(at["x"], at["x"] + at["w"]), range(at["y"], at["y"] + at["h"]))]
    assert len(set(cells)) == len(cells) and max(cells)[0] == 23


@pytest.mark.long
def test_every_query_returns_data_of_the_chosen_cluster(lab):
    cluster = monitored_cluster(lab, TRUSS, TRUSS, TRUSS, flags=["--auto-tls", "--metrics=extensive", f"--memory-limit={1 << 30}"]).start()
    other = monitored_cluster(lab, TRUSS, flags=["--auto-tls"]).start()
    archive, archiver, (exporter, drill_file) = Archive(lab), f"127.0.0.1:{lab.port()}", textfile_exporter(lab)
    archive.follow(cluster[0], "--listen-metrics", archiver, every="1s")
    archive.drill(cluster[0], "--metrics", drill_file)
    prometheus = Prometheus(lab, {"any name": [*cluster, *other], "backup": [archiver], "node": [exporter]})
    values = choose_variables(prometheus, cluster=f"{int(cluster[0].call('kv/range', key=b'k')['header']['cluster_id']):x}")
    assert sorted(values["instance"]) == sorted(member.instance for member in cluster)

    def series_with_numbers(query):
        cluster[0].put("key", "value")
        found = prometheus.api("query_range", query=query, start=time.time() - 10, end=time.time(), step=2)["result"]
        return [series["metric"] for series in found if series["values"][-1][1] != "NaN"]

    for panel in PANELS:
        for target in panel["targets"]:
            assert re.search(r'instance=~"\$(instance|archiver|drill)"', target["expr"]), panel["title"]
            query = expand(target["expr"], values)
            found = wait_for(lambda query=query: series_with_numbers(query), f"data in the panel {panel['title']}")
            legend = re.findall(r"{{(\w+)}}", target.get("legendFormat", ""))
            assert len({tuple(labels[name] for name in legend) for labels in found}) == len(found) or target.get("format") == "table", panel["title"]
            assert other[0].instance not in {labels.get("instance") for labels in found}

"""Runs Debian's Prometheus and promtool with the alert rules that Truss ships."""
import datetime
import json
import re
import sys
from urllib.parse import urlencode

from harness import SOURCE, Transient, Unavailable, http, run, wait_for

RULES = SOURCE / "packaging/monitoring/truss-alerts.yml"
ALERTS = re.findall(r"- alert: (\w+)", RULES.read_text())
PROGRAMS = SOURCE / "build/oracle/prometheus/root/usr/bin"
SECONDS = {"m": 60, "h": 3600, "d": 86400}
ONE_THREAD = {"GOMAXPROCS": "1"}


def program(name):
    if not (PROGRAMS / name).exists():
        raise Unavailable(f"Prometheus is not unpacked in {PROGRAMS}")
    return PROGRAMS / name


def promtool(*words, **options):
    return run(program("promtool"), *words, env=ONE_THREAD, **options)


def shortened_rules(speedup):
    """Returns the rules with every `for` and every range divided by `speedup`. Nothing else changes."""
    return re.sub(r"(for: |\[)(\d+)([mhd])\b", lambda time: f"{time[1]}{int(time[2]) * SECONDS[time[3]] // speedup}s", RULES.read_text())


def with_metrics_port(lab, member):
    """Gives a member that has not started a metrics port without TLS, and stores its address in `member.instance`."""
    member.instance = f"127.0.0.1:{lab.port()}"
    member.flags.append(f"--listen-metrics-urls=http://{member.instance}")
    return member


def monitored_cluster(lab, *kinds, flags=(), **options):
    """Returns a cluster with metrics ports and the default timeouts, which has not started."""
    cluster = lab.cluster(*kinds, flags=["--heartbeat-interval=100", "--election-timeout=1000", *flags], start=False, **options)
    for member in cluster:
        with_metrics_port(lab, member)
    return cluster


def textfile_exporter(lab):
    """Serves one file as node_exporter's textfile collector does. Returns the address and the path of the file."""
    path, port = lab.write("textfile/metrics", ""), lab.port()
    lab.spawn(sys.executable, "-m", "http.server", "--bind", "127.0.0.1", "--directory", path.parent, port)
    return f"127.0.0.1:{port}", path


def validity(start, end):
    """Returns the `valid` argument of Certificates.issue() for two times, which are in days from now."""
    now = datetime.datetime.now(datetime.UTC)
    return [f"{now + datetime.timedelta(days=days):%Y%m%d%H%M%SZ}" for days in (start, end)]


class Prometheus:
    """Scrapes its targets and evaluates the shortened rules every second. `jobs` maps job names to members or addresses."""

    def __init__(self, lab, jobs, speedup=30):
        jobs = {job: [getattr(target, "instance", target) for target in targets] for job, targets in jobs.items()}
        config = {"global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
                  "rule_files": [str(lab.write("rules.yml", shortened_rules(speedup)))],
                  "scrape_configs": [{"job_name": job, "static_configs": [{"targets": targets}]} for job, targets in jobs.items()]}
        self.address, self.speedup = f"127.0.0.1:{lab.port()}", speedup
        lab.spawn(program("prometheus"), f"--config.file={lab.write('prometheus.yml', json.dumps(config))}", "--scrape.discovery-reload-interval=1s",
                  f"--storage.tsdb.path={lab.unique_path('tsdb', in_memory=True)}", f"--web.listen-address={self.address}", env=ONE_THREAD)
        count = sum(map(len, jobs.values()))
        wait_for(lambda: len(self.query("count_over_time((up == 1)[1m:1s]) >= 3")) == count, "three scrapes of every target")

    def api(self, path, **parameters):
        response = http(f"http://{self.address}/api/v1/{path}?{urlencode(parameters)}")
        if response.status == 503:
            raise Transient("Prometheus is starting")
        assert response.status == 200, f"{parameters}: {response.text}"
        return response.json["data"]

    def query(self, expression):
        return self.api("query", query=expression)["result"]

    def firing(self, name):
        return [alert for alert in self.api("alerts")["alerts"] if alert["state"] == "firing" and alert["labels"]["alertname"] == name]

    def ever_fired(self):
        """Returns the name and the instance of each alert that has fired so far. Also checks that no rule fails."""
        assert [rule for group in self.api("rules")["groups"] for rule in group["rules"] if rule["health"] != "ok"] == []
        return {(found["metric"]["alertname"], found["metric"]["instance"]) for found in self.query('max_over_time(ALERTS{alertstate="firing"}[1h])')}

    def wait_until_firing(self, name, target, meanwhile=lambda: None, **labels):
        """Waits until an alert fires for a member or an address. `meanwhile` is called repeatedly, to keep up the fault."""
        labels["instance"] = getattr(target, "instance", target)

        def found():
            meanwhile()
            return [alert for alert in self.firing(name) if labels.items() <= alert["labels"].items()]
        summary = wait_for(found, f"{name} to fire with {labels}")[0]["annotations"]["summary"]
        assert labels["instance"] in summary and "<" not in summary and "  " not in summary, summary

    def wait_until_resolved(self, *names):
        wait_for(lambda: not any(map(self.firing, names)), f"{names} to end")

"""/ui, /top and `peerbench top` show the whole cluster and name its noisy clients, but only to those who may read all keys."""
import json
import os
import pty
import re
import signal
import socket
import subprocess

import pytest

from e2e.monitoring.prometheus import with_metrics_port
from harness import BIN, ETCD, TRUSS, b64, http, peerbench, truss, wait_for

HOSTILE = b"<img src=x>\xc2\x9b2J\xe2\x80\xae\xff"
ESCAPED = r"<img src=x>\u009b2J\u202e\xff"


def top(*members, flags=(), **options):
    return peerbench("top", "--endpoints", ",".join(member.client_url for member in members), *flags, **options)


def report(*members):
    return top(*members, flags=["-o", "json"]).json


def by_name(found):
    return {member["name"]: member for member in found["members"]}


def hold_watches(lab, member, key=b"/held/key", agent=b"watch-hoarder", count=5000):
    """Opens one watch stream with many watches. It stays open until the test ends."""
    body = json.dumps({"create_request": {"key": b64(key)}}).encode() * count
    link = socket.create_connection((member.host, member.client_port))
    lab.defer(link.close)
    link.sendall(b"POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nUser-Agent: %s\r\nContent-Length: %d\r\n\r\n%s" % (agent, len(body), body))
    received = b""
    while received.count(b'"created"') < count:
        chunk = link.recv(1 << 20)
        assert chunk, received[-500:]
        received += chunk


@pytest.mark.tsan
def test_all_views_name_the_noisy_client_of_another_member(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--enable-ui"], start=False)
    viewer = with_metrics_port(lab, cluster[0])
    cluster.start()
    for member in cluster:
        member.put("/calm/key", "v" * 100_000)
    assert "Noisy client" not in viewer.http("/ui").text + top(viewer).out
    hold_watches(lab, cluster[1])
    summary = "127.0.0.1 (watch-hoarder) holds 5,000 watches, mostly for /held/"
    wait_for(lambda: [noisy["summary"] for noisy in viewer.http("/top").json["noisy"]] == [summary], "the noisy client")
    assert summary in re.search(r"<h3>.*?</h3>", viewer.http("/ui").text)[0]
    assert top(viewer).lines[1] == f"Noisy client: {summary}"
    calm = next(entry for entry in report(viewer)["lastHour"]["prefixes"] if entry["prefix"] == "/calm/")
    assert calm["writes"] == 3 and calm["bytesIn"] == pytest.approx(300_000, rel=0.05)
    for path in "/ui", "/top":
        anonymous = http(f"http://{viewer.instance}{path}").text
        assert "a client holds 5,000 watches" in anonymous and "peerbench top" in anonymous
        assert not re.search("hoarder|/held/|/calm/", anonymous)


def test_a_cluster_with_etcd_and_a_member_that_goes_down(lab):
    cluster = lab.cluster(truss("3.4"), truss("3.4"), ETCD, start=False)
    first, second, upstream = cluster
    first.flags.append("--enable-ui")
    with_metrics_port(lab, second)
    cluster.start().make_leader(second)
    members = wait_for(lambda: (found := by_name(report(upstream)))[upstream.name]["databaseBytes"] and found, "the size of etcd's database")
    states = [("truss", "serving")] * 2 + [("etcd", "running")]  # A member that was short of CPU time is degraded for a while.
    wait_for(lambda: [(member["software"], member["state"]) for member in report(upstream)["members"]] == states, f"the states {states}")
    assert members[upstream.name]["etcdVersion"] == "3.4.23"
    assert all(member["databaseBytes"] > 0 and member["lag"] is not None for member in members.values())
    wait_for(lambda: re.findall(r'href="([^"]*)"', first.http("/ui").text) == [f"http://{second.instance}/ui"], "a link to Truss only")
    assert http(f"http://{second.instance}/ui").status == 200

    second.kill()
    cluster.leader()
    down = wait_for(lambda: by_name(report(second, first))[second.name]["down"], "the start of the outage")
    assert down["exact"] and "down since" in first.http("/ui").text
    events = " ".join(event["text"] for event in report(first)["events"])
    assert f"lost its connection to {second.name}" in events and "became the leader" in events
    first.kill()
    assert "add a Truss member" in top(upstream, code=5).err
    assert first.endpoint in top(first, code=3).err


def test_the_lag_of_a_stopped_leader_is_unknown(lab):
    cluster = lab.cluster(*[TRUSS] * 5)
    stopped = cluster.leader()
    stopped.kill()
    leader = cluster.leader()
    # The new leader never hears from the stopped one. The lag of a follower that stops later shows that the leader's view is current.
    follower = next(member for member in cluster if member not in (stopped, leader))
    revision = leader.put("key", "before")
    wait_for(lambda: follower.revision() == revision, "the follower to catch up")
    follower.kill()

    def members():
        leader.put("key", "after")
        found = by_name(leader.http("/top").json)
        return found[follower.name].get("lag") and found[follower.name]["state"] == "unreachable" and found
    assert wait_for(members, "the follower's lag")[stopped.name].get("lag") is None


def test_a_standard_terminal_shows_three_members_and_their_clients(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS)
    cluster[0].put("/busy/key", "value")
    screen, terminal = pty.openpty()  # A terminal of unknown size counts as 80 by 24.
    lab.defer(os.close, screen)
    lab.defer(os.close, terminal)
    subprocess.run([BIN / "peerbench", "top", "--once", "--endpoints", cluster[0].client_url], stdout=terminal, check=True)
    os.write(terminal, b"END")
    shown = b""
    while not shown.endswith(b"END"):
        shown += os.read(screen, 1 << 16)
    lines = shown.decode().splitlines()
    assert len(lines) <= 24 and max(map(len, lines)) <= 80, shown.decode()
    assert all(any(line.startswith(member.name) for line in lines) for member in cluster) and b"127.0.0.1" in shown and b"/busy/" in shown


def test_the_views_need_no_flag_and_the_page_says_which_it_needs(lab):
    member = lab.member()
    assert (response := member.http("/ui")).status == 404 and "--enable-ui" in response.text
    wait_for(lambda: member.http("/top").json["members"][0]["state"] == "serving", "the state")
    assert member.peer_http("/members/report").status == 412
    member.stop()
    member.launch("--enable-grpc-gateway=false")
    wait_for(lambda: top(member, code=None).code == 0, "the report")
    assert member.http("/top").status == 404


def test_the_page_reads_no_key(lab):
    member = lab.member(TRUSS, "--enable-ui")
    member.put("/some/key")
    before = member.metrics()["etcd_mvcc_range_total"]
    assert member.http("/ui").status == 200
    assert member.metrics()["etcd_mvcc_range_total"] == before


def test_only_a_user_who_may_read_every_key_gets_a_report(lab):
    member = lab.member(tls=lab.mutual_tls)
    tls = member.client_tls.flags
    for words in "user add root:secret", "user grant-role root root", "user add client:other", "auth enable":
        member.ctl(*words.split())
    assert "permission to read every key" in top(member, flags=tls, code=3).err  # The certificate names the user `client`.
    assert "cannot log in" in top(member, flags=[*tls, "--user=root:wrong"], code=3).err
    assert "certificate client" in top(member, flags=tls, env={"ETCDCTL_USER": "root:secret"}).out
    assert member.http("/top").status == 401
    assert member.http("/top", headers={"Authorization": "Basic " + b64("root:secret")}).json["lastHour"]["clients"]
    member.ctl("--user=root:secret", "user", "grant-role", "client", "root")
    assert "No client is noisy" in top(member, flags=tls).out


@pytest.mark.asan
def test_the_text_of_clients_stays_text_in_all_views(lab):
    member = lab.member(TRUSS, "--enable-ui")
    hold_watches(lab, member, key=b"/\x1b]0;title\x07/key", agent=HOSTILE)
    noisy = wait_for(lambda: member.http("/top").json["noisy"], "the noisy client")[0]
    assert (noisy["client"]["userAgent"], noisy["prefix"]) == (ESCAPED, r"/\x1b]0;title\a/")
    page = member.http("/ui").text
    assert "&lt;img src=x&gt;" in page and not re.search("<img|[\x1b\x9b\u202e]", page)

    screen, terminal = pty.openpty()
    lab.defer(os.close, screen)
    with subprocess.Popen([BIN / "peerbench", "top", "--endpoints", member.client_url, "--interval=100ms"], stdout=terminal) as live:
        os.close(terminal)
        shown = b""
        try:
            while shown.count(b"\x1b[J") < 3:  # Each refresh ends with this sequence.
                shown += os.read(screen, 1 << 16)
        finally:
            live.send_signal(signal.SIGINT)
    assert live.returncode == 130
    text = re.sub(rb"\x1b\[(H|J|2K|\?7[lh])|\r\n", b"", shown[:shown.rindex(b"\x1b[J")]).decode()
    assert ESCAPED in text and text.isprintable()


def test_small_requests_are_ranked_by_the_work_that_they_cause(lab):
    member = lab.member(TRUSS)
    for index in range(8):
        member.put(f"large/{index}", b"v" * 1_000_000)
    member.enable_auth()
    requests = {"auth/authenticate": {"name": "root", "password": "outdated"}, "auth/user/add": {"name": "app", "password": "example"},
                "maintenance/hash": {}}
    for path, request in requests.items():
        member.http(f"/v3/{path}", request, headers={"User-Agent": path, "Authorization": member.token})
    # This request is larger than the others, but the member rejects it without any measured work.
    member.http("/v3/kv/put", {"value": b"v" * 1000}, headers={"User-Agent": "cheap", "Authorization": member.token})
    ranking = json.dumps(json.loads(member.http("/top", headers={"Authorization": member.token}).text)["lastMinute"]["clients"])
    assert all(ranking.index(path) < ranking.index("cheap") for path in requests)


def test_a_member_without_a_leader_claims_neither_to_serve_nor_to_be_current(lab):
    cluster = lab.cluster(TRUSS, TRUSS)
    cluster[1].kill()
    wait_for(lambda: cluster[0].status()[1] == 0, "the loss of the leader")

    def own():
        return by_name(cluster[0].http("/top").json)[cluster[0].name]
    assert own().get("lag") is None
    # A fault takes precedence in the state, and a loaded machine causes faults for as long as it is loaded.
    wait_for(lambda: (now := own())["state"] == "no_leader" or (now["state"] == "degraded" and now["faults"]), "the state")


def test_leadership_transfers_are_no_fault(lab):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--enable-ui"])
    for member in cluster:  # The page counts from its first sample after the start.
        wait_for(lambda member=member: re.search("(is|became) the leader in term", member.http("/ui").text), "the first sample")
    for successor in [*cluster] * 2:
        cluster.make_leader(successor)
    for member in cluster:
        assert "The leader changed" not in member.http("/ui").text

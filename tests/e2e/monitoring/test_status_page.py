"""What an operator sees on /ui in headless Chromium during incidents. The tests' network namespace has only the loopback interface."""
import contextlib
import json
import re
import uuid
from http.client import HTTPConnection

import pytest

from e2e.monitoring.slow_link import SlowLink
from e2e.monitoring.test_top import top
from harness import ETCD, TRUSS, GatewayError, b64, etcd_program, run, truss, wait_for
from harness.browser import Browser, Tab
from harness.commands import ENV

pytestmark = pytest.mark.isolated


@pytest.fixture(scope="module")
def browser(module_lab):
    return Browser(module_lab)


@pytest.fixture
def open_page(browser, lab):
    with contextlib.ExitStack() as tabs:
        yield lambda member, path="/ui", **size: tabs.enter_context(Tab(browser, member.client_url + path, **size))


def refresh_until(tab, condition, what):
    """The page refreshes when its tab becomes visible, so this need not wait for the page's timer."""
    def check():
        tab.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
        return condition()
    return wait_for(check, what)


def shows(tab, pattern):
    return refresh_until(tab, lambda: re.search(pattern, tab.text), f"the page to show {pattern!r}")


def commands(tab, heading):
    """Waits for the finding with this heading, and returns its commands."""
    def found():
        boxes = tab.each(".find", "[e.innerText, ...[...e.querySelectorAll('code')].map(code => code.innerText)]")
        return next((box[1:] for box in boxes if heading in box[0]), None)
    return refresh_until(tab, found, heading)


def shell(command):
    run("sh", "-c", command, env={"PATH": f"{etcd_program('etcdctl').parent}:{ENV['PATH']}", "ETCDCTL_DIAL_TIMEOUT": "20s"})


def age(tab):
    match = re.search(r"Out of date: this is the state of (\d+) seconds? ago", tab.text)
    return int(match[1]) if match else 0


def alarm(member, kind):
    member.call("maintenance/alarm", action="ACTIVATE", memberID=member.id, alarm=kind)


def test_a_frozen_member_leaves_its_last_state_marked_as_old(lab, open_page):
    member = lab.member(TRUSS, "--enable-ui")
    tab = open_page(member)
    shows(tab, "No problems found")
    member.pause()
    wait_for(lambda: age(tab) >= 15, "the page to report its age without any action")
    assert "No problems found" not in tab.text and member.client_url in tab.text
    assert tab.evaluate("document.title") == "Out of date: s1 · Truss"
    member.resume()
    wait_for(lambda: "Out of date" not in tab.text, "the page to recover without any action")


def test_a_killed_member_leaves_the_links_to_the_others(lab, open_page):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--enable-ui"])
    killed, frozen, survivor = cluster
    tab, links = open_page(killed), [f"{member.client_url}/ui" for member in (frozen, survivor)]
    refresh_until(tab, lambda: tab.each("a", "e.href") == links, "the links")
    killed.kill()
    shows(tab, "Out of date.*cannot be reached")
    first = age(tab)
    wait_for(lambda: age(tab) > first, "the age to grow")
    assert tab.each("a", "e.href") == links
    tab.evaluate("scrollTo(0, 500)")
    assert tab.each("#old", "e.getBoundingClientRect().top") == [0]

    other = open_page(survivor, width=800)
    shows(other, "down (at least )?since")
    assert other.each(".members", "e.parentNode.scrollWidth - e.parentNode.clientWidth") == [0]
    assert max(other.each(".detail > bdi", "e.offsetHeight")) < 30, "an ID or a URL takes two lines"
    frozen.pause()
    text = shows(other, "(?s).*not responding.*|.*Unreachable members: m0, m1.*")[0]
    assert re.search("(do not respond:|Unreachable members: m0,) m1", text)


def test_a_refresh_keeps_scroll_positions_and_the_selection(lab, open_page):
    member = lab.member(TRUSS, "--enable-ui")
    alarm(member, "NOSPACE")
    tab = open_page(member, width=600)
    command = commands(tab, "NOSPACE")[0]
    tab.evaluate("""getSelection().selectAllChildren([...document.querySelectorAll('code')].find(e => e.innerText.includes('compaction')));
                    document.querySelector('.usage').parentNode.scrollLeft = 40""")
    alarm(member, "CORRUPT")  # Its finding is inserted above the selection.
    shows(tab, "(?s)CORRUPT alarm.*NOSPACE alarm")
    assert tab.evaluate("getSelection().toString()").strip() == command
    assert tab.each(".usage", "e.parentNode.scrollLeft")[0] == 40
    tab.evaluate("scrollTo(0, 300)")
    heading = tab.each("header")
    refresh_until(tab, lambda: tab.each("header") != heading, "the next refresh")
    assert tab.evaluate("scrollY") > 0


def test_a_selected_row_stays_selected_when_it_moves_up(lab, open_page):
    member = lab.member(TRUSS, "--enable-ui")
    member.put("/a/key", "x" * 500_000)
    member.put("/b/key", "x")
    tab = open_page(member)
    tab.evaluate("getSelection().selectAllChildren([...document.querySelectorAll('.usage td')].find(e => e.innerText == '/b/'))")
    for _ in range(4):
        member.put("/b/key", "x" * 1_000_000)
    shows(tab, r"(?s)/b/.*/a/.*Last hour")
    assert tab.evaluate("getSelection().toString()") == "/b/"


def test_a_refresh_keeps_the_query_and_dates_the_state_from_its_request(lab, open_page):
    member = lab.member(TRUSS, "--enable-ui")
    tab = open_page(member, "/ui?member=1")
    tab.evaluate("""const now = Date.now, send = fetch;
                    window.fetch = (url, options) => {  // The first response takes a minute, and no other arrives.
                        Object.assign(window, {url, fetch: () => new Promise(() => window.stalled = true)});
                        Date.now = () => now() + 60_000;
                        return send(url, options);
                    }""")
    assert refresh_until(tab, lambda: tab.evaluate("window.url"), "a refresh").endswith("/ui?member=1")
    refresh_until(tab, lambda: tab.evaluate("window.stalled"), "the next refresh")
    wait_for(lambda: age(tab) >= 60, "the age of the request")


def test_a_steady_delay_does_not_show_the_banner_between_refreshes(lab, open_page):
    tab = open_page(lab.member(TRUSS, "--enable-ui"))
    tab.evaluate("""const send = fetch;
                    window.clock = Date.now();
                    Date.now = () => clock;
                    window.fetch = (url, options) => {  // The first response takes 7 seconds, and no other arrives.
                        window.fetch = () => new Promise(() => window.stalled = true);
                        clock += 7000;
                        return send(url, options);
                    }""")
    refresh_until(tab, lambda: tab.evaluate("window.stalled"), "the next refresh")
    is_old_after_an_interval = "clock += 10_000; showAge(); document.body.classList.contains('old')"
    assert not tab.evaluate(is_old_after_an_interval)
    assert tab.evaluate(is_old_after_an_interval)


def test_a_rejected_login_does_not_look_like_an_outage(lab, browser):
    member = lab.member(TRUSS, "--enable-ui")
    member.enable_auth("old")
    with Tab(browser, f"http://root:old@{member.endpoint}/ui") as tab:
        heading = tab.each("header")
        refresh_until(tab, lambda: tab.each("header") != heading, "a refresh with the login")
        member.log_in("root", "old")
        member.call("auth/user/changepw", name="root", password="new")
        shows(tab, r"ago\. Access was denied\. Reload the page to log in\.\n")


def test_keys_stay_text_and_only_the_own_script_runs(lab, open_page):
    member = lab.member(TRUSS, "--enable-ui")
    tab = open_page(member, "/ui/")
    markup, persian = "<img src=x onerror=window.ran=1>/", "/\u0645\u06cc\u200c\u0631\u0648\u0645/\u0646\u0627\u0645/"
    for prefix in markup, persian:
        member.put(prefix + "key")
    shows(tab, persian)
    assert markup in tab.text and tab.each("img") == []
    first, second = tab.each(".usage bdi bdi", "e.getBoundingClientRect().left")[:2]
    assert first < second
    tab.evaluate("document.body.append(Object.assign(document.createElement('script'), {text: 'window.ran = 1'}))")
    assert tab.evaluate("window.ran") is None


def test_load_is_attributed_to_the_parent_of_many_light_prefixes(lab, open_page):
    member = lab.cluster(TRUSS, flags=["--enable-ui"])[0]
    with contextlib.closing(HTTPConnection(member.endpoint)) as connection:
        def put(keys):
            for key in keys:
                connection.request("POST", "/v3/kv/put", json.dumps({"key": b64(key), "value": b64("v" * 20_000)}))
                assert "revision" in connection.getresponse().read().decode()
        put(["/web/config/1"] * 5 + [f"/sessions/{uuid.uuid4()}/state" for _ in range(600)])
        tab = open_page(member)

        def hour():
            """Returns the name and the number of requests of each prefix in the last hour."""
            return tab.each("section:has(.usage) + section .period ~ tr", "[e.cells[0].innerText, e.cells[2].innerText]")
        # The heaviest sessions fill the remaining rows.
        requests = {name: int(count) for name, count in hour() if count != "-"}
        assert requests["/sessions/ (other keys)"] > 570 and next(iter(requests)).startswith("/sessions/")
        assert re.search(r" (5[789]\d|600) .* /sessions/ \(other keys\)\n", top(member, flags=["--period=hour"]).out)
        put(f"/{uuid.uuid4()}/state" for _ in range(600))  # These keys have no common parent.
    refresh_until(tab, lambda: any(name.startswith("(not listed") and re.fullmatch(r"[56]\d\d", count) for name, count in hour()[:2]),
                  "the load that is not listed")


def test_the_advice_for_a_full_quota_frees_the_deleted_keys(lab, open_page):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--enable-ui", "--quota-backend-bytes=4000000", "--election-timeout=2000"])
    member = cluster[0]
    for number in range(8):
        member.put(f"/jobs/config-{number}", "x")
    with pytest.raises(GatewayError, match="database space exceeded"):
        for number in range(2000):
            member.put(f"/jobs/result-{number}", "x" * 40_000)
    for one in cluster:
        alarm(one, "NOSPACE")
    member.call("kv/compaction", revision=member.revision(), physical=True)
    tab = open_page(member)
    copied = wait_for(lambda: (found := commands(tab, "NOSPACE"))[0].count(cluster.endpoints) and found, "the commands for all members")
    assert sum("compaction" in command for command in tab.each("code")) == 1

    def shows_measured_size():
        return f"pages in use {int(member.call('maintenance/status')['dbSizeInUse']) / (1 << 20):.1f} MiB" in tab.text
    refresh_until(tab, shows_measured_size, "the size that the member has measured")
    sizes = next(command for command in tab.each("code") if command.startswith("boltctl"))
    assert "/jobs/" in run("sh", "-c", sizes).out

    member.ctl("del", "--prefix", "/jobs/result-")
    for command in copied:
        shell(command)
    for number in range(50):
        member.put(f"/jobs/result-{number}", "x" * 40_000)


def test_the_advice_for_a_full_quota_shrinks_a_learner_and_can_be_repeated(lab, open_page):
    cluster = lab.cluster(TRUSS, flags=["--enable-ui", "--quota-backend-bytes=3000000"])
    member, learner = cluster[0], cluster.add(TRUSS, learner=True)
    learner.launch()
    with pytest.raises(GatewayError, match="database space exceeded"):
        for number in range(2000):
            member.put(f"/jobs/{number}", "x" * 100_000)
    tab = open_page(member)
    shrink = shows(tab, r'Learners \(m1\).*"(boltctl .*?)"')[1]
    compact, defrag, disarm = commands(tab, "NOSPACE")
    member.ctl("del", "--prefix", "/jobs/")
    for command in compact, compact, defrag:
        shell(command)
    wait_for(lambda: "finished scheduled compaction" in learner.log, "the learner's compaction")
    learner.stop()
    run("sh", "-c", shrink.replace("DATA_DIR", str(learner.data)))
    learner.launch()
    shell(disarm)
    refresh_until(tab, lambda: re.fullmatch(r"\d% of .*,\d% of .*", ",".join(tab.each("[data-name='Quota used']"))), "both files to shrink")
    assert "NOSPACE alarm)" not in tab.text


def test_the_summary_names_members_near_their_quota_and_says_what_is_unknown(lab, open_page):
    cluster = lab.cluster(truss("3.4"), truss("3.4"), ETCD, start=False)
    viewer, full, upstream = cluster
    viewer.flags.append("--enable-ui")
    upstream.flags.append(f"--advertise-client-urls=http://127.0.0.1:{lab.port()}")  # The viewer cannot read its /metrics.
    cluster.start()
    wait_for(lambda: full.put("large", "x" * 1_000_000), "the put")
    size = int(full.restart().call("maintenance/status")["dbSize"])
    full.restart(f"--quota-backend-bytes={int(size / 0.9)}")
    tab = open_page(viewer)
    shows(tab, r"near its quota on m1 \(\d+%\)")
    shows(tab, "Unknown: the use of the quota on m2; local faults of m2")
    refresh_until(tab, lambda: re.fullmatch(r"0% of 2.0 GiB,\d+% of .*iB,unknown", ",".join(tab.each("[data-name='Quota used']"))), "the quotas")
    refresh_until(tab, lambda: max(tab.each("[data-name='Quota used']", "e.getBoundingClientRect().bottom")) <= 800, "the first screen")


def test_the_leadership_moves_away_from_a_slow_link_as_advised(lab, open_page):
    cluster = lab.cluster(TRUSS, TRUSS, TRUSS, flags=["--enable-ui", "--election-timeout=3000"], start=False)
    viewer, leader, _ = cluster
    link = SlowLink(lab, leader)
    cluster.start().make_leader(leader)
    tab = open_page(viewer)
    link.seconds = 0.2
    move = wait_for(lambda: "move-leader" in (first := commands(tab, "The leader m1 is behind a slow link")[0]) and first, "the advice")
    shell(move)
    wait_for(lambda: cluster.leader() is not leader, "another leader")

"""Renders /ui with headless Chromium. The screenshots are saved in the directory `ui` next to the programs' directory."""
import os
import re
import shutil

import pytest

from e2e.monitoring.test_top import HOSTILE, hold_watches
from harness import BIN, ETCD, TRUSS, Unavailable, run, truss, wait_for

pytestmark = pytest.mark.long

OUT = BIN.parent / "ui"
FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update",
         "--disable-sync", "--hide-scrollbars", *["--no-sandbox"] * (os.geteuid() == 0)]
VIEWS = {"wide": ["--window-size=1200,2500"], "phone": ["--window-size=500,4000"], "dark": ["--window-size=1200,2500", "--force-dark-mode"]}


def browse(lab, *words):
    names = [os.environ.get("CHROMIUM", "chromium-headless-shell"), "chromium", "chromium-browser", "google-chrome"]
    if not (browser := next(filter(None, map(shutil.which, names)), None)):
        raise Unavailable("no Chromium")
    return run(browser, *FLAGS, f"--user-data-dir={lab.dir}/browser", *words, env={"HOME": lab.dir})


def screenshot(lab, name, url, view):
    OUT.mkdir(exist_ok=True)
    (picture := OUT / f"{name}-{view}.png").unlink(missing_ok=True)
    browse(lab, *VIEWS[view], f"--screenshot={picture}", url)
    assert picture.stat().st_size > 0


@pytest.mark.parametrize("view", VIEWS)
@pytest.mark.parametrize("page", ["calm", "loaded", "troubled", "alone", "stuck"])
def test_a_sample_page_renders(lab, page, view):
    run(BIN / "truss_ui_pages", lab.dir)
    screenshot(lab, page, f"file://{lab.dir}/{page}.html", view)


def test_keys_that_look_like_markup_do_not_run_as_scripts(lab):
    url = f"http://127.0.0.1:{lab.port()}"
    member = lab.member(TRUSS, f"--listen-metrics-urls={url}")
    markup = '<script>document.title="run"</script><img src=x onerror=document.title="run">'
    for number in range(25):
        member.put(f"/registry/pods/{number}", markup)
        member.put(f"{markup}/{number}", "x")
    screenshot(lab, "member", f"{url}/ui", "wide")
    assert "<title>Truss member</title>" in browse(lab, "--dump-dom", f"{url}/ui").out


def test_the_page_of_a_mixed_cluster_with_a_noisy_client_and_a_failed_member(lab):
    cluster = lab.cluster(truss("3.4"), truss("3.4"), ETCD, start=False)
    viewer, failed, _ = cluster
    viewer.flags.append("--enable-ui")
    cluster.start()
    hold_watches(lab, viewer, agent=HOSTILE)
    # The viewer knows when an outage began only if it has seen the member connected.
    wait_for(lambda: not re.search("down (at least )?since", viewer.http("/ui").text), "all members on the page")
    failed.kill()
    cluster.leader()
    wait_for(lambda: "down since" in viewer.http("/ui").text, "the failure on the page")
    for view in "wide", "phone":
        screenshot(lab, "cluster", f"{viewer.client_url}/ui", view)
    document = browse(lab, "--dump-dom", f"{viewer.client_url}/ui").out
    assert "Noisy client" in re.search(r"<h3>.*?</h3>", document)[0]
    assert "down since" in document and "<bdi>etcd 3.4.23</bdi>" in document
    assert "<img" not in document and "<a " not in document

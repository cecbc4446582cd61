"""Renders the sample pages of /ui for visual review. The screenshots are saved in the directory `ui` next to the programs' directory."""
import pytest

from harness import BIN, run
from harness.browser import Browser, Tab

pytestmark = pytest.mark.long

OUT = BIN.parent / "ui"
VIEWS = {"wide": (1280, 2500, "light"), "narrow": (800, 3000, "light"), "phone": (500, 4000, "light"), "dark": (1280, 2500, "dark")}


@pytest.fixture(scope="module")
def browser(module_lab):
    return Browser(module_lab)


@pytest.mark.parametrize("view", VIEWS)
@pytest.mark.parametrize("page", ["calm", "loaded", "troubled", "alone", "stuck"])
def test_a_sample_page_fits_its_window(lab, browser, page, view):
    run(BIN / "truss_ui_pages", lab.dir)
    width, height, scheme = VIEWS[view]
    with Tab(browser, f"file://{lab.dir}/{page}.html", width, height) as tab:
        tab.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])
        OUT.mkdir(exist_ok=True)
        (OUT / f"{page}-{view}.png").write_bytes(tab.screenshot())
        assert tab.evaluate("document.documentElement.scrollWidth") <= width

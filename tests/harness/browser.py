"""Drives headless Chromium through the DevTools protocol, on a pair of pipes."""
import base64
import itertools
import json
import os
import select
import subprocess

from .commands import need
from .polling import TIMEOUT, Transient, wait_for

# The resolver rule lets the browser reach no address except 127.0.0.1. The sandbox is off because it cannot start as root or in
# most containers, and the browser opens only the test's own pages.
FLAGS = ["--headless", "--remote-debugging-pipe", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--no-proxy-server",
         "--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic", "--disable-extensions",
         "--no-first-run", "--no-startup-window", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--hide-scrollbars"]


class Browser:
    """One Chromium process, which `lab` stops."""

    def __init__(self, lab):
        need("chromium")
        home = lab.unique_path("browser")
        home.mkdir()
        env = {"HOME": home, "TMPDIR": home, "DBUS_SYSTEM_BUS_ADDRESS": "disabled:", "DBUS_SESSION_BUS_ADDRESS": "disabled:"}
        # Chromium reads commands from descriptor 3, and writes responses to descriptor 4.
        self._child = lab.spawn("sh", "-c", 'exec "$@" 3<&0 4>&1 </dev/null >&2', "sh", "chromium", *FLAGS, f"--user-data-dir={home}",
                                env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE).child
        self._numbers, self._received = itertools.count(1), b""

    def call(self, method, session=None, **parameters):
        """Sends a command and returns its result. Raises Transient if the browser rejects it, as it can while a page loads."""
        request = {"id": next(self._numbers), "method": method, "params": parameters} | ({"sessionId": session} if session else {})
        self._child.stdin.write(json.dumps(request).encode() + b"\0")
        self._child.stdin.flush()
        while (message := self._receive()).get("id") != request["id"]:
            pass
        if "error" in message:
            raise Transient(f"{method}: {message['error']}")
        return message["result"]

    def _receive(self):
        while b"\0" not in self._received:
            assert select.select([self._child.stdout], [], [], TIMEOUT)[0], "Chromium does not respond"
            assert (chunk := os.read(self._child.stdout.fileno(), 1 << 20)), "Chromium has exited"
            self._received += chunk
        message, _, self._received = self._received.partition(b"\0")
        return json.loads(message)


class Tab:
    """A page in a window of its own, so that the page is visible. Use it as a context manager, which closes the window."""

    def __init__(self, browser, url, width=1280, height=800):
        self._browser = browser
        self._target = browser.call("Target.createTarget", url="about:blank", newWindow=True)["targetId"]
        self._session = browser.call("Target.attachToTarget", targetId=self._target, flatten=True)["sessionId"]
        self.resize(width, height)
        assert "errorText" not in (result := self.call("Page.navigate", url=url)), result
        wait_for(lambda: self.evaluate("location.href != 'about:blank' && document.readyState == 'complete'"), f"{url} to load")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._browser.call("Target.closeTarget", targetId=self._target)

    def call(self, method, **parameters):
        return self._browser.call(method, self._session, **parameters)

    def resize(self, width, height):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)

    def evaluate(self, script):
        """Runs JavaScript, and returns the value of its last statement."""
        result = self.call("Runtime.evaluate", expression=f"{{{script}}}", returnByValue=True)
        assert "exceptionDetails" not in result, result["exceptionDetails"]
        return result["result"].get("value")

    def each(self, selector, expression="e.innerText"):
        """Returns the value of a JavaScript expression for each element `e` that matches a CSS selector."""
        return self.evaluate(f"[...document.querySelectorAll({json.dumps(selector)})].map(e => {expression})")

    @property
    def text(self):
        """The text that the page displays."""
        return self.evaluate("document.body.innerText")

    def screenshot(self):
        """Returns the window's contents as a PNG image."""
        return base64.b64decode(self.call("Page.captureScreenshot")["data"])

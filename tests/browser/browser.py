# SPDX-License-Identifier: MIT
"""Controls headless Chromium through the DevTools protocol over a pipe, using only the standard library."""

import atexit
import base64
import contextlib
import functools
import json
import os
import shutil
import subprocess
import tempfile
import time
import unittest
from pathlib import Path
from types import SimpleNamespace

TIMEOUT_S = 120  # generous timeout, because the machine may be heavily loaded
MOBILE_WIDTH_MAX = 599
PROBES = Path(__file__).with_name("probes.js")


def query(selector):
    """Returns a JavaScript expression for the first element that matches `selector`."""
    return f"document.querySelector({json.dumps(selector)})"


def query_all(selector):
    """Returns a JavaScript expression for an array of all the elements that match `selector`."""
    return f"[...document.querySelectorAll({json.dumps(selector)})]"


class Browser:
    """A Chromium process, with one tab that it controls."""

    def __init__(self):
        self.errors = []  # the page's console errors and uncaught exceptions
        self.directory = tempfile.mkdtemp(prefix="page-")
        self.last_id = 0
        self.buffer = b""
        self.process, self.to_browser, self.from_browser = self._start()
        self._open_tab()

    def _open_tab(self):
        """Opens the tab that later commands control, and returns its ID."""
        target = self.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        for domain in ("Page", "Runtime", "Log"):
            self.call(f"{domain}.enable")
        self.call("Page.addScriptToEvaluateOnNewDocument", source=PROBES.read_text(encoding="utf-8"))
        return target

    @contextlib.contextmanager
    def new_tab(self):
        previous = self.session
        target = self._open_tab()
        try:
            yield
        finally:
            self.call("Target.closeTarget", targetId=target)
            self.session = previous
            self.call("Page.bringToFront")

    def _start(self):
        """Starts Chromium, which reads commands from file descriptor 3 and writes responses to 4."""
        command_read, command_write = os.pipe()
        response_read, response_write = os.pipe()
        arguments = [
            shutil.which("chromium-headless-shell") or "chromium",  # the former needs 40% less CPU time
            "--headless=new",
            "--remote-debugging-pipe",
            "--disable-gpu",
            "--disable-dev-shm-usage",
            "--disable-ipc-flooding-protection",  # otherwise, Chromium ignores rapid changes of the URL
            "--no-first-run",
            "--disable-background-networking",
            f"--user-data-dir={self.directory}/profile",
            "--hide-scrollbars",
        ]
        if os.getuid() == 0:
            arguments.append("--no-sandbox")  # Chromium's sandbox does not support running as root

        # The second pipe has the higher descriptors, so the first redirection cannot overwrite it.
        shell = f'exec "$0" "$@" 3<&{command_read} 4>&{response_write}'
        process = subprocess.Popen(
            ["bash", "-c", shell, *arguments],
            pass_fds=(command_read, response_write),
            stderr=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
        )
        os.close(command_read)
        os.close(response_write)
        return process, command_write, response_read

    def close(self):
        os.close(self.to_browser)  # Chromium exits when its command pipe is closed
        self.process.wait(TIMEOUT_S)
        os.close(self.from_browser)
        shutil.rmtree(self.directory, ignore_errors=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def call(self, method, **params):
        """Sends a DevTools command and returns its result."""
        self.last_id += 1
        message = {"id": self.last_id, "method": method, "params": params}
        if not method.startswith("Target."):
            message["sessionId"] = self.session
        self._write(message)

        # Skip events, which have no ID.
        response = self._read()
        while response.get("id") != self.last_id:
            response = self._read()

        if "error" in response:
            raise RuntimeError(f"{method}: {response['error']['message']}")
        return response["result"]

    def _write(self, message):
        unsent = json.dumps(message).encode() + b"\0"
        while unsent:
            written = os.write(self.to_browser, unsent)
            unsent = unsent[written:]

    def _read(self):
        while b"\0" not in self.buffer:
            chunk = os.read(self.from_browser, 1 << 20)
            if not chunk:
                raise RuntimeError("Chromium exited unexpectedly")
            self.buffer += chunk
        text, self.buffer = self.buffer.split(b"\0", 1)
        message = json.loads(text)
        self._record_error(message.get("method"), message.get("params"))
        return message

    def _record_error(self, method, params):
        if method == "Runtime.exceptionThrown":
            details = params["exceptionDetails"]
            self.errors.append(details.get("exception", {}).get("description", details["text"]))
        elif method == "Log.entryAdded" and params["entry"]["level"] == "error":
            self.errors.append(params["entry"]["text"])
        elif method == "Runtime.consoleAPICalled" and params["type"] == "error":
            self.errors.append(str(params["args"]))

    def open(self, path):
        self.open_url(f"file://{os.path.abspath(path)}")

    def open_url(self, url):
        # Mark the current page, which also reports that it is complete until the new one replaces it.
        self.run("window.isOld = true")
        self.call("Page.navigate", url=url)
        self.wait("window.isOld === undefined && document.readyState === 'complete'")

    def run(self, script):
        """Evaluates a JavaScript expression and returns its value, awaiting it if it is a promise."""
        response = self.call("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        if "exceptionDetails" in response:
            raise RuntimeError(response["exceptionDetails"].get("exception", {}).get("description", script))
        return response["result"].get("value")

    def probe(self, name, *arguments):
        """Calls a function in probes.js and returns its result."""
        return self.run(f"probes.{name}(...{json.dumps(arguments)})")

    def wait_for_probe(self, name, *arguments):
        self.wait_for(lambda: self.probe(name, *arguments), f"{name}{arguments}")

    def wait(self, condition):
        """Polls until the JavaScript expression `condition` is true."""
        self.wait_for(lambda: self.run(condition), condition)

    def wait_for(self, predicate, description):
        deadline = time.monotonic() + TIMEOUT_S
        while not predicate():
            if time.monotonic() > deadline:
                raise RuntimeError(f"timed out waiting for {description}")
            time.sleep(0.02)

    def wait_for_redraw(self):
        """Waits for two frames, because the page may request a redraw during the first."""
        self.run("window.isDrawn = false")
        self.run("requestAnimationFrame(() => requestAnimationFrame(() => window.isDrawn = true))")
        self.wait("window.isDrawn")

    def press(self, *keys):
        for key in keys:
            for kind in ("keyDown", "keyUp"):
                self.call("Input.dispatchKeyEvent", type=kind, key=key, code=key)

    def box(self, selector):
        """Returns the element's rectangle in the viewport: left, right, top, bottom, width and height."""
        return SimpleNamespace(**self.run(f"{query(selector)}.getBoundingClientRect().toJSON()"))

    def click(self, selector):
        """Clicks the center of the element, even if another covers it. Returns that point."""
        self.wait(f"Boolean({query(selector)})")  # the live page draws its parts at different times
        self.run(f"{query(selector)}.scrollIntoView({{block: 'center'}})")

        # Loading or scrolling can make the page redraw in a later frame. If that replaced the element between
        # the press and the release, the browser would not report a click.
        self.wait_for_redraw()

        box = self.box(selector)
        x = box.left + box.width / 2
        y = box.top + box.height / 2
        self.click_at(x, y)
        return x, y

    def click_at(self, x, y, click_count=1):
        """`click_count` is 2 for the second click of a double click."""
        for kind in ("mousePressed", "mouseReleased"):
            self.call("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=click_count)

    def set_viewport(self, width, height, is_dark=False):
        """Sets the viewport size, in pixels, and the preferred color scheme."""
        self.call(
            "Emulation.setDeviceMetricsOverride",
            width=width,
            height=height,
            deviceScaleFactor=1,
            mobile=width <= MOBILE_WIDTH_MAX,
        )
        self.call(
            "Emulation.setEmulatedMedia",
            features=[{"name": "prefers-color-scheme", "value": "dark" if is_dark else "light"}],
        )

    def save_screenshot(self, path):
        self.wait_for_redraw()
        with open(path, "wb") as file:
            file.write(base64.b64decode(self.call("Page.captureScreenshot", format="png")["data"]))


@functools.cache
def get_shared_browser():
    browser = Browser()
    atexit.register(browser.close)
    return browser


class BrowserTest(unittest.TestCase):
    """Base class for tests that share one browser. A test fails if its page logs a console error."""

    def setUp(self):
        self.browser = get_shared_browser()
        self.browser.set_viewport(1400, 900)
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="page-")))

    def tearDown(self):
        errors, self.browser.errors = self.browser.errors, []
        self.assertEqual(errors, [])

    def get(self, selector, member):
        """Evaluates `member`, such as "scrollTop" or "getBBox().x", on the first matching element."""
        return self.browser.run(f"{query(selector)}.{member}")

    def get_all(self, selector, member):
        return self.browser.run(f"{query_all(selector)}.map((each) => each.{member})")

    def text(self, selector):
        return self.get(selector, "innerText")

    def texts(self, selector):
        return self.get_all(selector, "innerText")

    def count(self, selector):
        return self.browser.run(f"{query_all(selector)}.length")

    def style(self, selector, name):
        return self.browser.run(f"getComputedStyle({query(selector)}).{name}")

    def boxes(self, selector):
        """Like Browser.box(), but for every matching element."""
        return [SimpleNamespace(**box) for box in self.get_all(selector, "getBoundingClientRect().toJSON()")]

    def assert_drawn_in_order(self, selector, *words):
        """Asserts that the first match that contains all the words shows them from left to right."""
        self.assertEqual(self.browser.probe("sortAsDrawn", selector, words), list(words))

    def wait_for_element(self, selector):
        self.browser.wait(f"{query(selector)} !== null")

    def focus(self, selector):
        self.browser.run(f"{query(selector)}.focus()")

    def activate(self, selector, label=""):
        """Calls click() on the first match whose text contains `label`, without waiting for a redraw."""
        has_label = f"(each) => each.textContent.includes({json.dumps(label)})"
        self.browser.run(f"{query_all(selector)}.find({has_label}).click()")

    def set_value(self, selector, value):
        """Changes an <input> or <select>, and fires the events that a user's change would."""
        self.browser.run(f"{query(selector)}.value = {json.dumps(value)}")
        for event in ("input", "change"):
            self.browser.run(f"{query(selector)}.dispatchEvent(new Event('{event}'))")

    def content_width(self):
        # On wide screens <main> scrolls by itself, so its overflow does not widen the document.
        return max(self.get_all("html, main", "scrollWidth"))

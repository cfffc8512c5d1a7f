# SPDX-License-Identifier: MIT
"""Controls headless Chromium through the DevTools protocol over a pipe, using only the Python standard library."""
import base64
import json
import os
import shutil
import subprocess
import tempfile
import time
import unittest

TIMEOUT_S = 120  # generous timeout, because the machine may be heavily loaded


class Browser:
    """A Chromium process with a single tab. `errors` collects the page's console errors and uncaught exceptions."""

    def __init__(self):
        self.errors = []
        self.directory = tempfile.mkdtemp(prefix="page-")
        self.last_id = 0
        self.buffer = b""
        self.process, self.to_browser, self.from_browser = self._start()
        target = self.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        for domain in ("Page", "Runtime", "Log"):
            self.call(f"{domain}.enable")

    def _start(self):
        """Starts Chromium, which reads commands from file descriptor 3 and writes responses to file descriptor 4."""
        command_read, command_write = os.pipe()
        response_read, response_write = os.pipe()
        arguments = [
            shutil.which("chromium") or "chromium",
            "--headless=new",
            "--remote-debugging-pipe",
            "--disable-gpu",
            "--disable-dev-shm-usage",
            "--no-first-run",
            "--disable-background-networking",
            f"--user-data-dir={self.directory}/profile",
            "--hide-scrollbars",
        ]
        if os.getuid() == 0:
            arguments.append("--no-sandbox")  # Chromium's sandbox does not support running as root

        # Duplicate the pipes to descriptors 8 and 9 first, because either pipe may already be using descriptor 3 or 4.
        shell = f'exec 8<&{command_read} 9>&{response_write} && exec 3<&8 4>&9 8<&- 9>&- && exec "$0" "$@"'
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
        self.last_id += 1
        message = {"id": self.last_id, "method": method, "params": params}
        if not method.startswith("Target."):
            message["sessionId"] = self.session
        text = json.dumps(message).encode() + b"\0"
        while text:
            text = text[os.write(self.to_browser, text) :]
        while True:
            response = self._read()
            if response.get("id") == self.last_id:
                if "error" in response:
                    raise RuntimeError(f"{method}: {response['error']['message']}")
                return response["result"]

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
        self.run("window.isOld = true")
        self.call("Page.navigate", url=url)
        self.wait("window.isOld === undefined && document.readyState === 'complete'")

    def run(self, script):
        """Evaluates a JavaScript expression and returns its value, awaiting it if it is a promise."""
        response = self.call("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        if "exceptionDetails" in response:
            raise RuntimeError(response["exceptionDetails"].get("exception", {}).get("description", script))
        return response["result"].get("value")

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
        """Waits until the next frame has been drawn, and then until any redraw that the page requested in that frame has run."""
        self.run(
            "window.isDrawn = false; requestAnimationFrame(() => requestAnimationFrame(() => window.isDrawn = true))"
        )
        self.wait("window.isDrawn")

    def press(self, *keys):
        for key in keys:
            for kind in ("keyDown", "keyUp"):
                self.call("Input.dispatchKeyEvent", type=kind, key=key, code=key)

    def click(self, selector):
        """Sends a mouse click to the center of the element. If another element covers that point, it receives the click instead."""
        element = f"document.querySelector({json.dumps(selector)})"
        self.run(f"{element}.scrollIntoView({{block: 'center'}})")

        # Loading or scrolling can make the page redraw in a later frame. If that replaced the element between the
        # press and the release, the browser would not report a click.
        self.wait_for_redraw()
        x, y = self.run(
            f"(({{x, y, width, height}}) => [x + width / 2, y + height / 2])({element}.getBoundingClientRect())"
        )
        for kind in ("mousePressed", "mouseReleased"):
            self.call("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=1)

    def set_viewport(self, width, height, is_dark=False):
        """Sets the viewport size, in pixels, and the preferred color scheme."""
        self.call(
            "Emulation.setDeviceMetricsOverride",
            width=width,
            height=height,
            deviceScaleFactor=1,
            mobile=width < 600,
        )
        self.call(
            "Emulation.setEmulatedMedia",
            features=[{"name": "prefers-color-scheme", "value": "dark" if is_dark else "light"}],
        )

    def save_screenshot(self, path):
        self.wait_for_redraw()
        with open(path, "wb") as file:
            file.write(base64.b64decode(self.call("Page.captureScreenshot", format="png")["data"]))


class BrowserTest(unittest.TestCase):
    """Base class for tests that share one browser. A test fails if its page logs a console error."""

    @classmethod
    def setUpClass(cls):
        cls.browser = Browser()
        cls.browser.set_viewport(1400, 900)

    @classmethod
    def tearDownClass(cls):
        cls.browser.close()

    def tearDown(self):
        errors, self.browser.errors = self.browser.errors, []
        self.assertEqual(errors, [])

    def text(self, selector):
        return self.browser.run(f"document.querySelector({json.dumps(selector)}).innerText")

    def content_width(self):
        """Returns the width of the page's content. On wide screens <main> scrolls by itself, so its overflow does not widen the document."""
        return self.browser.run(
            "Math.max(document.documentElement.scrollWidth, document.querySelector('main').scrollWidth)"
        )

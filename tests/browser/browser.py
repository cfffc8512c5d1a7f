# SPDX-License-Identifier: MIT
"""Drives a headless Chromium over the pipe of its DevTools protocol, with Python's standard library alone."""
import base64
import json
import os
import shutil
import subprocess
import tempfile
import time
import unittest

SECONDS_MAX = 120  # for one answer, on a machine that does much else


class Browser:
    """One page. `errors` collects what it wrote to the console as an error, and exceptions that nothing caught."""

    def __init__(self):
        self.errors = []
        self.folder = tempfile.mkdtemp(prefix="page-")
        self.last_id = 0
        self.unread = b""
        self.process, self.to_browser, self.from_browser = self._start()
        target = self.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        for domain in ("Page", "Runtime", "Log"):
            self.call(f"{domain}.enable")

    def _start(self):
        """Chromium reads commands at descriptor 3 and writes answers to 4."""
        command_read, command_write = os.pipe()
        answer_read, answer_write = os.pipe()
        arguments = [shutil.which("chromium") or "chromium", "--headless=new", "--remote-debugging-pipe", "--disable-gpu",
                     "--disable-dev-shm-usage", "--no-first-run", "--disable-background-networking",
                     f"--user-data-dir={self.folder}/profile", "--hide-scrollbars"]
        if os.getuid() == 0:
            arguments.append("--no-sandbox")  # Chromium's sandbox refuses root

        # Both are moved out of the way first: one of them may be 3 or 4 already.
        shell = f'exec 8<&{command_read} 9>&{answer_write} && exec 3<&8 4>&9 8<&- 9>&- && exec "$0" "$@"'
        process = subprocess.Popen(["bash", "-c", shell, *arguments], pass_fds=(command_read, answer_write),
                                   stderr=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
        os.close(command_read)
        os.close(answer_write)
        return process, command_write, answer_read

    def close(self):
        os.close(self.to_browser)  # Chromium ends with its pipe
        self.process.wait(SECONDS_MAX)
        os.close(self.from_browser)
        shutil.rmtree(self.folder, ignore_errors=True)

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
            text = text[os.write(self.to_browser, text):]
        while True:
            answer = self._read()
            if answer.get("id") == self.last_id:
                if "error" in answer:
                    raise RuntimeError(f"{method}: {answer['error']['message']}")
                return answer["result"]

    def _read(self):
        while b"\0" not in self.unread:
            part = os.read(self.from_browser, 1 << 20)
            if not part:
                raise RuntimeError("Chromium has ended")
            self.unread += part
        text, self.unread = self.unread.split(b"\0", 1)
        message = json.loads(text)
        self._note_error(message.get("method"), message.get("params"))
        return message

    def _note_error(self, method, params):
        if method == "Runtime.exceptionThrown":
            details = params["exceptionDetails"]
            self.errors.append(details.get("exception", {}).get("description", details["text"]))
        elif method == "Log.entryAdded" and params["entry"]["level"] == "error":
            self.errors.append(params["entry"]["text"])
        elif method == "Runtime.consoleAPICalled" and params["type"] == "error":
            self.errors.append(str(params["args"]))

    def open(self, path):
        self.open_address(f"file://{os.path.abspath(path)}")

    def open_address(self, address):
        self.run("window.isOld = true")
        self.call("Page.navigate", url=address)
        self.wait("window.isOld === undefined && document.readyState === 'complete'")

    def run(self, script):
        """The value of an expression; a promise is waited for."""
        answer = self.call("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        if "exceptionDetails" in answer:
            raise RuntimeError(answer["exceptionDetails"].get("exception", {}).get("description", script))
        return answer["result"].get("value")

    def wait(self, condition):
        """Until the expression is true."""
        self.wait_for(lambda: self.run(condition), condition)

    def wait_for(self, is_true, what):
        deadline = time.monotonic() + SECONDS_MAX
        while not is_true():
            if time.monotonic() > deadline:
                raise RuntimeError(f"never came to be: {what}")
            time.sleep(0.02)

    def press(self, *keys):
        for key in keys:
            for kind in ("keyDown", "keyUp"):
                self.call("Input.dispatchKeyEvent", type=kind, key=key, code=key)

    def click(self, selector):
        """At the middle of the element, as with a mouse: what covers it gets the click."""
        x, y = self.run(f"""(() => {{
            const each = document.querySelector({json.dumps(selector)});
            each.scrollIntoView({{block: 'center'}});
            const {{x, y, width, height}} = each.getBoundingClientRect();
            return [x + width / 2, y + height / 2]; }})()""")
        for kind in ("mousePressed", "mouseReleased"):
            self.call("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=1)

    def look(self, width, height, is_dark=False):
        """From now on, the page has this size, in pixels."""
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=width < 600)
        self.call("Emulation.setEmulatedMedia",
                  features=[{"name": "prefers-color-scheme", "value": "dark" if is_dark else "light"}])

    def save_screenshot(self, path):
        self.run("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")
        with open(path, "wb") as file:
            file.write(base64.b64decode(self.call("Page.captureScreenshot", format="png")["data"]))


class BrowserTest(unittest.TestCase):
    """All tests of a class share a browser. A test fails if its page has written an error to the console."""

    @classmethod
    def setUpClass(cls):
        cls.browser = Browser()
        cls.browser.look(1400, 900)

    @classmethod
    def tearDownClass(cls):
        cls.browser.close()

    def tearDown(self):
        errors, self.browser.errors = self.browser.errors, []
        self.assertEqual(errors, [])

    def text(self, selector):
        return self.browser.run(f"document.querySelector({json.dumps(selector)}).innerText")

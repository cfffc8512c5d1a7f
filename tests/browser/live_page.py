# SPDX-License-Identifier: MIT
"""The base classes for tests of the web UI. Takes the path of mockd from the command line."""

import http.client
import json
import signal
import socket
import subprocess
import sys
from contextlib import closing

from browser import TIMEOUT_S, BrowserTest, query

MOCKD = sys.argv.pop(1)

# Selectors for the panels that show the state and buttons of each node.
NODE_A = ".nodes li:nth-child(1)"
NODE_B = ".nodes li:nth-child(2)"
NODE_C = ".nodes li:nth-child(3)"

# About 11,000 events, of which a page that is loaded afterward receives the last 10,000.
FLOOD = "produce A queue=flood count=1100 replicate=2 then advance 2s"

# Sets window.hasRefreshed once the page has handled the reply to its next request for the diagnoses.
WATCH_REFRESHES = """{
    const refresh = LiveCluster.prototype.refreshDiagnoses;

    LiveCluster.prototype.refreshDiagnoses = async function () {
        await refresh.call(this);
        window.hasRefreshed = true;
    };
}"""


class LivePageTest(BrowserTest):
    def tearDown(self):
        self.browser.open_url("about:blank")  # otherwise the page would log errors when mockd exits
        self.mockd.terminate()
        self.mockd.communicate()
        super().tearDown()
        self.assertIn(self.mockd.returncode, (0, -signal.SIGTERM))  # one test sends the signal twice

    def start_mockd(self, *options, web_port=0):
        command = [MOCKD, "--port", "0", "--nodes", "3", "--web", str(web_port), *options]
        self.mockd = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        ready = json.loads(self.mockd.stdout.readline())
        self.ports = [node["port"] for node in ready["nodes"]]
        self.control_port = ready.get("control")
        self.web_port = ready["web"]
        self.url = f"http://localhost:{self.web_port}/"

    def start(self, *options):
        """Starts a three-node cluster and opens its web UI."""
        self.start_mockd(*options)
        self.browser.open_url(self.url)
        self.wait_for_text(".rows", "with 3 nodes")

    def wait_for_text(self, selector, text):
        self.browser.wait(f"{query(selector)}?.innerText.includes({json.dumps(text)})")

    def wait_until_scrolled_to_end(self):
        chart = query(".chart")
        self.browser.wait(f"{chart}.scrollTop + {chart}.clientHeight >= {chart}.scrollHeight - 1")

    def click(self, root, label):
        buttons = f"{root} button"
        self.assertIn(label, self.get_all(buttons, "textContent"))
        self.activate(buttons, label)

    def select_text(self, selector):
        self.browser.wait_for_redraw()
        self.browser.run(f"getSelection().selectAllChildren({query(selector)})")

    def run_step(self, step):
        """Types `step` into the input field and runs it."""
        self.focus("#steps .step")
        self.browser.run("document.querySelector('#steps .step').select()")
        self.browser.call("Input.insertText", text=step)
        self.click("#steps form", "Run")

    def complete_steps(self, *steps):
        """Runs each step and waits for its result."""
        for step in steps:
            self.run_step(step)
            self.wait_for_text("#steps output", f"{step}: ")

    def watch_diagnosis_refreshes(self):
        self.browser.run(WATCH_REFRESHES)


class StateTest(LivePageTest):
    def request(self, path, body=None, **headers):
        """Sends an HTTP request to mockd, bypassing the page. Returns the status and the body."""
        with closing(http.client.HTTPConnection("127.0.0.1", self.web_port, timeout=TIMEOUT_S)) as connection:
            connection.request("GET" if body is None else "POST", path, body, headers)
            response = connection.getresponse()
            return response.status, response.read().decode()

    def send_step(self, step):
        _, reply = self.request("/step", step.encode(), **{"Content-Type": "application/x-mockd-step"})
        self.assertFalse(reply.startswith("-"), reply)
        return reply

    def send_command(self, command):
        """Sends an inline command to node A."""
        with socket.create_connection(("127.0.0.1", self.ports[0]), TIMEOUT_S) as client:
            client.sendall(f"{command}\r\n".encode())
            return client.recv(1000).decode()

    def start_and_flood(self, *steps):
        """Runs the steps, and opens the page only once their events have scrolled out of its reach."""
        self.start_mockd("--clock", "manual")
        for step in (*steps, FLOOD):
            self.send_step(step)
        self.browser.open_url(self.url)
        self.wait_for_text(".rows", "Ended: produce A queue=flood")

    def list_faults(self):
        return [step for _, _, _, step, _, _ in json.loads(self.send_step("faults"))]

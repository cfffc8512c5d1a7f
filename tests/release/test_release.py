# SPDX-License-Identifier: MIT
"""Uses the files of `make release` as their readers do, without a network. usage: test_release.py DIR

Prints how long it takes from `pip install` to a passed test, and the sizes of the files. What is for arm64 runs in QEMU."""
import hashlib
import json
import os
import platform
import re
import shutil
import socket
import subprocess
import sys
import tarfile
import tempfile
import time
import unittest
import zipfile
from pathlib import Path
from xml.etree import ElementTree

SOURCE = Path(__file__).resolve().parents[2]
FILES = Path(sys.argv.pop(1)).resolve()
ARCHS = {"x86_64": "amd64", "aarch64": "arm64"}
TIMEOUT_S = 120
IMAGE_SIZE_MAX = 5_000_000
TEST = """
def test_a_job_survives_a_crash(disque):
    disque.command("A", "ADDJOB", "mail", "hello", 0, "RETRY", 1)
    disque.crash("A")
    [[queue, job, body]] = disque.command("B", "GETJOB", "FROM", "mail")
    assert body == "hello"
"""


def find_file(pattern):
    [path] = FILES.glob(pattern)
    return path


GO_TEST = """package mail
import ("mockd"; "testing")
func TestAdd(t *testing.T) {
	if _, err := mockd.New(t).Command("A", "ADDJOB", "mail", "hello", 0); err != nil {
		t.Fatal(err)
	}
}
"""
DISQUE_TEST = """
const { withDisque } = require("disque-mockd");
require("node:test")("a job arrives", withDisque(async (disque) => {
    await disque.command("A", "ADDJOB", "mail", "hello", 0);
}));
"""
REDIS_TEST = """
const { hostname, port } = new URL(process.env.REDIS_URL);
function push() { // until the reply is a number
    const client = require("node:net").connect(port, hostname, () => client.write("*3\\r\\n$5\\r\\nLPUSH\\r\\n$4\\r\\nmail\\r\\n$5\\r\\nhello\\r\\n"));
    client.setTimeout(1000, () => client.destroy());
    client.on("error", () => {});
    client.on("data", (reply) => (reply.toString().startsWith(":") ? process.exit() : client.destroy()));
    client.on("close", () => setTimeout(push, 100));
}
push();
"""
WITHOUT_MOCKD = {name: value for name, value in os.environ.items() if name != "MOCKD"}


class Root:
    """A folder that is the whole file system of its programs."""

    def __init__(self, folder, processor):
        self.folder = folder
        self.emulator = []
        if processor != platform.machine():
            self.emulator = [f"/qemu-{processor}-static"]
            shutil.copy(f"/usr/bin{self.emulator[0]}", folder)

    def command(self, *words):
        return ["unshare", "--map-root-user", f"--root={self.folder}", *self.emulator, *words]

    def run(self, *words):
        return subprocess.run(self.command(*words), check=True, stdout=subprocess.PIPE, text=True, timeout=TIMEOUT_S).stdout


class Release(unittest.TestCase):
    def folder(self):
        return Path(self.enterContext(tempfile.TemporaryDirectory()))

    def assert_serves(self, command):
        """Starts a mockd with three nodes. A job must get from one node to another."""
        with subprocess.Popen([*command, "--nodes", "3", "--port", "0"], stdout=subprocess.PIPE, text=True) as mockd:
            try:
                nodes = json.loads(mockd.stdout.readline())["nodes"]
                self.assertRegex(self.ask(nodes[0], "ADDJOB mail hello 5000 REPLICATE 3"), r"^\+D-")
                self.assertIn("hello", self.ask(nodes[1], "GETJOB FROM mail", "hello"))
            finally:
                mockd.terminate()
        self.assertEqual(mockd.returncode, 0)

    def ask(self, node, command, last="\r\n"):
        reply = ""
        with socket.create_connection((node["host"], node["port"]), TIMEOUT_S) as connection:
            connection.sendall(command.encode() + b"\r\n")
            while last not in reply:
                reply += connection.recv(1000).decode()
        return reply

    def test_the_checksums_are_right(self):
        subprocess.run(["sha256sum", "--check", "--quiet", "--strict", "SHA256SUMS"], cwd=FILES, check=True)

    def assert_pytest_passes(self, *requirement):
        """Installs it in a virtual environment, which sees Debian's pytest. Returns its folder."""
        folder = self.folder()
        (folder / "test_mail.py").write_text(TEST)
        subprocess.run([sys.executable, "-m", "venv", "--without-pip", "--system-site-packages", folder / "venv"], check=True)
        python = folder / "venv/bin/python"
        started = time.monotonic()
        subprocess.run([python, "-m", "pip", "--quiet", "install", "--no-index", *requirement], check=True)
        done = subprocess.run([python, "-m", "pytest", "-p", "no:cacheprovider", "test_mail.py"], cwd=folder,
                              env={**WITHOUT_MOCKD, "PATH": "/usr/bin:/bin"}, stdout=subprocess.PIPE, text=True, timeout=TIMEOUT_S)
        self.assertIn("1 passed", done.stdout)
        print(f"{time.monotonic() - started:.1f} s from pip install to a passed test")
        return folder

    def test_pytest_passes_after_pip_install(self):
        folder = self.assert_pytest_passes("--find-links", FILES, "pytest-disque-mockd")
        self.assert_help_locates_docs(folder / "venv/bin/scn")
        self.assert_sweeps(folder, ["venv/bin/scn"], ["venv/bin/python", "-m", "pytest", "-p", "no:cacheprovider", "test_mail.py"])

    @unittest.skipUnless(shutil.which("node", path="/usr/bin"), "needs Node")
    def test_pytest_passes_with_the_wheel_for_other_systems(self):
        self.assert_pytest_passes(find_file("pytest_disque_mockd-*-any.whl"))

    def assert_sweeps(self, folder, scn, test):
        """The test adds a job once. In a sweep it must fail if the connection closes before."""
        done = subprocess.run([*scn, "sweep", "--quick", "--only", "ADDJOB,closed", "--", *test], cwd=folder, env=WITHOUT_MOCKD,
                              stdout=subprocess.PIPE, text=True, timeout=TIMEOUT_S)
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertIn("closed at ADDJOB 1", done.stdout)

    def assert_help_locates_docs(self, scn):
        output = subprocess.run([scn, "sweep", "--help"], check=True, stdout=subprocess.PIPE, text=True).stdout
        docs = Path(output.splitlines()[-1].strip())
        self.assertTrue((docs / "sweep.md").is_file(), docs)

    def test_wheels_have_description(self):
        for path in FILES.glob("*.whl"):
            with zipfile.ZipFile(path) as wheel:
                [metadata] = (name for name in wheel.namelist() if name.endswith("/METADATA"))
                self.assertIn((SOURCE / "fixtures/pytest/README.md").read_bytes(), wheel.read(metadata))

    def make_npm_project(self, test):
        """Returns the folder of a project that has the npm package, and this test."""
        folder = self.folder()
        (folder / "package.json").write_text('{"scripts": {"test": "node test.js"}}')
        (folder / "test.js").write_text(test)
        subprocess.run(["npm", "install", "--save-dev", "--offline", "--silent", find_file("disque-mockd-*.tgz")], cwd=folder, check=True)
        return folder

    @unittest.skipUnless(shutil.which("npm"), "needs npm")
    def test_npx_runs_the_scn_of_the_npm_package(self):
        folder = self.make_npm_project(DISQUE_TEST)
        self.assert_help_locates_docs(folder / "node_modules/.bin/scn")
        self.assert_sweeps(folder, ["npx", "--no", "scn"], ["npm", "test"])

    @unittest.skipUnless(shutil.which("npm") and shutil.which("redis-server"), "needs npm and redis-server")
    def test_the_job_for_bullmq_keeps_its_reports(self):
        """Runs the commands of docs/ci.md that need no network. They are the same for GitLab and GitHub."""
        folder = self.make_npm_project(REDIS_TEST)
        commands = re.findall("^ +(?:- )?(npm ci|npx .*)$", (SOURCE / "docs/ci.md").read_text(), re.M)
        self.assertEqual(commands[:2], commands[2:])
        subprocess.run(["bash", "-ec", "\n".join(commands[:2])], cwd=folder, env=WITHOUT_MOCKD, check=True, timeout=TIMEOUT_S)
        self.assertIn("LPUSH", (folder / "sweep.md").read_text())
        self.assertTrue(ElementTree.parse(folder / "sweep.xml").findall(".//testcase"))

    def unpack(self, folder, processor):
        """Returns the name of what docs/install.md calls mockd-0.1.0."""
        with tarfile.open(find_file(f"mockd-*-linux-{processor}.tar.gz")) as archive:
            archive.extractall(folder)
        [unpacked] = folder.glob("mockd-*")
        return unpacked.name

    def test_bash_and_go_use_the_mockd_beside_their_fixtures(self):
        folder = self.folder()
        name = self.unpack(folder, platform.machine())
        self.assert_help_locates_docs(folder / name / "scn")
        subprocess.run(["bash", "-ec", f". {name}/mockd.sh; disque command A ADDJOB mail hello 0"], cwd=folder, env=WITHOUT_MOCKD, check=True,
                       stdout=subprocess.DEVNULL)
        if shutil.which("go") is None:
            self.skipTest("go is not installed")
        (folder / "go.mod").write_text("module mail\ngo 1.19\n")
        (folder / "mail_test.go").write_text(GO_TEST)
        for words in (["mod", "edit", "-require=mockd@v0.0.0", f"-replace=mockd=./{name}"], ["test", "."]):
            subprocess.run(["go", *words], cwd=folder, env=WITHOUT_MOCKD, check=True, stdout=subprocess.DEVNULL, timeout=TIMEOUT_S)

    def test_programs_run_in_an_empty_root(self):
        """The same seed gives the same event log on both processors."""
        logs = set()
        for processor in ARCHS:
            root = Root(self.folder(), processor)
            folder = f"/{self.unpack(root.folder, processor)}"
            self.assert_serves(root.command(f"{folder}/mockd"))
            shutil.copytree(SOURCE / "scenarios/requeue", root.folder / "scenarios")
            root.run(f"{folder}/scn", "run", "--log", "/log", "/scenarios")
            logs.add((root.folder / "log").read_bytes())
        self.assertEqual(len(logs), 1)

    def test_the_date_is_that_of_the_commit_also_if_the_checkout_is_another_users(self):
        printed = subprocess.run([sys.executable, "-c", "import release; print(release.BUILT_AT)"], text=True, stdout=subprocess.PIPE,
                                 cwd=SOURCE / "packaging", env={**os.environ, "GIT_TEST_ASSUME_DIFFERENT_OWNER": "1"}).stdout
        commit = subprocess.run(["git", "--git-dir=.git", "log", "-1", "--format=%ct"], text=True, stdout=subprocess.PIPE, cwd=SOURCE).stdout
        self.assertEqual(printed, commit)

    def test_images_have_all_that_their_entry_point_needs(self):
        for processor, name in ARCHS.items():
            with self.subTest(processor):
                path = find_file(f"mockd-*-image-{name}.tar")
                self.assertLess(path.stat().st_size, IMAGE_SIZE_MAX)
                image, root = self.folder(), Root(self.folder(), processor)
                with tarfile.open(path) as archive:
                    archive.extractall(image)
                [manifest] = json.loads((image / "manifest.json").read_text())
                config = json.loads((image / manifest["Config"]).read_text())
                # `docker run -P` publishes the control port and those of three nodes.
                self.assertEqual(sorted(config["config"]["ExposedPorts"]), [f"{port}/tcp" for port in range(7710, 7714)])
                [layer] = manifest["Layers"]
                digest = hashlib.sha256((image / layer).read_bytes()).hexdigest()
                self.assertEqual((config["architecture"], config["rootfs"]["diff_ids"]), (name, [f"sha256:{digest}"]))
                with tarfile.open(image / layer) as archive:
                    archive.extractall(root.folder)
                self.assert_serves(root.command(*config["config"]["Entrypoint"]))


    def test_a_tag_must_fit_the_sources_and_the_changelog(self):
        version = find_file("disque-mockd-*.tgz").stem.removeprefix("disque-mockd-")
        tree = self.folder()
        for name in "packaging", "fixtures", "docs":
            shutil.copytree(SOURCE / name, tree / name)
        for name in "CMakeLists.txt", "CHANGELOG.md", "README.md":
            shutil.copy(SOURCE / name, tree)
        for page in tree.rglob("*.md"):
            page.write_text(page.read_text().replace("<!-- unreleased", ""))
        for tag, notice, fits in ((f"v{version}", "", True), (f"v1{version}", "", False), ("v9.9.9", "", False),
                                  (f"v{version}", "<!-- unreleased -->\n", False)):
            (tree / "docs/notice.md").write_text(notice)
            done = subprocess.run([tree / "packaging/notes.sh", tag], stdout=subprocess.PIPE, stderr=subprocess.PIPE)
            self.assertEqual((done.returncode == 0, done.stdout != b""), (fits, fits), tag)

    @unittest.skipUnless(os.geteuid() == 0, "needs root, to start a fresh Debian")
    def test_the_pipelines_of_the_documentation_run(self):
        subprocess.run([sys.executable, SOURCE / "tests/release/pipeline.py", FILES], check=True)


if __name__ == "__main__":
    for file in sorted(FILES.iterdir()):
        print(f"{file.stat().st_size / 1000:7.0f} KB  {file.name}")
    unittest.main(verbosity=2)

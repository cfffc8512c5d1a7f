"""Tests that `scn run --target` runs scenarios on an existing cluster and cleans up afterward.

mockd stands in for real Disque. tests/unit/scn/test_target_real.c covers the error cases.
"""

import json
import shutil
import signal
from pathlib import Path
from subprocess import DEVNULL, PIPE

import pytest

from inputs import write_scenario

SOURCE = Path(__file__).parents[2]
SCENARIOS = Path(__file__).parent / "scenarios/real_cluster"
PASSING_SCENARIO = SCENARIOS / "1_connections.scn"
SKIPPED_SCENARIO = SCENARIOS / "3_skipped.scn"

pytestmark = pytest.mark.skipif(not shutil.which("redis-cli"), reason="redis-cli is not installed")


class Cluster:
    """A running mockd."""

    def __init__(self, process, redis_cli):
        nodes = json.loads(process.stdout.readline())["nodes"]  # printed once the nodes are listening
        self.process = process
        self.addresses = ",".join(f"{node['host']}:{node['port']}" for node in nodes)
        self._last_port = nodes[-1]["port"]
        self._redis_cli = redis_cli

    def query(self, command):
        """Sends a command to the last node, and returns the lines of its reply."""
        return self._redis_cli.passes(f"-p {self._last_port} {command}").splitlines()

    def count_jobs(self):
        job_ids = [line for line in self.query("JSCAN BUSYLOOP") if line.startswith("D-")]
        return len(job_ids)

    def get_pause_state(self, queue):
        reply = self.query(f"QSTAT {queue}")
        return reply[reply.index("pause") + 1]


@pytest.fixture
def node_count():
    return 2


@pytest.fixture
def cluster(program, scn, node_count):
    mockd = program(scn.path.with_name("mockd")).start(f"--nodes {node_count} --port 0", stdout=PIPE)
    yield Cluster(mockd, program("redis-cli"))

    mockd.send_signal(signal.SIGCONT)  # in case the test has frozen it
    mockd.terminate()
    mockd.finish(status=0)


class TestRun:
    def test_each_result_is_reported_on_stdout(self, scn, cluster):
        scn.fails(f"run --target {cluster.addresses}", SCENARIOS, stderr=DEVNULL).assert_lines(
            "✓ */1_connections.scn  A job is added*",
            "✗ */2_failing.scn  Fails*",
            "- */3_skipped.scn  A node crashes.  (skipped: line 3: crash requires *--spawn)",
            "✓ */4_clients.scn  Repeats*",
            "2 passed, 1 failed, 1 skipped",
        )

    def test_target_that_never_replies_is_rejected(self, scn, cluster):
        cluster.process.send_signal(signal.SIGSTOP)  # the kernel still accepts connections
        output = scn.fails(f"run --target {cluster.addresses}", PASSING_SCENARIO, stderr=DEVNULL)
        assert "Disque node: no reply" in output


class TestCleanup:
    def test_jobs_are_deleted_and_queues_unpaused(self, scn, cluster):
        output = scn.fails(f"run --target {cluster.addresses}", SCENARIOS)
        output.assert_lines("2 passed, 1 failed, 1 skipped")

        assert cluster.count_jobs() == 0
        for queue in ("q", "line", "same", "parts"):  # paused by 4_clients.scn
            assert cluster.get_pause_state(queue) == "none"

    @pytest.mark.parametrize("signum", [signal.SIGTERM, signal.SIGQUIT], ids=lambda signum: signum.name)
    def test_follows_fatal_signal(self, scn, cluster, signum):
        scenario = """
            cluster 2
            A> ADDJOB q body 0
            B> PAUSE q all
            B> ADDJOB start now 0
            wait 50s
        """
        write_scenario(scenario)

        # If pytest is a background job, it ignores SIGQUIT, and scn would inherit that.
        arguments = f"run --target {cluster.addresses} test.scn"
        run = scn.start(arguments, preexec_fn=lambda: signal.signal(signum, signal.SIG_DFL))
        cluster.query("GETJOB FROM start")  # blocks until the scenario has paused the queue
        assert cluster.get_pause_state("q") == "all"

        run.send_signal(signum)
        run.finish(status=-signum)
        assert cluster.count_jobs() == 0
        assert cluster.get_pause_state("q") == "none"

    @pytest.mark.parametrize("node_count", [1])
    def test_bundled_scenarios_leave_server_unchanged(self, scn, cluster):
        config = cluster.query("CONFIG GET *")
        nodes = cluster.query("CLUSTER NODES")

        directories = "leaving persistence protocol server conformance/server"
        arguments = f"run --target {cluster.addresses} --timeout 200ms {directories}"
        run = scn.start(arguments, cwd=SOURCE / "scenarios")
        assert run.wait() in (0, 1)  # some scenarios may exceed the short timeout
        run.read_output().assert_lines("[1-9]* passed, *")

        assert cluster.query("CONFIG GET *") == config
        assert cluster.query("CLUSTER NODES") == nodes
        [job_id] = cluster.query("ADDJOB shop order 0")
        assert job_id.startswith("D-")


class TestExistingJobs:
    @pytest.fixture
    def two_jobs(self, cluster):
        """One job is replicated and has been delivered. The other is still queued."""
        cluster.query("ADDJOB theirs 1 1000 REPLICATE 2")
        cluster.query("ADDJOB theirs 2 0 REPLICATE 1")
        cluster.query("GETJOB FROM theirs")

    def test_cluster_with_jobs_is_rejected(self, scn, cluster, two_jobs):
        output = scn.fails(f"run --target {cluster.addresses}", SCENARIOS, stderr=DEVNULL)
        output.assert_lines("* 2 jobs*--delete-jobs*", "0 passed, 1 failed")
        assert cluster.count_jobs() == 2

    def test_nothing_is_deleted_if_no_scenario_can_run(self, scn, cluster, two_jobs):
        write_scenario("cluster 2", 'A> ADDJOB "', path="invalid.scn")
        for path in (SKIPPED_SCENARIO, "missing.scn", "invalid.scn"):
            scn.fails(f"run --target {cluster.addresses} --delete-jobs", path)
            assert cluster.count_jobs() == 2

    def test_delete_jobs_spares_job_that_another_client_adds_later(self, scn, cluster, two_jobs):
        scenario = """
            # Another client adds a job.
            cluster 2
            A> QLEN theirs
              0
            B> ADDJOB start ours 0
            within 20s
            B> QLEN theirs
              1
        """
        write_scenario(scenario)

        run = scn.start(f"run --target {cluster.addresses} --delete-jobs test.scn")
        cluster.query("GETJOB FROM start")  # blocks until the scenario is running
        cluster.query("ADDJOB theirs 3 0")

        run.finish(status=0).assert_lines("scn: deleted 2 *jobs*", "✓ *Another client adds a job*")
        assert cluster.count_jobs() == 1

    def test_delete_jobs_finds_job_that_is_not_queued(self, scn, cluster):
        cluster.query("ADDJOB theirs 3 0")
        cluster.query("GETJOB FROM theirs")

        output = scn.passes(f"run --target {cluster.addresses} --delete-jobs", PASSING_SCENARIO)
        output.assert_lines("scn: deleted 1 *job*")

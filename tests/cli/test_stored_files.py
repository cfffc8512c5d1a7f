"""Tests that the files which earlier builds wrote still open. See tests/stored/README.md."""

import hashlib
import json
import re
import shutil
import subprocess
import time
from pathlib import Path

import pytest

STORED = Path(__file__).parents[1] / "stored"
SAMPLES = STORED / "767a3a36"
FORMAT_2 = STORED / "format-2"
FORMAT_3 = STORED / "format-3"
FORMAT_4 = STORED / "format-4"

# The line on which each of these samples expects a reply that Disque would not give.
WRONG_REPLIES = {
    "ack-while-addjob-is-blocked": 17,
    "addjob-blocked-beyond-retry": 10,
    "appendonly-then-crash": 18,
    "bgrewriteaof": 13,
    "job-expires-before-request": 12,
    "job-expires-during-freeze": 15,
}
FAILED_TESTS = STORED / "format-5/failed-tests"
RECORDINGS = [path for path in sorted(STORED.glob("*/recordings/*.scn")) if path.stem not in WRONG_REPLIES]


def test_samples_are_unchanged():
    expected = {}
    for line in (STORED / "SHA256SUMS").read_text().splitlines():
        checksum, name = line.split(maxsplit=1)
        expected[name] = checksum

    actual = {}
    for path in STORED.glob("*/**/*"):
        if path.is_file():
            actual[str(path.relative_to(STORED))] = hashlib.sha256(path.read_bytes()).hexdigest()

    assert actual == expected


# ---- Scenarios and recordings ----


def test_every_step_parses(scn):
    process = scn.start("run --steps", SAMPLES / "every-step.scn")

    # scn parses the whole file before it runs the first step. The last steps may fail.
    assert process.wait() in (0, 1)
    process.read_output().assert_lines("* A> PING", "* A.w> ACKJOB *")


def test_other_forms_parse(scn):
    process = scn.start("run --steps", SAMPLES / "other-forms.scn")

    assert process.wait() in (0, 1)
    process.read_output().assert_lines("* A> QLEN parsed")


def test_stable_steps_pass(scn):
    stable_steps, _rest = (SAMPLES / "every-step.scn").read_text().split("# The remaining steps must parse")
    Path("test.scn").write_text(stable_steps)

    scn.passes("run test.scn")


@pytest.mark.parametrize("transport", ["memory", "libevent"])
@pytest.mark.parametrize("recording", RECORDINGS, ids=lambda path: f"{path.parents[1].name}/{path.stem}")
def test_recording_replays(scn, recording, transport):
    output = scn.passes(f"run --transport {transport}", recording)

    output.assert_lines("*replayed)", "1 passed, 0 failed")


@pytest.mark.parametrize(
    "name, error", [("failed-step", "this step: expected"), ("failed-assertion", "failed\n")]
)
def test_replay_of_failed_test_fails(scn, name, error):
    output = scn.fails("run", FAILED_TESTS / f"{name}.scn")

    assert "the recorded test failed" in output
    assert error in output
    assert "diverged" not in output


@pytest.mark.parametrize("name, line", WRONG_REPLIES.items())
def test_replay_stops_at_reply_that_disque_would_not_give(scn, name, line):
    output = scn.fails("run", SAMPLES / f"recordings/{name}.scn")

    output.assert_lines("*an earlier mockd made this recording*", f"*/{name}.scn:{line}: *", "*expected: *")


# A recording does not assert what became of its jobs, but its replay reports that.
@pytest.mark.parametrize(
    "name, jobs",
    [
        ("chaos", "17 added, 16 completed, 1 lost"),
        ("cmocka-duplicate-job", "1 added, 1 completed"),
        ("cmocka-lost-job", "1 added, 1 lost"),
        ("failed-drain", "1 added, 1 outstanding"),
        ("settle-with-expired-job", "1 added, 1 lost"),
        ("settle-with-lost-jobs", "4 added, 1 completed, 3 lost"),
    ],
)
def test_replay_has_original_job_counts(scn, name, jobs):
    output = scn.passes("run", SAMPLES / f"recordings/{name}.scn")

    assert f'queue "mail": {jobs}' in output


# The counts and kinds of diagnosis are those of the sessions that were recorded.
@pytest.mark.parametrize(
    "name, lines",
    [
        (
            "cmocka-lost-job",
            ['*"mail": 1 added, 1 lost', "* lost D-e6e6c5dc-fFHW1h7JSaJrK5hk5MaCAuKm-05a1 *"],
        ),
        ("frozen-node", ['*"mail": 1 added, 1 outstanding', "* leftover D-*", "* note A.mailer: *"]),
        ("job-id-seed", ['*"mail": 2 added, 1 completed, 1 outstanding', '*"log": 1 added, 1 completed']),
        ("producer-closes-early", ['*"mail": 1 added, 1 outstanding*', "* note A.1: *"]),
        ("settle-with-lost-jobs", ['*"mail": 4 added, 1 completed, 3 lost']),
        ("silent-connection", ["* hit A.2: QLEN mail"]),
    ],
)
def test_format_2_replay_has_original_result(scn, name, lines):
    output = scn.passes("run", FORMAT_2 / f"recordings/{name}.scn")

    output.assert_lines(*lines)


@pytest.mark.parametrize(
    "name, original, changed",
    [
        ("job-id-seed", " job_id_seed=467207215528117211", ""),
        ("job-id-seed", " leftover ", " lost "),
        ("settle-with-lost-jobs", "lost=3", "lost=2"),
        ("silent-connection", 'A.1>> ""', ""),
    ],
)
def test_format_2_replay_still_checks_results(scn, name, original, changed):
    text = (FORMAT_2 / f"recordings/{name}.scn").read_text()
    Path("test.scn").write_text(text.replace(original, changed))

    assert "expected" in scn.fails("run test.scn")


@pytest.mark.parametrize(
    "name, original, changed",
    [
        ("producer-resends", "count=20", "attempts=20"),
        ("producer-attempts", " replicate=auto", ""),
        ("pipeline-before-freeze", "A.1 close", "A.1> PING\n  later\nA.1 close"),
    ],
)
def test_format_3_replay_still_checks_results(scn, name, original, changed):
    text = (FORMAT_3 / f"recordings/{name}.scn").read_text()
    Path("test.scn").write_text(text.replace(original, changed))

    assert "expected" in scn.fails("run test.scn")


@pytest.mark.parametrize(
    "name, original, changed",
    [
        ("wall-clock-traffic", '$job2, "second"', '$job2, "third"'),
        ("reconnects", "  reset", "  0"),
        ("expect-none", "ADDJOB x2", "ADDJOB x0"),
        ("settle-with-lost-jobs", "lost=3", "lost=2"),
        ("resent-addjob", "duplicates=0", "duplicates=2"),
        ("check-why", " leftover ", " lost "),
    ],
)
def test_replay_still_checks_results(scn, name, original, changed):
    text = (SAMPLES / f"recordings/{name}.scn").read_text()
    Path("test.scn").write_text(text.replace(original, changed))

    assert "expected" in scn.fails("run test.scn")


@pytest.mark.parametrize(
    "name, original, changed",
    [
        ("lagging-node", "link_delay=auto", "link_delay=0ms"),
        ("unwritten-job", "config.appendonly=yes", "config.appendonly=yes config.appendfsync=always"),
        ("loading-after-chaos", "after 0ms restart", "restart"),
    ],
)
def test_format_4_replay_still_checks_results(scn, name, original, changed):
    text = (FORMAT_4 / f"recordings/{name}.scn").read_text()
    Path("test.scn").write_text(text.replace(original, changed))

    assert "expected" in scn.fails("run test.scn")


def test_recording_may_forbid_invalid_request(scn):
    steps = "cluster 1\nexpect A QLEN my queue x0\n"
    Path("recorded.scn").write_text("# Recorded by mockd: 0 requests in 0s (format 2)\n" + steps)
    Path("written.scn").write_text(steps)

    assert "replayed" in scn.passes("run recorded.scn")
    assert "x0 would always pass" in scn.fails("run written.scn")


@pytest.mark.parametrize(
    "title, status",
    [
        ("# Recorded by mockd: 4 requests in 1s", 0),
        ("# Recorded by mockd: 4 requests in 1s (format 2)", 0),
        ("# A hand-written scenario.", 1),
    ],
)
def test_only_recording_tolerates_reworded_diagnosis(scn, title, status):
    _title, steps = (SAMPLES / "recordings/check-why.scn").read_text().split("\n", maxsplit=1)
    reworded = steps.replace("the queue is paused", "its output is suspended")
    Path("test.scn").write_text(f"{title}\n{reworded}")

    scn.run("run test.scn", status=status)


# ---- Node files ----


@pytest.fixture
def start_node(program, scn):
    """A function that starts mockd or disque-server, and returns a function that sends it a command."""
    redis = pytest.importorskip("redis")
    resp2 = {"protocol": 2} if redis.VERSION[0] >= 5 else {}
    connections = []

    def start(name, arguments, password=None, port_option="--port 0"):
        # The bus stays closed, so that the node does not connect to the peers in its nodes.conf.
        server = program(scn.path.with_name(name)).start(
            f"{arguments} {port_option} --bus no --ready-fd 1", stdout=subprocess.PIPE
        )
        startup = next((line for line in server.stdout if line.startswith(b"{")), None)
        assert startup is not None, server.read_output()

        port = json.loads(startup)["nodes"][0]["port"]
        connection = redis.Connection(host="127.0.0.1", port=port, password=password, **resp2)
        connections.append(connection)

        def call(*words):
            connection.send_command(*words)
            return connection.read_response()

        return call

    yield start
    for connection in connections:
        connection.disconnect()


def to_dict(reply):
    """Converts an array of alternating names and values."""
    return {name.decode(): value for name, value in zip(reply[::2], reply[1::2])}


# The node's ID, followed by its peer's.
NODE_IDS = {
    "mockd": (b"e8973bfeee7710a405ce94d46e5f4b96021bc9ca", b"710bc626e1c54e752a3d784921d7d3aa02e11813"),
    "disque": (b"3c3545aef8dd59bba0968a66874f8cad98b9091d", b"53d6e9a2af150d5912bba4a0fd9f1abef212d89f"),
}

# The replies to the ADDJOB commands that created JOBS.
JOB_IDS = {
    "mockd": [
        b"D-e8973bfe-p4k8vLBNDbMFxb0zs0eSEgdy-ffff",
        b"D-e8973bfe-pRzpaUk0dDy4OPdgoND9faK4-ffff",
        b"D-e8973bfe-USURkcR09OMpqfiYGHTNjaIg-fffe",
        b"D-e8973bfe-E+WoaLdUVLrmJqy5efVFRSBL-ffff",
    ],
    "disque": [
        b"D-3c3545ae-yyKYWF27+2vTU91XlxjWVsan-ffff",
        b"D-3c3545ae-vVhUlJoxMaUExBd3t5seHu1s-ffff",
        b"D-3c3545ae-J/uCAqZHR9TZGUFOTkzJiXeP-fffe",
        b"D-3c3545ae-5hlgYGCTk0hBQQppadlBgY+f-ffff",
    ],
}

# These are decoded from the files, using the layout of Disque's struct job. The jobs expire in 2090.
CTIMES_NS = {
    "mockd": [1799143623202000000, 1799143623202000001, 1799143623203000000, 1799143623203000001],
    "disque": [1799143626717000000, 1799143626720000000, 1799143626722000000, 1799143626723000000],
}
EXPIRES_AT_S = {"mockd": 3799143623, "disque": 3799143626}

# Both files also contain a job that was acknowledged and one that was deleted.
JOBS = [
    {"queue": b"mail", "body": b"order 1", "repl": 2, "retry": 1, "delay": 0},
    {"queue": b"mail", "body": b"caf\xc3\xa9 \x00\xff\r\n*1\r\n", "repl": 1, "retry": 300, "delay": 0},
    {"queue": b"sms", "body": b"at most once", "repl": 1, "retry": 0, "delay": 0},
    {"queue": b"later", "body": b"delayed", "repl": 2, "retry": 60, "delay": 3600},
]


@pytest.mark.parametrize("writer", ["mockd", "disque"])
class TestNodeFiles:
    @pytest.fixture
    def node(self, start_node, writer):
        for path in (SAMPLES / writer).iterdir():
            shutil.copyfile(path, path.name)
        return start_node("disque-server", "--appendonly yes")

    def test_node_keeps_id_and_peer(self, node, writer):
        _version, node_id, *nodes = node("HELLO")

        assert node_id == NODE_IDS[writer][0]
        assert {entry[0] for entry in nodes} == set(NODE_IDS[writer])
        assert [NODE_IDS[writer][1], b"127.0.0.1", b"7712"] in [entry[:3] for entry in nodes]

    def test_only_remaining_jobs_are_loaded(self, node, writer):
        _cursor, job_ids = node("JSCAN", "BUSYLOOP")

        assert sorted(job_ids) == sorted(JOB_IDS[writer])

    def test_jobs_keep_their_fields(self, node, writer):
        for job_id, expected in zip(JOB_IDS[writer], JOBS):
            job = to_dict(node("SHOW", job_id))
            holders = NODE_IDS[writer][: expected["repl"]]

            assert {name: job[name] for name in expected} == expected
            assert set(job["nodes-delivered"]) == set(holders)

    def test_jobs_keep_their_creation_times(self, node, writer):
        ctimes = [to_dict(node("SHOW", job_id))["ctime"] for job_id in JOB_IDS[writer]]

        assert ctimes == CTIMES_NS[writer]

    def test_jobs_keep_their_expiry_time(self, node, writer):
        for job_id in JOB_IDS[writer]:
            ttl_s = to_dict(node("SHOW", job_id))["ttl"]

            assert time.time() + ttl_s == pytest.approx(EXPIRES_AT_S[writer], abs=60)

    def test_loaded_job_is_delivered(self, node, writer):
        jobs = node("GETJOB", "TIMEOUT", 60_000, "FROM", "mail")

        assert jobs == [[b"mail", JOB_IDS[writer][0], b"order 1"]]


def test_rewritten_file_keeps_counters(start_node):
    for path in (FORMAT_2 / "bgrewriteaof").iterdir():
        shutil.copyfile(path, path.name)

    # On the manual clock, the job is not requeued, which would count another delivery.
    node = start_node("disque-server", "--appendonly yes --clock manual --control 0")
    job = to_dict(node("SHOW", "D-e6e6c5dc-qPTRkUy8vMt2NlXt7Zq6uqHc-ffff"))

    # SHOW returned these values when the file was written.
    expected = {"body": b"order 1", "ctime": 1799147302883000000, "nacks": 2, "additional-deliveries": 1}
    assert {name: job[name] for name in expected} == expected


# ---- disque.conf ----

SETTINGS = {
    "bind": b"127.0.0.1",
    "maxclients": b"500",
    "timeout": b"600",
    "maxmemory": b"%d" % (64 * 1024 * 1024),
    "cluster-node-timeout": b"5000",
    "cluster-config-file": b"cluster nodes.conf",
    "appendonly": b"yes",
    "appendfilename": b"jobs.aof",
    "pidfile": b"disque.pid",
}

# rewritten.conf is disque.conf after CONFIG SET of these settings and CONFIG REWRITE.
CHANGED_SETTINGS = {"hz": b"20", "maxmemory-policy": b"noeviction", "requirepass": b'open "sesame"'}


@pytest.mark.parametrize(
    "server, arguments", [("mockd", "--dir ."), ("disque-server", "disque.conf --dir .")]
)
@pytest.mark.parametrize(
    "name, expected", [("disque.conf", SETTINGS), ("rewritten.conf", SETTINGS | CHANGED_SETTINGS)]
)
def test_configuration_applies(start_node, server, arguments, name, expected):
    shutil.copyfile(SAMPLES / name, "disque.conf")
    node = start_node(server, arguments, password=expected.get("requirepass"))

    settings = to_dict(node("CONFIG", "GET", "*"))

    assert {setting: settings[setting] for setting in expected} == expected


def replace_setting(text, name, value):
    text, count = re.subn(rf"^{name} .*$", f"{name} {value}", text, flags=re.MULTILINE)
    assert count == 1
    return text


@pytest.mark.parametrize("name", ["disque.conf", "rewritten.conf"])
def test_configured_directory_applies(start_node, name):
    Path("data").mkdir()
    Path("disque.conf").write_text(replace_setting((SAMPLES / name).read_text(), "dir", '"data"'))

    start_node("disque-server", "disque.conf")

    assert Path("data/cluster nodes.conf").exists()


def test_configured_port_applies(start_node):
    Path("disque.conf").write_text(replace_setting((SAMPLES / "disque.conf").read_text(), "port", 0))
    node = start_node("disque-server", "disque.conf", port_option="")

    _version, _node_id, (_id, _host, port, _priority) = node("HELLO")

    assert port != b"7711"  # the default, whereas 0 selects a free port


# ---- A sweep's allow list ----


@pytest.fixture
def producer():
    """The command for the program that the list was made for. It never retries, and keeps one replica."""
    Path("producer").write_text("""
        # Time out only if a reply is withheld, so that a busy machine does not fail the other runs.
        [[ $SCN_FAULT == *hang* || $SCN_FAULT == *reply-late* ]] && TMOUT=2
        exec {node}<>"/dev/tcp/127.0.0.1/$1" || exit
        echo "ADDJOB mail hello 0 REPLICATE 1" >&$node
        read -r -u $node reply && [[ $reply == +D-* ]] || exit
        echo PING >&$node
        read -r -u $node || true
        """)
    return "bash producer {port}"


def test_every_entry_of_allow_list_matches(scn, producer):
    shutil.copyfile(SAMPLES / "allow-list.txt", "known.txt")

    output = scn.passes(f"sweep --allow-file known.txt --update -- {producer}")

    # --update removes any entry that matches no failure, and adds one for any failure that is not allowed.
    # The sample predates the misconf fault.
    assert (
        Path("known.txt").read_text()
        == (SAMPLES / "allow-list.txt").read_text() + "failed misconf at ADDJOB\n"
    )
    assert "; 12 known failures" in output


def test_allow_list_allows_no_other_failure(scn, producer):
    shutil.copyfile(SAMPLES / "allow-list.txt", "known.txt")
    Path("producer").write_text(Path("producer").read_text().replace("|| true", ""))

    output = scn.fails(f"sweep --only closed --allow-file known.txt -- {producer}")

    assert "closed at PING" in output

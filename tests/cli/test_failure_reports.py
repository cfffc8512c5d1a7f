"""Tests that the report of a failure blames the right line, and says each cause once."""

import json
import re
import socket
from pathlib import Path
from xml.etree import ElementTree

import pytest

from inputs import write_scenario

TITLE = "# Recorded by mockd: 1 request in 0ms (format 5)"
FAILED_TITLE = "# Recorded by mockd: 1 request in 0ms, from a FAILED test (format 5)"
REAL_COMMENT = "# It ran on real Disque in lockstep: Disque server v=1.0-rc1"
DELAY_NOTE = "a DELAY was set to end early"


def flatten(output):
    return " ".join(output.split())


@pytest.fixture
def control(program, scn):
    """A function that sends commands to the control port of a new mockd, and returns the replies."""
    mockd = program(scn.path.with_name("mockd")).start(
        "--nodes 3 --port 0 --control 0 --clock manual", stdout=-1
    )
    port = json.loads(mockd.stdout.readline())["control"]

    def send(*commands):
        with socket.create_connection(("127.0.0.1", port), timeout=30) as connection:
            connection.sendall("".join(f"{command}\r\n" for command in [*commands, "quit"]).encode())
            with connection.makefile() as stream:
                return stream.read()

    return send


def encode_request(*words):
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


class TestSaveFailure:
    """The fixtures send this command when a test fails."""

    @pytest.fixture
    def save(self, program, scn):
        """A function that fails a test with the given name, in a cluster with one job. Returns the reply."""
        mockd = program(scn.path.with_name("mockd")).start("--port 0 --control 0 --clock manual", stdout=-1)
        port = json.loads(mockd.stdout.readline())["control"]

        def send(name):
            request = encode_request(b"save-failure", b"/tests/test_mail.py", name, b"1")
            with socket.create_connection(("127.0.0.1", port), timeout=30) as connection:
                connection.sendall(b"new then produce A queue=mail then wait 1s\r\n" + request + b"quit\r\n")
                with connection.makefile(encoding="utf-8") as stream:
                    return stream.read()

        return send

    @pytest.mark.parametrize(
        "name, part",
        [
            (b"../../up", ".______up"),
            (b"a\0b\n\xff", ".a_b__"),
            ("größe".encode(), ".größe"),
            (b"", ""),
            (b"x" * 1000, "." + "x" * 110),
        ],
        ids=["path", "binary", "letters", "empty", "long"],
    )
    def test_name_may_contain_any_bytes(self, save, name, part):
        reply = save(name)

        [recording] = Path("mockd-failures").glob("*.scn")
        assert re.fullmatch(rf"test_mail{part}\.[0-9a-f]{{8}}", recording.stem)
        assert f"scenario: {recording.resolve()}\n" in reply

    def test_details_are_utf8_despite_echoed_byte(self, control):
        port = int(re.search(r"port\n:(\d+)", control("nodes"))[1])
        with socket.create_connection(("127.0.0.1", port), timeout=30) as client:
            client.sendall(b"*1\r\n\xc3\r\n")
            assert b"\xc3" in client.recv(100)
        control("save-failure test_mail.py test 1")

        [details] = Path("mockd-failures").glob("*.txt")
        assert r"\xc3" in details.read_text("utf-8")

    def test_whole_report_and_reason_are_returned_if_saving_fails(self, save):
        Path("mockd-failures").touch()

        reply = save(b"test")

        assert "# Recorded by mockd" in reply
        assert "cannot save the report in mockd-failures: Not a directory" in reply


class TestReplay:
    def test_failed_test_fails_with_its_last_failed_step(self, scn, control):
        control("restart A", "produce A queue=mail", "drain within 0s", "report failed", "save test.scn")

        output = scn.fails("run test.scn")

        output.assert_lines(
            "*test.scn:*: # drain within 0s", "*test failed, and so did this step: expected *"
        )
        assert 'queue "mail": 1 added, 1 outstanding' in output

    def test_plain_report_does_not_mark_recording(self, scn, control):
        control("produce A queue=mail", "drain within 0s", "report", "save test.scn")
        scn.passes("run test.scn").assert_lines("↻ *")

    def test_failed_test_without_steps_fails_as_recorded(self, scn):
        write_scenario(FAILED_TITLE, "cluster 1")
        scn.fails("run test.scn").assert_lines("*test.scn:1: *", "    error:    the recorded test failed")

    def test_failed_test_runs_to_its_end_and_writes_reports(self, scn):
        write_scenario(FAILED_TITLE, "cluster 1", "# This step failed: no", "# drain", "A> PING last")

        junit = ElementTree.fromstring(scn.fails("run --format junit --html a.html test.scn"))

        assert "the recorded test failed" in junit.find(".//failure").text
        assert "last" in re.search(r'"log": .*', Path("a.html").read_text())[0]

    def test_recording_keeps_quotes_of_client_name(self, control):
        assert 'fault "A" optional : close' in control("""'fault "A" optional : close'""", "report")

    def test_divergence_replaces_recorded_failure(self, scn):
        write_scenario(FAILED_TITLE, "cluster 1", "A> PING", "  +PING")

        output = scn.fails("run test.scn")

        output.assert_lines("*test.scn:3: *", "*the replay diverged from the recording")
        assert "recorded test failed" not in output
        assert "MOCKD_REAL" not in output

    def test_divergence_names_server_of_recording(self, scn):
        write_scenario(TITLE, REAL_COMMENT, "cluster 1", "A> PING", "  +PING")
        assert "made on real Disque, so set MOCKD_REAL" in scn.fails("run test.scn")

    def test_recording_from_real_disque_can_pass_on_mock(self, scn):
        write_scenario(TITLE, REAL_COMMENT, "cluster 1", "A> PING", "  +PONG")
        scn.passes("run test.scn")


class TestBlamedLine:
    @pytest.mark.parametrize(
        "step", ["after 1s restart A", "after 1h crash A", "fault B on PING : restart A"]
    )
    def test_scheduled_step_is_blamed_on_its_own_line(self, scn, step):
        write_scenario("cluster 2", "after 1ms heal", step, "wait 2s", "B> PING", "wait 1s")
        assert re.search(r"test\.scn:\d+", scn.fails("run test.scn"))[0] == "test.scn:3"

    def test_scheduled_step_is_reported_before_later_failure(self, scn):
        write_scenario("cluster 2", "after 1s restart A", "wait 2s", "B> PING", "  +WRONG")
        scn.fails("run test.scn").assert_lines(
            "*test.scn:2: *", "*its step failed*", "*test.scn:4: *", "*expected: +WRONG", "*got: *+PONG"
        )

    def test_scheduled_step_is_reported_before_timeout(self, scn):
        write_scenario(
            "cluster 2",
            "after 0s restart A",
            "wait 1s",
            "repeat 1000000",
            "repeat 1000000",
            "B> PING",
            "end",
            "end",
        )
        scn.fails("run --timeout 1s test.scn").assert_lines("*its step failed*", "*error: *timed out*")

    def test_failure_names_each_iteration(self, scn):
        write_scenario("cluster 1", "repeat 4", "repeat 5", "A> ADDJOB q x 0 MAXLEN 7", "end", "end")

        # The eighth ADDJOB is rejected.
        scn.fails("run test.scn").assert_lines(
            "    in iteration 3 of 5 of the `repeat` at line 3",
            "    in iteration 2 of 4 of the `repeat` at line 2",
            consecutive=True,
        )

    def test_scheduled_step_names_iteration_that_scheduled_it(self, scn):
        write_scenario("cluster 2", "repeat 3", "after 1s crash A", "end", "wait 2s")
        assert "in iteration 2 of 3" in scn.fails("run test.scn")

    def test_failure_after_loop_names_no_iteration(self, scn):
        write_scenario("cluster 1", "repeat 2", "A> PING", "end", "A> PING", "  +WRONG")
        assert "iteration" not in scn.fails("run test.scn")


class TestOneDiagnosisForEachCause:
    def test_jobs_with_one_cause_are_counted(self, scn):
        write_scenario("""
            cluster 3
            produce A queue=mail count=40 replicate=1
            wait 1m
            crash A
            A> PING
            """)

        output = flatten(scn.fails("run test.scn"))

        assert output.count("was lost") == 1
        assert "first of 40 such jobs): the only replica" in output

    def test_sweep_counts_jobs_on_different_nodes(self, scn):
        Path("client.sh").write_text(r"""
            for node in ${DISQUE_NODES//,/ }; do
                exec 3<>"/dev/tcp/${node/://}"
                printf 'ADDJOB q x 0 REPLICATE 1\r\n' >&3
                read -r -u 3
            done
            printf 'QLEN q\r\n' >&3
            read -r -u 3
            """)

        output = scn.fails("sweep --cluster 3 --fault 'fault any on QLEN : close' -- bash client.sh")

        assert output.count("was left over") == 1
        assert "first of 3 such jobs): for example, " in output

    def test_other_fault_is_another_cause(self, control):
        for node in "AB":
            control(f"produce {node} queue=mail count=3 replicate=1", "advance 1s", f"crash {node}")

        assert re.findall(r"first of 3 such jobs\): the only replica was on (.)", control("why")) == [
            "A",
            "B",
        ]

    @pytest.mark.parametrize("query, count", [("why", 1), ("report", 1), ("why all", 3)])
    def test_only_why_all_lists_each_job(self, control, query, count):
        control("produce A queue=mail count=3", "advance 1s")
        assert control(query).count("leftover D-") == count


class TestNotes:
    DELAYED_JOB = ["cluster 1", "wait 50ms", "A> ADDJOB mail x 0 DELAY 60"]

    def test_early_delay_explains_failure_before_job_was_due(self, scn):
        write_scenario(*self.DELAYED_JOB, "wait 59990ms", "A> QLEN mail", "  0")
        assert f"why: A: {DELAY_NOTE}" in flatten(scn.fails("run test.scn"))

    @pytest.mark.parametrize("wait", ["1s", "2m"])
    def test_early_delay_that_nobody_saw_is_omitted(self, scn, wait):
        write_scenario(*self.DELAYED_JOB, f"wait {wait}", "A> QLEN mail", "  5")
        assert f"A: {DELAY_NOTE}" not in flatten(scn.fails("run test.scn"))

    def test_early_delay_does_not_head_later_failure(self, scn):
        write_scenario(*self.DELAYED_JOB, "consume A queue=mail", "wait 2m", "A> QLEN mail", "  5")

        output = flatten(scn.fails("run test.scn"))

        assert f"earlier: A: {DELAY_NOTE}" in output
        assert "why:" not in output

    def test_error_that_client_recovered_from_does_not_head_failure(self, scn):
        write_scenario("cluster 1", "A> ADDJOB mail x", "  -ERR", "A> ADDJOB mail x 0", "A> QLEN mail", "  5")
        assert re.search(
            "why: .* is left over.* earlier: .* was rejected", flatten(scn.fails("run test.scn"))
        )

    @pytest.mark.parametrize(
        "rejected, executed",
        [("ADDJOB mail x", "ADDJOB other x 0"), ("GETJOB WRONG FROM mail", "GETJOB NOHANG FROM other")],
    )
    def test_success_on_another_queue_is_no_recovery(self, scn, rejected, executed):
        write_scenario("cluster 1", f"A> {rejected}", "  -ERR", f"A> {executed}", "A> QLEN mail", "  1")

        output = flatten(scn.fails("run test.scn"))

        assert re.search("why: .* was rejected", output)
        assert "earlier:" not in output

    @pytest.mark.parametrize(
        "steps, has_note",
        [
            (["A.worker> ADDJOB receipts x 0"], True),
            (["A.worker> GETJOB FROM mail"], False),
            (["fault worker on FASTACK : kill", "A.worker> FASTACK $job"], False),
            (["A.worker> PING", "A.worker> ADDJOB receipts x 0"], False),
            (["A.worker close", "A.worker> ADDJOB receipts x 0"], False),
        ],
    )
    def test_kill_at_request_after_acknowledgment(self, scn, steps, has_note):
        work = ["A> ADDJOB mail x 0", "  $job", "A.worker> GETJOB FROM mail", "A.worker> ACKJOB $job"]
        faults = [f"fault worker on {command} optional : kill" for command in ("ADDJOB", "GETJOB")]
        write_scenario("cluster 1", "supervised worker started", *work, *faults, *steps, "  nothing")

        output = flatten(scn.passes("run --steps test.scn"))

        assert ("killed after it acknowledged $job" in output) == has_note

    def test_lost_input_heads_later_failure(self, scn):
        write_scenario("cluster 1", r'A>> "PING\nPING\n"', "wait 1s", "A.other> QLEN mail", "  1")
        assert "why: A: a request lost its first byte" in flatten(scn.fails("run test.scn"))

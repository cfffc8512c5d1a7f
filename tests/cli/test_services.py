"""Tests `mockd supervise`, the faults that end a service, and their recordings and sweeps."""

import json
import os
import re
import shlex
import signal
import socket
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
sys.path.insert(0, str(ROOT / "fixtures/pytest"))

from pytest_disque_mockd import Cluster  # noqa: E402

WORKER = [sys.executable, "-S", str(ROOT / "tests/fixtures/service_worker.py")]
IDLE = "echo ready; while :; do sleep 0.1; done"
KILL_ROWS = "killed-before,killed-after,terminated"


@pytest.fixture
def mockd(program, pytestconfig, monkeypatch):
    path = pytestconfig.getoption("scn").with_name("mockd")
    monkeypatch.setenv("MOCKD", str(path))
    return program(path)


@pytest.fixture
def disque(mockd):
    server = mockd.start("--nodes 3 --port 0 --control 0 --clock auto", stdout=subprocess.PIPE)
    yield Cluster(json.loads(server.stdout.readline())["control"])

    # Whatever state its services are in, mockd must shut down cleanly.
    server.terminate()
    server.finish(status=0)


@pytest.fixture
def control(disque):
    """A function that sends a line to the control port, and returns the first line of the reply."""
    with socket.create_connection(("127.0.0.1", disque.control)) as conn, conn.makefile("rb") as replies:

        def send(line):
            conn.sendall(f"{line}\r\n".encode())
            return replies.readline().decode().strip()

        yield send


@pytest.fixture
def refusing_port():
    """A port that is reserved for the test, and on which nothing listens."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield reserved.getsockname()[1]


@pytest.fixture
def cmocka(mockd, program, pytestconfig):
    return program(pytestconfig.getoption("cmocka_service"))


def wait_until(condition):
    """Relies on the test's timeout."""
    while not condition():
        time.sleep(0.01)


def read_words(path):
    return Path(path).read_text().split() if Path(path).exists() else []


def start_worker(disque, mode="correct", name="worker"):
    disque.start_service(name, [*WORKER, mode, disque.addresses[0]], output=name)


def start_script(disque, script, **options):
    """Starts a shell script as a service, and waits for its first word."""
    disque.start_service("script", ["sh", "-c", script], output="script", **options)
    wait_until(lambda: read_words("script"))


@pytest.fixture
def supervise(mockd, disque):
    """A function that runs a shell script under `mockd supervise`, and waits for its first word."""

    def start(script, options=""):
        supervisor = mockd.start(
            f"supervise --control {disque.control} --name script --output script {options} sh -c",
            script,
            stdout=subprocess.PIPE,
        )
        assert supervisor.stdout.readline() == b"started\n"
        wait_until(lambda: read_words("script"))
        return supervisor

    return start


def read_result(supervisor):
    return supervisor.communicate()[0].decode()


def list_events(disque):
    """Returns what the log says about services, without their names."""
    words = [line.split(maxsplit=3) for line in disque.step("log")]
    return [line[3] for line in words if line[1] == "service"]


def launch(script):
    """Returns a script that runs `script` as a launcher does: it dies of SIGTERM without forwarding it."""
    return f"sh -c {shlex.quote(script)}; exit"


def count_deliveries(disque):
    return {job.body: job.deliveries for job in disque.jobs()}


def is_running(pid):
    try:
        return ") Z " not in Path("/proc", str(pid), "stat").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return False


FAULTS = {
    "worker on ACKJOB : execute-then kill": 1,
    "worker on ACKJOB : kill": 2,
    "worker on GETJOB with-job : execute-then kill": 2,
    "worker on GETJOB with-job : term": 1,
}


class TestFaults:
    @pytest.mark.parametrize("fault, deliveries", FAULTS.items())
    def test_service_is_restarted_and_run_replays(self, disque, scn, fault, deliveries):
        disque.command("A", "ADDJOB", "mail", "first", 0)
        disque.command("A", "ADDJOB", "mail", "second", 0)
        disque.fault(fault)
        start_worker(disque)
        disque.drain(within="30s")
        disque.stop_services()

        assert count_deliveries(disque) == {"first": deliveries, "second": 1}
        assert disque.step("transcript").count("supervised worker ended") == 2
        scn.passes("run", disque.step("save run.scn"))

    def test_term_reaches_service_that_is_blocked(self, disque):
        port = disque.ports["A"]
        script = f"echo $$; exec 3<>/dev/tcp/127.0.0.1/{port}; echo GETJOB FROM mail >&3; read <&3"
        disque.fault("worker on GETJOB : term")
        disque.start_service("worker", ["bash", "-c", script], output="pids")
        wait_until(lambda: len(read_words("pids")) == 2)
        disque.stop_services()

    def test_service_counts_as_stopping_until_it_exits(self, disque, control):
        script = f"trap 'until [ -e done ]; do sleep 0.1; done; exit' TERM; {IDLE}"
        disque.start_service("worker", ["sh", "-c", script], output="out")
        wait_until(lambda: read_words("out"))
        assert disque.step("stopping-count") == 0

        with ThreadPoolExecutor() as pool:
            stopped = pool.submit(disque.stop_services)
            wait_until(lambda: control("stopping-count") == ":1")
            Path("done").touch()
            stopped.result()
        assert disque.step("stopping-count") == 0

    def test_other_service_keeps_its_job(self, disque):
        disque.command("A", "ADDJOB", "slow", "held", 0)
        start_worker(disque, "slow", name="survivor")
        wait_until(lambda: read_words("survivor"))

        disque.command("A", "ADDJOB", "mail", "abandoned", 0)
        disque.fault("worker on ACKJOB : kill")
        start_worker(disque)
        disque.drain(within="30s")
        assert count_deliveries(disque) == {"held": 1, "abandoned": 2}

    @pytest.mark.parametrize("action", ["kill", "term"])
    def test_fault_on_other_client_fails(self, disque, action):
        disque.fault(f"any on PING : {action}")
        with socket.create_connection(("127.0.0.1", disque.ports["A"])) as client:
            client.sendall(b"PING\r\n")
            client.recv(1)
        with pytest.raises(AssertionError, match="not a service"):
            disque.step("finish")

    def test_registered_process_gets_no_signal(self, disque, program):
        worker = program("sh").start(
            "-c 'read go; exec \"$@\"' sh", *WORKER, "correct", disque.addresses[0], stdin=subprocess.PIPE
        )
        disque.fault("other on GETJOB : kill")
        with socket.create_connection(("127.0.0.1", disque.control)) as control, control.makefile(
            "rb"
        ) as lines:
            control.sendall(b"supervise other register %d\r\n" % worker.pid)
            assert lines.readline() == b"+OK\r\n"
            worker.stdin.close()
            assert lines.readline() == b"+kill\r\n"

        worker.send_signal(signal.SIGUSR1)
        worker.finish(status=-signal.SIGUSR1)
        disque.step("finish")  # no service was started, so none has lost its supervisor


class TestNames:
    def test_alternating_connections_are_named_after_their_owners(self, disque):
        rounds = 3
        script = f"""
            for round in $(seq {rounds}); do
                until [ -e $0$round ]; do sleep 0.01; done
                exec {{fd}}<>/dev/tcp/127.0.0.1/{disque.ports["A"]}
                echo QLEN $0 >&$fd
                read -r <&$fd
                echo $round
            done
            exec sleep 600
        """
        for name in ("left", "right"):
            disque.start_service(name, ["bash", "-c", script, name], output=name)

        for number in range(1, rounds + 1):
            for name in ("left", "right"):
                Path(f"{name}{number}").touch()
                wait_until(lambda: len(read_words(name)) == number)
            disque.command("A", "QLEN", "test")

        owners = re.findall(r'A\.([a-z]*)\S* > "QLEN" "(\w+)"', "\n".join(disque.step("log")))
        assert owners == [("left", "left"), ("right", "right"), ("", "test")] * rounds

    @pytest.mark.parametrize("host", ["127.0.0.1", "::1", "::ffff:127.0.0.1"])
    def test_connection_of_descendant_is_named(self, disque, host):
        try:
            socket.create_connection((host, disque.ports["B"])).close()
        except OSError:
            pytest.skip("IPv6 is not available")

        worker = shlex.join([*WORKER, "correct", f"{host}:{disque.ports['A']}"])
        fault = disque.fault("A.worker on GETJOB : kill")
        disque.start_service("worker", ["sh", "-c", f"{worker}; exit"])
        fault.wait_for_hits(1, within="30s")

    def test_service_that_cannot_be_inspected_fails(self, mockd, program):
        # As in a default Docker container, even root may not look into the processes of other users.
        limits = "--bounding-set -sys_ptrace" if os.geteuid() == 0 else ""
        server = program("setpriv").start(
            f"{limits} {mockd.path} --nodes 3 --port 0 --control 0 --clock auto", stdout=subprocess.PIPE
        )
        disque = Cluster(json.loads(server.stdout.readline())["control"])
        disque.command("A", "ADDJOB", "mail", "hello", 0)
        start_worker(disque, "private")
        wait_until(lambda: read_words("worker"))
        disque.stop_services()
        with pytest.raises(AssertionError, match="service worker: .* CAP_SYS_PTRACE"):
            disque.step("finish")

    def test_concurrent_connections_replay(self, disque, scn):
        worker = shlex.join([*WORKER, "correct", disque.addresses[0]])
        disque.start_service("worker", ["sh", "-c", f"{worker} & {worker} & wait"])
        wait_until(lambda: any(line.startswith("A.worker.2>") for line in disque.step("transcript")))

        disque.fault("worker on ACKJOB x4 : kill")
        disque.step("produce A queue=mail count=4")
        disque.drain(within="30s")
        disque.stop_services()
        scn.passes("run", disque.step("save run.scn"))

    @pytest.mark.parametrize("name", ["any", "helper", "Worker", "a.b", "w" * 41])
    def test_invalid_name_is_refused(self, disque, name):
        with pytest.raises(AssertionError, match="cannot supervise"):
            disque.start_service(name, ["true"])

    def test_name_is_taken_until_service_stops(self, disque):
        start_worker(disque)
        with pytest.raises(AssertionError, match="already running"):
            start_worker(disque)
        disque.stop_services()
        start_worker(disque)


class TestEnd:
    def test_exit_fails_waiting_step_with_status_and_output(self, disque):
        disque.command("A", "ADDJOB", "mail", "hello", 0)
        disque.start_service("worker", ["sh", "-c", "seq 1000; echo out of disk >&2; exit 3"])
        with pytest.raises(AssertionError, match="status 3 .* 1000 out of disk"):
            disque.drain(within="1h")
        with pytest.raises(AssertionError, match="status 3"):
            disque.stop_services()

    def test_step_that_exit_failed_is_recorded(self, disque):
        disque.command("A", "ADDJOB", "mail", "hello", 0)
        disque.start_service("worker", ["sh", "-c", "echo out of; echo disk; exit 3"])
        for call in (disque.drain, disque.stop_services):
            with pytest.raises(AssertionError):
                call()

        saved = Path(disque.step("save run.scn")).read_text("utf-8")
        assert re.search(r"^# This step failed: .*status 3.*out of.*disk", saved, re.MULTILINE)

    def test_failure_hides_password_in_output(self, disque):
        disque.command("A", "ADDJOB", "mail", "hello", 0)
        script = (
            f"exec 3<>/dev/tcp/127.0.0.1/{disque.ports['A']}; echo AUTH opensesame >&3; read <&3;"
            "echo cannot use redis://:opensesame@queue; exit 3"
        )
        disque.start_service("worker", ["bash", "-c", script])
        with pytest.raises(AssertionError, match="redis://:password1@queue"):
            disque.drain(within="1h")
        with pytest.raises(AssertionError, match="redis://:password1@queue"):
            disque.stop_services()

    def test_crash_is_printed_for_test_that_fails_otherwise(self, disque, capfd):
        disque.command("A", "ADDJOB", "mail", "hello", 0)
        disque.start_service("worker", ["sh", "-c", "kill -KILL $$"])
        with pytest.raises(AssertionError):
            disque.drain(within="1h")
        assert "service worker died of signal 9" in capfd.readouterr().err

    @pytest.mark.parametrize("status", [0, 143])
    def test_clean_shutdown_passes(self, disque, status):
        start_script(disque, f"trap 'exit {status}' TERM; echo ready; while :; do sleep 0.1; done")
        disque.stop_services()

    def test_crash_during_shutdown_fails(self, disque):
        start_script(disque, "trap 'kill -KILL $$' TERM; echo ready; while :; do sleep 0.1; done")
        with pytest.raises(AssertionError, match="signal 9 .* after SIGTERM"):
            disque.stop_services()

    def test_descendant_that_outlives_grace_period_fails_and_is_killed(self, supervise):
        script = "setsid sh -c 'trap \"\" TERM; echo $$; exec sleep 600' & wait"
        supervisor = supervise(script, "--grace-period 200ms")
        supervisor.terminate()
        assert re.search("200ms after SIGTERM, and needed SIGKILL.*--grace-period", read_result(supervisor))
        assert not is_running(read_words("script")[0])

    @pytest.mark.parametrize("grace_period", ["1h", "200ms"])
    def test_failed_test_kills_hung_service_without_blaming_it(self, disque, supervise, grace_period):
        supervisor = supervise(f"trap '' TERM; {IDLE}", f"--grace-period {grace_period}")
        supervisor.send_signal(signal.SIGQUIT)
        assert read_result(supervisor) == "stopped\n"
        assert list_events(disque)[1:3] == ["got SIGTERM", "got SIGKILL"]

    def test_failed_test_lets_quick_service_shut_down(self, disque, supervise):
        supervisor = supervise(f"trap 'sleep 0.2; exit 0' TERM; {IDLE}")
        supervisor.send_signal(signal.SIGQUIT)
        supervisor.wait()
        assert list_events(disque)[1:] == ["got SIGTERM", "exited with status 0"]

    def test_service_ends_with_killed_parent(self, disque, mockd, program):
        supervise = f"{mockd.path} supervise --control {disque.control} --name worker --output pid"
        parent = program("sh").start("-c", f"{supervise} sh -c 'setsid sleep 600 & echo $!; wait'; exit")
        wait_until(lambda: read_words("pid"))
        parent.kill()
        wait_until(lambda: not is_running(read_words("pid")[0]))

    def test_service_ends_with_its_cluster(self, disque):
        start_script(disque, "echo $$; exec sleep 600")
        Cluster(disque.control).step("new")
        wait_until(lambda: not is_running(read_words("script")[0]))


class TestShutdown:
    def test_child_of_worker_gets_no_signal_while_worker_runs(self, disque):
        child = "sh -c 'echo ready; until [ -e stopping ]; do sleep 0.01; done; echo finished'"
        start_script(disque, f"trap 'touch stopping; wait; exit 0' TERM; {child} & wait")
        disque.stop_services()
        assert read_words("script") == ["ready", "finished"]
        assert list_events(disque) == ["started", "got SIGTERM", "exited with status 0"]

    @pytest.mark.parametrize("prefix", ["", "setsid "])
    def test_worker_behind_launcher_gets_second_signal(self, disque, prefix):
        start_script(disque, prefix + launch("echo ready; exec sleep 600"))
        disque.stop_services()
        assert list_events(disque)[2:] == [
            "died of signal 15 (Terminated)",
            "got SIGTERM in 1 remaining process",
        ]

    @pytest.mark.parametrize("launcher_trap", ["-", "'exit 143'"])
    def test_crash_behind_launcher_fails(self, disque, launcher_trap):
        worker = shlex.quote(f"trap 'exit 3' TERM; {IDLE}")
        start_script(disque, f"trap {launcher_trap} TERM; sh -c {worker} & wait")
        with pytest.raises(AssertionError, match="descendant that exited with status 3 after SIGTERM"):
            disque.stop_services()

    def test_children_of_worker_that_exits_with_0_are_not_judged(self, disque):
        child = shlex.quote(f"trap 'exit 3' TERM; {IDLE}")
        start_script(disque, f"trap 'exit 0' TERM; sh -c {child} & wait")
        disque.stop_services()

    def test_child_that_failed_before_shutdown_is_not_judged(self, disque):
        # Python leaves a zombie, which the supervisor adopts at the end.
        program = "import os, time; os.fork() or os._exit(3); os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOWAIT)"
        start_script(
            disque, "exec " + shlex.join([sys.executable, "-uc", f"{program}; print(1); time.sleep(600)"])
        )
        disque.stop_services()


class TestExits:
    def test_kill_and_restart_are_logged(self, disque):
        disque.command("A", "ADDJOB", "mail", "hello", 0)
        disque.fault("worker on ACKJOB : kill")
        start_worker(disque)
        disque.drain(within="30s")
        assert list_events(disque) == ["started", "got SIGKILL", "died of signal 9 (Killed)", "restarted"]
        assert "no fault ordered" not in disque.report()

    @pytest.mark.parametrize(
        "trap, action, end",
        [
            ("-", "exit 3", "exited with status 3"),
            ("-", "wait", "died of signal 15 (Terminated)"),
            ("'exit 0'", "wait", "exited with status 0"),
            ("''", "wait", "died of signal 9 (Killed)"),
        ],
    )
    def test_diagnosis_names_end_of_holder(self, disque, supervise, scn, trap, action, end):
        disque.command("A", "ADDJOB", "mail", "hello", 0)
        fetch = f"exec 3<>/dev/tcp/127.0.0.1/{disque.ports['A']}; echo GETJOB FROM mail >&3; read <&3"
        script = f"trap {trap} TERM; {fetch}; sleep 600 & echo ready; {action}"
        supervisor = supervise(f"exec bash -c {shlex.quote(script)}", "--grace-period 1s")
        if action != "wait":
            wait_until(lambda: end in list_events(disque))
        supervisor.terminate()
        supervisor.wait()

        rest = "before A.script acknowledged the job, which it had held for"
        assert f"service script {end} {rest}" in disque.report()
        disque.step("report failed")
        assert f"service script ended {rest}" in scn.fails("run", disque.step("save run.scn"))

    def test_failures_count_exits_of_restarted_service(self, disque):
        script = "echo ran; [ $(wc -l <script) -gt 3 ] && exec sleep 600; exit $(wc -l <script)"
        start_script(disque, script, restart=True)
        wait_until(lambda: len(read_words("script")) == 4)

        exits = "service script had 3 exits that no fault ordered, and last exited with status 3"
        with pytest.raises(AssertionError, match=exits):
            disque.step("expect A PING")
        assert exits in disque.report()


class TestDeathOfSupervisor:
    """The service prints its parent, itself and a detached descendant."""

    SCRIPT = "setsid sh -c 'echo $0 $1 $$; exec sleep 600' $PPID $$ & wait"

    @pytest.mark.parametrize("victim", ["guard", "supervisor"])
    def test_service_is_killed_and_waiting_step_fails(self, disque, supervise, victim):
        disque.command("A", "ADDJOB", "mail", "hello", 0)
        guard = supervise(self.SCRIPT)
        supervisor, *service = read_words("script")

        os.kill(guard.pid if victim == "guard" else int(supervisor), signal.SIGKILL)
        with pytest.raises(AssertionError, match="service script lost its supervisor"):
            disque.drain(within="1h")
        assert "because its supervisor" in read_result(guard)
        assert not any(is_running(pid) for pid in service)

    def test_group_dies_with_both_processes(self, supervise):
        guard = supervise("sleep 600 & echo $PPID $!; wait")
        supervisor, child = map(int, read_words("script"))

        for number in signal.SIGSTOP, signal.SIGKILL:
            os.kill(guard.pid, number)
            os.kill(supervisor, number)
        wait_until(lambda: not is_running(child))


class TestOutput:
    def run_service(self, disque, word, output):
        disque.start_service("worker", ["sh", "-c", f"echo {word}; exec sleep 600"], output=output)
        wait_until(lambda: word in read_words(output))
        disque.stop_services()

    def test_only_first_use_in_cluster_empties_file(self, disque):
        Path("sent").write_text("stale\n")
        Path("link").symlink_to("sent")
        self.run_service(disque, "first", "sent")
        self.run_service(disque, "second", "link")
        assert read_words("sent") == ["first", "second"]

        disque.step("new")
        self.run_service(disque, "third", "sent")
        assert read_words("sent") == ["third"]

    @pytest.mark.parametrize("fd", [1, 2])
    def test_output_of_test_is_kept(self, disque, mockd, program, fd):
        supervise = f"{mockd.path} supervise --control {disque.control} --name worker --output log"
        service = "sh -c 'echo after; exec sleep 600'"
        test = f"echo before >log; exec {fd}>>log; ({supervise} {service} >/dev/null 2>&1); exit"
        program("sh").start("-c", test)
        wait_until(lambda: "after" in read_words("log"))
        assert read_words("log") == ["before", "after"]


class TestControlPort:
    @pytest.mark.parametrize(
        "line, error",
        [
            ("supervised", "name"),
            ("supervised any started", "reserved"),
            ("supervised worker paused", "started, signaled or ended"),
            ("supervise worker register", "number"),
            ("supervise worker register 0", "a process ID"),
            ("supervise worker ended", "has not registered"),
        ],
    )
    def test_invalid_line_is_refused(self, control, line, error):
        reply = control(line)
        assert reply.startswith("-") and error in reply

    @pytest.mark.parametrize("report", ["paused", "failed", "ended twice"])
    def test_invalid_report_is_refused_and_keeps_registration(self, control, report):
        assert control(f"supervise worker register {os.getpid()}") == "+OK"
        assert control(f"supervise worker {report}").startswith("-")
        assert control("supervise worker ended") == "$-1"

    def test_only_supervisor_may_report(self, disque, control):
        start_script(disque, "echo ready; exec sleep 600")
        assert "has not registered" in control("supervise script ended")
        disque.stop_services()


class TestCommandLine:
    @pytest.mark.parametrize("arguments", ["--control {} true", "--control {} --name worker"])
    def test_name_and_command_are_required(self, mockd, refusing_port, arguments):
        assert "a name and a command" in mockd.errors(f"supervise {arguments.format(refusing_port)}")

    @pytest.mark.parametrize("duration", ["0s", "30", "-1s"])
    def test_invalid_grace_period_is_refused(self, mockd, refusing_port, duration):
        output = mockd.fails(
            f"supervise --control {refusing_port} --name worker --grace-period={duration} true"
        )
        assert f'expected a grace period above 0, such as 45s or 1500ms, got "{duration}"' in output

    def test_unknown_option_is_refused(self, mockd):
        assert "--respawn" in mockd.errors("supervise --respawn")

    def test_unreachable_control_port_starts_nothing(self, mockd, refusing_port):
        output = mockd.fails(f"supervise --control {refusing_port} --name worker touch started")
        assert "control port: Connection refused" in output
        assert not Path("started").exists()

    def test_unwritable_output_is_named(self, mockd, disque):
        output = mockd.fails(f"supervise --control {disque.control} --name worker --output missing/out true")
        assert "missing/out: No such file" in output

    def test_missing_program_is_named(self, mockd, disque):
        output = mockd.fails(f"supervise --control {disque.control} --name worker ./missing")
        assert "cannot run ./missing" in output


class TestAttachedCmocka:
    @pytest.fixture(autouse=True)
    def attach(self, disque, monkeypatch):
        monkeypatch.setenv("MOCKD_CONTROL", f"127.0.0.1:{disque.control}")

    def test_failed_step_has_expected_and_actual_values(self, cmocka, monkeypatch):
        monkeypatch.setenv("FAULT", "expect A GETJOB x7")
        cmocka.fails("sends_mail true").assert_lines("*: expected getjob x7 on A, got x0")

    def test_report_describes_attached_cluster(self, cmocka, disque):
        disque.command("A", "ADDJOB", "invoices", "hello", 0)
        assert "invoices" in cmocka.passes("prints_report")

    def test_invalid_step_is_explained(self, cmocka, monkeypatch):
        monkeypatch.setenv("FAULT", "wait 10x")
        assert "expected a duration" in cmocka.fails("sends_mail true")

    def test_unreachable_cluster_fails(self, cmocka, monkeypatch, refusing_port):
        monkeypatch.setenv("MOCKD_CONTROL", f"127.0.0.1:{refusing_port}")
        assert "cannot reach" in cmocka.fails("sends_mail true")

    def test_skip_lists_required_options_without_password(self, cmocka):
        output = cmocka.passes("custom_cluster true")
        assert (
            "--cluster '3 seed=7 job_id_seed=8 jitter=no joined=no link_delay=2ms clock=wall "
            "config.requirepass=PASSWORD config.maxclients=50'"
        ) in output
        assert "opensesame" not in output


class TestCmocka:
    def test_only_early_acknowledgment_fails(self, cmocka, scn, monkeypatch):
        monkeypatch.setenv("FAULT", "fault worker on ACKJOB : execute-then kill")
        cmocka.passes("sends_mail", *WORKER, "correct")
        assert "killed after it acknowledged" in cmocka.fails("sends_mail", *WORKER, "ack-first")
        assert "the recorded test failed" in scn.fails("run mockd-failures")

    def test_end_of_test_checks_service(self, cmocka):
        assert "status 3 after SIGTERM" in cmocka.fails("leaves_service_running")

    def test_grace_period_is_an_option(self, cmocka):
        assert "still running 200ms after SIGTERM" in cmocka.fails("ignores_sigterm")

    def test_failed_test_does_not_wait_for_hung_service(self, cmocka):
        assert "killing service worker" in cmocka.fails("fails_beside_hung_service")

    def test_missing_mockd_is_explained(self, cmocka, monkeypatch):
        monkeypatch.setenv("MOCKD", "./no-mockd")
        assert "set MOCKD" in cmocka.fails("sends_mail true")

    def test_virtual_clock_has_no_services(self, cmocka):
        assert ".server_thread" in cmocka.fails("virtual_clock true")


class TestSweep:
    def sweep(self, scn, cmocka, mode, *, status, options=f"--quick --only {KILL_ROWS}", test="sends_mail"):
        return scn.run(f"sweep {options} --", cmocka.path, test, *WORKER, mode, status=status)

    def test_early_acknowledgment_fails_only_when_killed_after(self, scn, cmocka):
        output = self.sweep(scn, cmocka, "ack-first", status=1)
        output.assert_lines("killed-after * ok * 1 failed", "*killed after*", "6 runs *: 5 passed, 1 failed")

    def test_stage_of_pipeline_may_add_its_output_twice(self, scn, cmocka):
        output = self.sweep(scn, cmocka, "forward", status=0)
        output.assert_lines("9 runs *: 9 passed, 0 failed")
        assert "no process was killed" not in output

    def test_sweep_without_service_says_so(self, scn):
        ping = str(Path(__file__).parent / "programs/send-ping")
        assert "no process was killed" in scn.errors(f"sweep --only {KILL_ROWS} --", ping, "{port}")
        assert "no process was killed" in scn.passes("sweep --only partition,terminated --", ping, "{port}")

    def test_virtual_clock_is_refused(self, scn, cmocka):
        assert "requires .server_thread" in self.sweep(scn, cmocka, "correct", status=2, test="virtual_clock")

    def test_cluster_options_must_match(self, scn, cmocka):
        assert "--cluster '5'" in self.sweep(scn, cmocka, "correct", status=2, test="five_nodes")
        options = "--cluster 5 --quick --only ACKJOB,terminated"
        self.sweep(scn, cmocka, "correct", status=0, options=options, test="five_nodes")

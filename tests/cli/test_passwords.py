"""Tests that a password appears in no output of mockd or scn."""

import json
import socket
import sys
import urllib.request
from pathlib import Path

import pytest

PASSWORD = "hunter2"


def assert_redacted(text, expected):
    assert expected in text
    assert PASSWORD not in text


def assert_reports_redacted(output, *paths):
    assert PASSWORD not in output
    for path in paths:
        assert_redacted(Path(path).read_text(), "password1")


class Daemon:
    """A mockd with one node, which has received AUTH."""

    def __init__(self, process):
        self.process = process
        self.ready = json.loads(process.stdout.readline())
        send(self.ready["nodes"][0]["port"], f"AUTH {PASSWORD}")

    def control(self, command):
        return send(self.ready["control"], command)


def send(port, command):
    with socket.create_connection(("127.0.0.1", port)) as connection:
        connection.sendall(f"{command}\r\n".encode())
        with connection.makefile() as stream:
            first_line = stream.readline()
            connection.shutdown(socket.SHUT_WR)
            return first_line + stream.read()


@pytest.fixture
def daemon(program, scn):
    mockd = program(scn.path.with_name("mockd"))
    return Daemon(mockd.start("--port 0 --control 0 --web 0 --log events.log", stdout=-1))


class TestDaemon:
    def test_log_file(self, daemon):
        daemon.process.terminate()
        daemon.process.finish(status=0)
        assert_redacted(Path("events.log").read_text(), '"AUTH" "password1"')

    @pytest.mark.parametrize("command", ["log", "report"])
    def test_control_command(self, daemon, command):
        assert_redacted(daemon.control(command), "password1")

    def test_web_ui(self, daemon):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://127.0.0.1:{daemon.ready['web']}/events") as events:
            request = next(line for line in events if b"AUTH" in line)
        assert_redacted(request.decode(), "password1")

    def test_expect_step_in_report(self, daemon):
        assert daemon.control(f"expect A AUTH {PASSWORD}") == "+OK\n"
        assert_redacted(daemon.control("report"), "step expect A AUTH password1")

    @pytest.mark.parametrize("request_start", ["AUTH ", "AUTH 1", "AUTH x", "HELLO 3 AUTH me "])
    def test_fault_with_arguments(self, daemon, request_start):
        reply = daemon.control(f"fault any on {request_start}{PASSWORD} : close")
        assert_redacted(reply + daemon.control("report"), "takes only a command's name")

    def test_unknown_option(self, program, scn):
        output = program(scn.path.with_name("mockd")).errors(f"--requirepass={PASSWORD}")
        assert_redacted(output, "unknown option: --requirepass; see --help")

    @pytest.mark.parametrize(
        "line", ["requirepas {}", "requirepass={}", 'requirepass "{}', "requirepass a {}"]
    )
    def test_invalid_configuration(self, program, scn, line):
        Path("disque.conf").write_text(line.format(PASSWORD))
        output = program(scn.path.with_name("disque-server")).fails("disque.conf")
        assert_redacted(output, "disque.conf:1: ")


class TestRun:
    @pytest.mark.parametrize(
        "steps",
        [
            ["cluster 1 config.requirepass=other", "A> AUTH {}"],
            ["cluster 1", "A> HELLO 3 AUTH default {}"],
            ["cluster 1", "A> CONFIG SET requirepass {}", "  +WRONG"],
            ["cluster 1 config.requirepass={}", "A> AUTH {}", "A> CONFIG GET require*", '  [_, "other"]'],
            [
                "cluster 1 config.requirepass={}",
                "A> AUTH {}",
                "A> CONFIG GET require*",
                "  [_, $x]",
                "A> AUTH me $x",
            ],
            ["cluster 1", 'A>> "*2\\r\\n\\$4\\r\\nAUTH\\r\\n\\$7\\r\\n{}\\r\\n"', "A<", "  +OK"],
            ["cluster 1", "expect A AUTH {}"],
            ["cluster 1 config.requirepass=other", "client w password={}", "w: ping"],
            ["cluster 1 config.requirepass=other", "client w nodes=disque://:{}@A", "w: ping"],
            ["cluster 1", "client w call_timeout=1s,password={}"],
            ["cluster 1", "client w", "w: auth {}"],
        ],
        ids=lambda steps: steps[-1],
    )
    def test_failed_scenario(self, scn, steps):
        Path("a.scn").write_text("\n".join(steps).replace("{}", PASSWORD))

        output = scn.fails("run --steps a.scn")
        output += scn.fails("run --format junit --html a.html --log a.log a.scn")

        assert_redacted(output + Path("a.log").read_text(), "password")
        assert_reports_redacted(output, "a.html")

    def test_difference_beyond_shown_part_of_reply(self, scn):
        start = "x" * 2000
        steps = [f"cluster 1 config.requirepass={PASSWORD}", f"A> AUTH {PASSWORD}"]
        steps += [f'A> PING "{start}1 {PASSWORD}"', f'  "{start}2"']
        Path("a.scn").write_text("\n".join(steps))

        output = scn.fails("run --html a.html a.scn")

        assert_redacted(output, 'x1 password1"')
        assert_reports_redacted(output, "a.html")

    def test_failed_expect_step_keeps_its_message(self, scn):
        Path("a.scn").write_text(f"cluster 1\nexpect A AUTH {PASSWORD}")
        scn.fails("run a.scn").assert_lines("*expected: auth with these arguments x1 on A")

    @pytest.mark.parametrize(
        "text",
        [
            "cluster 1 config.requirepas={}",
            "cluster 1 seed=1,config.requirepass={}",
            "fault A on AUTH {} : close",
            "cluster 1\nclient w passwrd={}",
        ],
    )
    def test_invalid_scenario(self, scn, text):
        Path("a.scn").write_text(text.format(PASSWORD))

        assert_redacted(scn.fails("run --html a.html a.scn"), "a.scn:")
        assert_redacted(Path("a.html").read_text(), '"why": "a.scn:')

    def test_short_password_in_reply(self, scn):
        steps = ["cluster 1 config.requirepass=qz", "A> AUTH qz", "A> CONFIG GET requirepass"]
        Path("a.scn").write_text("\n".join([*steps, steps[-1], '  ["requirepass", "zq"]']))

        output = scn.fails("run --steps a.scn")

        output.assert_lines('*expected: ?"requirepass", "password2"?', '*got: *"requirepass", "password1"?')
        assert "qz" not in output

    def test_path_that_contains_password_is_kept(self, scn):
        Path("disque").mkdir()
        Path("disque/a.scn").write_text("cluster 1 config.requirepass=disque\nA> PING disque\n  +PONG")

        scn.fails("run --seed 1..2 disque/a.scn").assert_lines(
            "    disque/a.scn:2: A> PING password1", "*to reproduce: scn run --seed 1 disque/a.scn"
        )

    def test_job_body_is_no_password(self, scn):
        Path("a.scn").write_text('cluster 1\nA> ADDJOB orders "bypass=orders" 0\nA> QLEN orders\n  2')
        scn.fails("run a.scn").assert_lines("*A> QLEN orders", '*"ADDJOB" "orders" "bypass=orders"*')

    def test_password_in_job_body(self, scn):
        steps = [f"A> AUTH {PASSWORD}", f"A> ADDJOB q u={PASSWORD} 0", "A> GETJOB FROM q"]
        Path("a.scn").write_text("\n".join([f"cluster 1 config.requirepass={PASSWORD}", *steps]))

        assert_reports_redacted(scn.passes("run --steps --html a.html a.scn"), "a.html")

    def test_step_has_placeholder_of_its_event(self, scn):
        Path("a.scn").write_text("cluster 1 config.requirepass=a\nclient idle password=c\nA> AUTH b\n")
        scn.fails("run a.scn").assert_lines("*a.scn:3: A> AUTH password2", '* > "AUTH" "password2"')


class TestSweep:
    """The client prints its first argument, and fails unless its ADDJOB gets a reply."""

    CLIENT = r"""
        echo "connecting to $1"
        exec 3<>"/dev/tcp/${DISQUE_NODES/://}"
        printf 'AUTH %s\r\nADDJOB q x 0\r\n' "$PW" >&3
        read -r -u 3 && read -r -u 3
    """
    REPORTS = "--only ADDJOB,closed --html s.html --summary s.md"

    @pytest.fixture(autouse=True)
    def client(self, monkeypatch):
        monkeypatch.setenv("PW", PASSWORD)
        Path("client.sh").write_text(self.CLIENT)

    @pytest.mark.parametrize("output_format", ["plain", "junit"])
    def test_password_of_cluster(self, scn, output_format):
        options = f"{self.REPORTS} --format {output_format} --cluster '1 config.requirepass={PASSWORD}'"
        output = scn.fails(f"sweep {options} -- bash client.sh --password={PASSWORD}")

        assert_redacted(output, "config.requirepass=password1")
        assert_reports_redacted(output, "s.html", "s.md")

    def test_password_in_url(self, scn):
        output = scn.fails(f"sweep {self.REPORTS} --cluster 1 -- bash client.sh disque://:{PASSWORD}@host")

        assert_redacted(output, "client.sh disque://:password1@host")
        assert_reports_redacted(output, "s.html", "s.md")

    @pytest.mark.parametrize("option", ["", "--auth "])
    def test_argument_that_equals_known_password(self, scn, monkeypatch, option):
        monkeypatch.setenv("DISQUE_PASSWORD", PASSWORD)
        output = scn.fails(f"sweep {self.REPORTS} --cluster 1 -- bash client.sh {option}{PASSWORD}")

        assert_redacted(output, f'client.sh {option}"${{DISQUE_PASSWORD:?}}"')
        assert_reports_redacted(output, "s.html", "s.md")

    @pytest.mark.parametrize(
        "script",
        ["t --auth {}", "t {};u {} | v", 't "{}"&& u $(v {})', "t\n\tu {}>log", 'sh -ec "t --auth {}"'],
    )
    def test_word_of_script_that_equals_known_password(self, scn, script):
        options = f"{self.REPORTS} --cluster '1 config.requirepass={PASSWORD}'"
        output = scn.fails(f"sweep {options} -- bash client.sh -c", script.replace("{}", PASSWORD))

        assert_redacted(output, script.split()[-1].format("password1"))
        assert_reports_redacted(output, "s.html", "s.md")

    @pytest.mark.parametrize(
        "script",
        [
            "{}",
            "export DB_PASSWORD={}; t --auth {}",
            "t --auth={}; u",
            "t --password {}; u",
            "(redis-cli -a {})|u",
            "t --auth {}\\\n  -v",
            "t --password \\\n  {}\\\n  -v",
        ],
    )
    def test_password_in_script_ends_where_its_word_does(self, scn, script):
        options = "--only ADDJOB,closed --cluster 1"
        known = "" if "DB_PASSWORD" in script else f"--password={PASSWORD}"
        output = scn.fails(f"sweep {options} -- bash client.sh {known} -c", script.replace("{}", PASSWORD))

        assert_redacted(output, script.replace("{}", "password1"))

    @pytest.mark.parametrize(
        "interpreter, script, password",
        [
            ("sh", r'bash client.sh --auth "pa\$ss12"', "pa$ss12"),
            ("sh", r"bash client.sh --auth pa\$ss12;", "pa$ss12"),
            ("sh", r'bash client.sh --password "pa\$s  \"s12"', 'pa$s  "s12'),
            ("sh", "bash client.sh --auth 'pa$ss12'", "pa$ss12"),
            ("sh", r"""sh -c 'bash client.sh --auth "pa\$ss12"'""", "pa$ss12"),
            ("sh", r"bash client.sh --auth 'pa\ss12'", r"pa\ss12"),
            ("sh", "true --auth=pass12; bash client.sh --password pass12;", "pass12"),
            (sys.executable, 'import os; os.execlp("bash", "bash", "client.sh", "-p", "pass12")', "pass12"),
        ],
    )
    def test_printed_script_passes_same_password(
        self, scn, program, monkeypatch, interpreter, script, password
    ):
        monkeypatch.setenv("DISQUE_PASSWORD", password)
        monkeypatch.setenv("PATH", str(scn.path.parent), prepend=":")
        Path("client.sh").write_text(f'[[ $2 == "$DISQUE_PASSWORD" ]] && {self.CLIENT.lstrip()}')

        output = scn.fails("sweep --only ADDJOB,closed --cluster 1 --", interpreter, "-c", script)
        command = next(line for line in output.splitlines() if "scn sweep --cluster" in line)

        assert "s12" not in output
        assert "connecting to" in program(Path("/bin/bash")).fails("-c", command)

    def test_program_of_script_that_equals_known_password_is_kept(self, scn, monkeypatch):
        monkeypatch.setenv("DISQUE_PASSWORD", "test")
        script = "test -f client.sh && bash client.sh"

        output = scn.fails("sweep --only ADDJOB,closed --cluster 1 -- sh -c", f"{script} test")

        assert f"""-- sh -c '{script} '"${{DISQUE_PASSWORD:?}}"\n""" in output

    def test_script_keeps_paths_and_parts_of_words(self, scn, monkeypatch):
        monkeypatch.setenv("DISQUE_PASSWORD", "disque")
        monkeypatch.setenv("REDISCLI_AUTH", "client.sh")
        script = 'bash client.sh -p pytest_disque_mockd -k "disque or x" disque.conf'

        output = scn.fails("sweep --only ADDJOB,closed --cluster 1 -- sh -c", f"{script} disque")

        assert f"""-- sh -c '{script} '"${{DISQUE_PASSWORD:?}}"\n""" in output

    def test_program_that_equals_known_password_is_kept(self, scn, monkeypatch):
        monkeypatch.setenv("DISQUE_PASSWORD", "bash")
        output = scn.fails("sweep --only ADDJOB,closed --cluster 1 -- bash client.sh bash")

        assert '-- bash client.sh "${DISQUE_PASSWORD:?}"\n' in output

    def test_password_in_environment(self, scn, monkeypatch):
        monkeypatch.setenv("DISQUE_PASSWORD", PASSWORD)
        output = scn.errors("sweep -- sh -c 'echo rejected $DISQUE_PASSWORD; false'")
        assert_redacted(output, "rejected password1")

    @pytest.mark.parametrize(
        "argument",
        [f"--password={PASSWORD}", f"x --password {PASSWORD} it's", f"\x01 --password {PASSWORD} \x01"],
    )
    def test_command_reproduces_failure(self, scn, program, monkeypatch, argument):
        monkeypatch.setenv("DISQUE_PASSWORD", PASSWORD)
        monkeypatch.setenv("ARGUMENT", argument)
        monkeypatch.setenv("PATH", str(scn.path.parent), prepend=":")
        Path("client.sh").write_text(f'[[ $1 == "$ARGUMENT" ]] && {self.CLIENT}')
        options = f"--only ADDJOB,closed --cluster '1 config.requirepass={PASSWORD}'"

        output = scn.fails(f"sweep {options} -- bash -e client.sh", argument)
        command = next(line for line in output.splitlines() if "scn sweep --cluster" in line)

        assert_redacted(command, """--cluster '1 config.requirepass='"${DISQUE_PASSWORD:?}" --fault""")
        assert "connecting to" in program(Path("/bin/bash")).fails("-c", command)

    @pytest.mark.parametrize(
        "arguments, shown",
        [
            ("--password qz", "--password password1"),
            ("'--password=q z'", "'--password=password1'"),
            ("REDISCLI_AUTH=qz", "'REDISCLI_AUTH=password1'"),
            ("-c 'REDISCLI_AUTH=qz t'", "-c 'REDISCLI_AUTH=password1 t'"),
            ("redis-cli -a qz PING", "redis-cli -a password1 PING"),
            ("disque -a qz PING", "disque -a password1 PING"),
            ("'redis-cli -a qz PING'", "'redis-cli -a password1 PING'"),
            ("'t --password \"q z\"'", "'t --password \"password1\"'"),
            ("'redis-cli -a \"${PW}\"'", "'redis-cli -a \"${PW}\"'"),
            (r"'*2\r\n$4\r\nAUTH\r\n$6\r\nsesame\r\n'", r"'*2\r\n$4\r\nAUTH\r\n$6\r\npassword1\r\n'"),
            ("-k auth tests -a '--bypass=me' ''", "-k auth tests -a '--bypass=me' ''"),
        ],
    )
    def test_command_line(self, scn, arguments, shown):
        output = scn.fails(f"sweep --only ADDJOB,closed --cluster 1 -- bash client.sh x {arguments}")
        assert f"client.sh x {shown}\n" in output

    def test_path_that_contains_password_is_kept(self, scn):
        Path("disque").mkdir()
        Path("disque/client.sh").write_text(f'{self.CLIENT.rstrip()} || ! echo "$0 failed with disque"')
        options = "--only ADDJOB,closed --cluster '1 config.requirepass=disque'"

        output = scn.fails(f"sweep {options} -- bash disque/client.sh disque password1")

        assert "requirepass=password1' --fault" in output
        assert "-- bash disque/client.sh disque password1\n" in output
        assert "disque/client.sh failed with password1" in output

    @pytest.mark.parametrize("argument", ["--dbpass={}", "app:{}@tcp/db"])
    def test_echoed_argument_is_redacted(self, scn, monkeypatch, argument):
        monkeypatch.setenv("DISQUE_PASSWORD", PASSWORD)
        output = scn.errors("sweep -- sh -c 'echo rejected $0; false'", argument.format(PASSWORD))
        assert_redacted(output, "rejected " + argument.format("password1"))

    def test_percent_encoded_password_in_output(self, scn, monkeypatch):
        monkeypatch.setenv("DISQUE_PASSWORD", f"@/{PASSWORD}")
        output = scn.errors(f"sweep -- sh -c 'echo rejected %40%2F{PASSWORD}; false'")
        assert_redacted(output, "rejected password1")

    @pytest.mark.parametrize("options", ["config.requirepass={} x", "config.requirepas={}"])
    def test_invalid_cluster_option(self, scn, options):
        output = scn.errors(f"sweep {self.REPORTS} --cluster '1 {options.format(PASSWORD)}' -- true")

        for report in (output, Path("s.html").read_text(), Path("s.md").read_text()):
            assert_redacted(report, "new: ")

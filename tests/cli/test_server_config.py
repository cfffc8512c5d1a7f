"""disque-server accepts and refuses the same files as Disque.

The tests take their expected results from Disque 1.0-rc1. Those in TestAgreement also pass with
--disque-server set to the real server.
"""

import os
import shlex
import socket
import stat
import time
from pathlib import Path

import pytest

SOCKET = "disque.sock"
BUS_OFFSET = 10000
ID_A = "a" * 40
ID_B = "b" * 40
OWN_LINE = f"{ID_A} :7711 myself 0 0 connected\n"
PEER_LINE = f"{ID_B} :0 noaddr 0 0 disconnected\n"


@pytest.fixture
def port():
    """A port that is reserved with its bus port, in the same way as by tests/support/daemon.c."""
    for port in range(10000, 20000):
        with socket.socket() as client, socket.socket() as bus:
            try:
                client.bind(("0.0.0.0", port))
                bus.bind(("0.0.0.0", port + BUS_OFFSET))
            except OSError:
                continue
            for reservation in (client, bus):
                reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            yield port
            return
    pytest.fail("no free port")


class Server:
    """Runs disque-server on the file disque.conf, and talks to it over a Unix socket."""

    def __init__(self, program, port):
        self.program = program
        self.socket_path = f"/proc/{os.getpid()}/cwd/{SOCKET}"  # absolute, but short enough for a socket
        self.port = port
        self.process = None
        self.connection = None

    def write_config(self, text):
        """Writes `text` from line 4 on."""
        preamble = f"bind 127.0.0.1\nport {self.port}\nunixsocket {self.socket_path}\n"
        Path("disque.conf").write_bytes(f"{preamble}{text}\n".encode())

    def start(self, text=None, arguments=""):
        if text is not None:
            self.write_config(text)
        self.process = self.program.start(f"disque.conf {arguments}")
        self.connection = socket.socket(socket.AF_UNIX)
        while self.connection.connect_ex(self.socket_path) != 0:
            assert self.process.poll() is None, self.process.read_output()
            time.sleep(0.01)

    def restart(self):
        self.stop()
        self.start()

    def stop(self):
        self.connection.close()
        self.process.terminate()
        self.process.finish(status=0)

    def refuses(self, text, arguments=""):
        self.write_config(text)
        return self.program.fails(f"disque.conf {arguments}")

    def call(self, command):
        """Returns the lines of a short reply, without the lengths of its strings and arrays."""
        words = shlex.split(command)
        request = f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
        self.connection.sendall(request.encode())
        lines = self.connection.recv(65536).decode().splitlines()
        return [line for line in lines if not line.startswith(("$", "*"))]

    def get(self, name):
        _name, value = self.call(f"CONFIG GET {name}")
        return value


@pytest.fixture
def server(program, scn, pytestconfig, port):
    path = pytestconfig.getoption("disque_server") or scn.path.with_name("disque-server")
    server = Server(program(path), port)
    yield server
    if server.connection is not None:
        server.connection.close()


# Each line, and the correction that mockd gives for it.
REFUSED_LINES = {
    "maxmemory 0": 'maxmemory must be at least 1, got "0"',
    "maxmemory lots": "maxmemory must be at least 1",
    "cluster-node-timeout 0": "cluster-node-timeout must be at least 1",
    "timeout -1": "timeout must be at least 0",
    "port 65536": "port must be at most 65535",
    "databases 0": "databases must be at least 1",
    "unixsocketperm 1000": "unixsocketperm must be an octal mode",
    "appendfsync allways": 'appendfsync must be everysec, always or no, got "allways"',
    "activerehashing true": "activerehashing must be no or yes",
    "appendfsync always # note": "a comment cannot follow the value of appendfsync",
    "requirepass sesame # note": "a comment cannot follow the value of requirepass",
    "requirepass open sesame": "requirepass takes one value; put it in quotes",
    "requirepass “open sesame”": "typographic quote (U+201C)",
    "appendonly = yes": "appendonly takes one value; remove the =",
    "maxmemory 64 MB": "maxmemory takes one value; write a unit without a space",
    "appendfilename 'data/jobs.aof'": "appendfilename must be a file name",
    'requirepass "sesame': "unbalanced quotes",
    "requirepass": "requirepass needs a value",
    "requirepass=sesame": "expected the name of a directive, a space and a value",
    "requirepass\N{NO-BREAK SPACE}sesame": "non-breaking space (U+00A0)",
    f"requirepass {'sesame' * 86}": "requirepass must be at most 512 bytes long",
    "appendfilename data/jobs.aof": "appendfilename must be a file name",
    'cluster-config-file ""': "cluster-config-file must name a file",
    "bind": "bind takes 1 to 16 addresses",
    'bind ""': "bind takes addresses that are separated by spaces",
    "bind 127.0.0.1,127.0.0.2": "bind takes addresses that are separated by spaces",
    "client-output-buffer-limit pubsub 0 0 0": "the class of client-output-buffer-limit must be normal",
    "client-output-buffer-limit normal 0 0 -1": "the seconds of client-output-buffer-limit must be at least",
    "client-output-buffer-limit normal 0 0": "client-output-buffer-limit takes 4 values",
    "watchdog-period 0": 'Disque has no directive "watchdog-period"; remove it',
    "maxmemroy 1gb": 'Disque has no directive "maxmemroy"; did you mean maxmemory?',
    "dir missing": "cannot enter missing: No such file or directory",
    "logfile missing/log": "cannot write missing/log: No such file or directory",
    "include missing.conf": "cannot read missing.conf: No such file or directory",
}


class TestAgreement:
    @pytest.mark.parametrize("line", REFUSED_LINES, ids=lambda line: line[:50])
    def test_invalid_line_is_refused(self, server, line):
        server.refuses(line)

    @pytest.mark.parametrize(
        "line, name, value",
        [
            ("timeout 30s", "timeout", "30"),
            ("timeout never", "timeout", "0"),
            ("hz 0", "hz", "1"),
            ("hz 1000", "hz", "500"),
            ("  MaxMemory\t2GB \r", "maxmemory", str(2 << 30)),
            ("maxmemory 5000000bytes", "maxmemory", "5000000"),
            ("client-output-buffer-limit NORMAL 1mb 0 5\nhz 20", "hz", "20"),
            ("hz 20\n\0\0", "hz", "20"),
        ],
    )
    def test_value_is_read(self, server, line, name, value):
        server.write_config(line)
        Path("disque.conf").write_bytes(Path("disque.conf").read_bytes().removesuffix(b"\n"))
        server.start()

        assert server.get(name) == value

    def test_config_set_refuses_long_password(self, server):
        server.start("")

        assert server.call(f"CONFIG SET requirepass {'x' * 513}")[0].startswith("-ERR Invalid argument")

    def test_empty_password_is_demanded(self, server):
        server.start('requirepass ""')

        assert server.call("PING") == ["-NOAUTH Authentication required."]
        assert server.call('AUTH ""') == ["+OK"]

    def test_include_applies_in_place_and_relative_to_dir(self, server):
        Path("data").mkdir()
        Path("data/more.conf").write_text("hz 20\ntimeout 20\n")
        server.start("hz 15\ndir data\ninclude more.conf\ntimeout 30")

        assert (server.get("hz"), server.get("timeout")) == ("20", "30")

    def test_dir_is_relative_to_previous_dir(self, server):
        Path("data/node").mkdir(parents=True)
        server.start("dir data", "--dir node")

        assert server.get("dir") == str(Path("data/node").resolve())

    def test_unixsocketperm_sets_mode(self, server):
        server.start("unixsocketperm 710")
        server.call("PING")

        assert stat.S_IMODE(os.stat(SOCKET).st_mode) == 0o710

    def test_port_zero_needs_unix_socket(self, server):
        Path("disque.conf").write_text("bind 127.0.0.1\nport 0\n")

        assert "not listen anywhere" in server.program.fails("disque.conf")

    def test_rewrite_saves_command_line(self, server):
        server.start("", "--appendfsync always --unixsocketperm 700 --bind 127.0.0.1 127.0.0.2")

        assert server.call("CONFIG REWRITE") == ["+OK"]

        expected = {"appendfsync always", "unixsocketperm 700", "bind 127.0.0.1 127.0.0.2"}
        assert expected <= set(Path("disque.conf").read_text().splitlines())

    def test_rewrite_replaces_first_line_of_setting(self, server):
        server.start("# ticks\nhz 20\n# more\nhz 30")
        server.call("CONFIG SET hz 10")
        server.call("CONFIG REWRITE")

        text = Path("disque.conf").read_text()
        assert "# ticks\nhz 10\n# more\n" in text
        assert text.count("hz") == 1

    def test_rewrite_saves_zero_that_file_may_not_have(self, server):
        server.start("")
        server.call("CONFIG SET cluster-node-timeout 0")
        server.call("CONFIG REWRITE")
        server.stop()

        assert "cluster-node-timeout 0" in Path("disque.conf").read_text().splitlines()
        server.program.fails("disque.conf")

    def test_rewrite_drops_removed_password(self, server):
        server.start("requirepass sesame")
        server.call("AUTH sesame")
        server.call('CONFIG SET requirepass ""')
        server.call("CONFIG REWRITE")
        server.restart()

        assert server.call("PING") == ["+PONG"]

    def test_truncated_file_is_refused_on_request(self, server):
        Path("disque.aof").write_bytes(b"*2\r\n$7\r\nLOADJOB\r\n$90\r\nabc")

        assert "aof-load-truncated" in server.refuses("appendonly yes\naof-load-truncated no")

    @pytest.mark.parametrize(
        "text",
        [
            OWN_LINE + PEER_LINE + PEER_LINE,
            OWN_LINE.replace("myself", "noflags") + PEER_LINE + OWN_LINE,
            (OWN_LINE + PEER_LINE).replace("\n", "\r\n").replace(" ", " \t"),
        ],
        ids=["repeated peer", "repeated self", "CRLF and tabs"],
    )
    def test_nodes_conf_lists_each_node_once(self, server, text):
        Path("nodes.conf").write_bytes(text.encode())
        server.start("")

        assert sorted(line.split()[0] for line in server.call("CLUSTER NODES") if line) == [ID_A, ID_B]

    @pytest.mark.parametrize(
        "text", [OWN_LINE + PEER_LINE[:50], OWN_LINE + PEER_LINE[:-1] + " 0\n", PEER_LINE]
    )
    def test_invalid_nodes_conf_is_refused(self, server, text):
        Path("nodes.conf").write_text(text)

        assert "corrupted cluster config file" in server.refuses("")


@pytest.mark.parametrize("line", REFUSED_LINES, ids=lambda line: line[:50])
def test_refusal_has_line_and_correction_but_no_password(server, line):
    output = server.refuses(line)

    assert f"disque.conf:4: {REFUSED_LINES[line]}" in output
    assert "sesame" not in output


@pytest.mark.parametrize(
    "contents, cause",
    [
        ("# Disque\n".encode("utf-8-sig"), "1: Disque refuses a byte order mark"),
        ("# Disque\n".encode("utf-16"), "1: the file is encoded in UTF-16"),
        (b"hz 10\n# \0\nrequirepass sesame\n", "2: the line contains a NUL byte"),
        (b'rename-command CONFIG ""\n', "1: mockd does not support rename-command"),
        (b"aof-enqueue-jobs-once yes\n", "1: mockd does not support aof-enqueue-jobs-once"),
        (b"include disque.conf\n", "1: include is nested more than 16 deep"),
    ],
)
def test_unreadable_file_names_cause(server, contents, cause):
    Path("disque.conf").write_bytes(contents)

    assert f"disque.conf:{cause}" in server.program.fails("disque.conf")


def test_command_line_is_checked_like_file(server):
    assert "command line: maxmemory must be at least 1" in server.refuses("", "--maxmemory 0")


def test_mockd_checks_file_in_its_directory(program, scn):
    Path("disque.conf").write_text("appendfsync allways\n")

    assert "disque.conf:1: appendfsync" in program(scn.path.with_name("mockd")).fails("--dir . --port 0")


@pytest.mark.parametrize(
    "line, cause",
    [
        (PEER_LINE[:50], "expected ID HOST:PORT FLAGS"),
        (PEER_LINE.replace("noaddr", "master"), "expected the flags"),
        (OWN_LINE, "an earlier line has the flag myself"),
    ],
)
def test_invalid_nodes_conf_names_line(server, line, cause):
    Path("nodes.conf").write_text(OWN_LINE + line)

    assert f"nodes.conf:2: corrupted cluster config file: {cause}" in server.refuses("")


@pytest.mark.parametrize(
    "name, value", [("bind", "127.0.0.1 127.0.0.2"), ("maxmemory", "0"), ("cluster-node-timeout", "0")]
)
def test_line_that_mockd_saved_opens_and_is_saved_again(server, name, value):
    server.start(f'{name} "{value}"')
    server.call("CONFIG REWRITE")
    server.restart()

    assert server.get(name) == value


@pytest.mark.parametrize(
    "line",
    [
        'maxmemory "0"',
        'cluster-node-timeout "0"',
        'appendfilename "data/jobs.aof"',
        'bind "127.0.0.1,127.0.0.2"',
        f'requirepass "{"sesame" * 86}"',
        'logfile "missing/log"\nlogfile ""',
        'dir "/missing"\ndir .',
    ],
    ids=lambda line: line.split()[0],
)
def test_old_spelling_opens_with_warning(server, line):
    server.start(line)
    output = server.process.read_output()

    assert "disque.conf:4: " in output
    assert "Disque refuses this line" in output
    assert "sesame" not in output


@pytest.mark.parametrize("line", ['logfile "missing/log"', 'dir "/missing"'])
def test_quoted_path_that_stays_unusable_is_refused(server, line):
    server.refuses(line)


@pytest.mark.parametrize("line", ['logfile "missing/log"', 'dir "/missing"'])
def test_unusable_path_is_not_called_accepted(server, line):
    assert "accepted" not in server.refuses(line)


def test_quoted_value_that_disque_accepts_has_no_warning(server):
    server.start('maxmemory "1000000"\nappendfilename "jobs.aof"\nbind "127.0.0.1"')

    assert "Disque refuses" not in server.process.read_output()


@pytest.mark.parametrize("line", ['maxmemory "-1"', 'maxmemory "lots"', 'maxclients "0"', 'dir "missing"'])
def test_other_quoted_value_is_refused(server, line):
    assert "warning" not in server.refuses(line)


def test_old_spelling_adds_no_quotes_to_other_lines(server):
    server.start('appendfilename "data/jobs.aof"\nhz 20')
    server.call("CONFIG REWRITE")

    assert "hz 20" in Path("disque.conf").read_text().splitlines()


def test_paths_that_mockd_saved_open_and_are_saved_again(server):
    """Earlier builds accepted a path in appendfilename, and saved these lines in this order."""
    Path("data/logs").mkdir(parents=True)
    data = Path("data").resolve()
    server.start(f'appendonly "yes"\nlogfile "logs/log"\ndir "{data}"\nappendfilename "logs/jobs.aof"')
    server.call("ADDJOB mail hello 0")
    server.call("CONFIG REWRITE")
    server.restart()

    assert "registered_jobs:1" in server.call("INFO jobs")
    assert Path("data/logs/log").exists()


@pytest.mark.parametrize("ending", ["SIGTERM", "SHUTDOWN"])
@pytest.mark.parametrize(("appendfsync", "is_lost"), [("everysec", True), ("always", False)])
def test_lost_write_is_logged_at_exit(server, ending, appendfsync, is_lost):
    # On the manual clock, the fsync that follows the first job never ends.
    server.start(f"appendonly yes\nappendfsync {appendfsync}\nlogfile log", "--clock manual --control 0")
    server.call("ADDJOB mail first 0")
    server.call("ADDJOB mail second 0")

    if ending == "SHUTDOWN":
        server.call("SHUTDOWN")
    else:
        server.process.terminate()
    server.process.finish(status=0)

    assert ("set appendfsync always" in Path("log").read_text()) == is_lost


def test_saved_path_opens_while_append_only_file_is_off(server):
    server.start('timeout "5"\nappendfilename "data/jobs.aof"')
    server.call("CONFIG REWRITE")
    server.restart()

    assert server.get("appendfilename") == "data/jobs.aof"


def test_saved_path_opens_if_no_number_was_saved(server):
    """Earlier builds saved only the settings that differed from their defaults, and kept unknown lines."""
    saved = (
        f'appendfsync always\nbind "127.0.0.1"\nunixsocket "{server.socket_path}"\nappendfilename "data/a"\n'
    )
    Path("disque.conf").write_text(saved)
    server.start(arguments=f"--port {server.port}")
    server.call("CONFIG REWRITE")
    server.restart()

    assert server.get("appendfilename") == "data/a"


def test_optional_address_of_option_opens_after_rewrite(server):
    server.start("", "--bind 127.0.0.1,-::1")
    server.call("CONFIG REWRITE")
    server.restart()

    assert server.get("bind") == "127.0.0.1 -::1"


def test_rewrite_separates_addresses_of_option_by_spaces(server):
    server.start("", "--bind 127.0.0.1,127.0.0.2")
    server.call("CONFIG REWRITE")

    assert "bind 127.0.0.1 127.0.0.2" in Path("disque.conf").read_text().splitlines()


def count_tcp_listeners(pid):
    listening_state = "0A"
    sockets = {os.readlink(path) for path in Path(f"/proc/{pid}/fd").iterdir()}
    count = 0
    for table in Path(f"/proc/{pid}/net").glob("tcp*"):
        for row in table.read_text().splitlines()[1:]:
            _slot, _local, _remote, state, _queues, _timer, _retries, _uid, _timeout, inode, *_ = row.split()
            if state == listening_state and f"socket:[{inode}]" in sockets:
                count += 1
    return count


@pytest.mark.parametrize("line, listeners", [("port 0", 0), ("", 2)])
def test_port_zero_with_unix_socket_opens_no_tcp_port(server, line, listeners):
    server.start(line)

    assert server.call("ADDJOB mail hello 0")[0].startswith("+D-")
    assert count_tcp_listeners(server.process.pid) == listeners


def test_port_zero_with_unix_socket_serves_one_node(server):
    assert "serves only one node" in server.refuses("port 0", "--nodes 2")

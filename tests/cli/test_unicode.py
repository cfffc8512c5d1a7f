"""Accents, emoji and invisible characters in the output of scn and mockd."""

import json
import re
import socket
import sys
from pathlib import Path
from textwrap import dedent
from xml.etree import ElementTree

import pytest

ESCAPED_BYTE = "\\x"
REPLACEMENT = "\N{REPLACEMENT CHARACTER}"


def write(text):
    Path("t.scn").write_text(dedent(text).lstrip(), "utf-8")


def encode_request(*words):
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


def send(port, *requests):
    """Sends the requests, each of which is a list of words, and returns the bytes of all the replies."""
    with socket.create_connection(("127.0.0.1", port)) as connection:
        connection.sendall(b"".join(encode_request(*words) for words in requests))
        connection.shutdown(socket.SHUT_WR)
        with connection.makefile("rb") as replies:
            return replies.read()


@pytest.fixture
def ports(program, scn):
    """Starts a mockd with one node, and returns the ports of that node and of the control connection."""
    mockd = program(scn.path.with_name("mockd")).start("--port 0 --control 0", stdout=-1)
    ready = json.loads(mockd.stdout.readline())
    return ready["nodes"][0]["port"], ready["control"]


WRONG_REPLY = """
    cluster 1
    A> PING "été 😀"
      "ete"
    """


def test_failure_shows_reply_as_text(scn):
    write(WRONG_REPLY)
    output = scn.fails("run t.scn")

    output.assert_lines('*got: *"été 😀"')
    assert ESCAPED_BYTE not in output


def test_junit_shows_reply_as_text(scn):
    write(WRONG_REPLY)
    failure = ElementTree.fromstring(scn.fails("run --format junit t.scn")).find(".//failure")

    assert "été 😀" in failure.text
    assert ESCAPED_BYTE not in failure.text


def test_invisible_difference_is_escaped_on_both_sides(scn):
    write('cluster 1\nA> PING "é\u200b"\n  "é\u00a0"')

    scn.fails("run t.scn").assert_lines(r'*expected: *"é\xc2\xa0"', r'*got: *"é\xe2\x80\x8b"')


def test_drain_and_diagnosis_name_queue_as_text(scn):
    write("cluster 1\nA> ADDJOB café x 0\ndrain within 1s")
    output = scn.fails("run t.scn")

    assert "in queue café" in output
    assert ESCAPED_BYTE not in output


@pytest.mark.parametrize("padding", range(4))  # moves each limit across the bytes of an emoji
@pytest.mark.parametrize(
    "steps",
    [
        'A> PING {text}\n  "other"',
        'A> ADDJOB q {text} 0\nA> QPEEK q 1\n  [[_, _, "other"]]',
        "A> ADDJOB {text} x 0\ndrain within 1s",
        "A> QLEN {text}\nexpect A QLEN other",
        "A> ADDJOB q x 0\ncrash {text}",
        "x{text}",
    ],
)
def test_truncation_keeps_characters_whole(scn, steps, padding):
    write("cluster 1\n" + steps.format(text="x" * padding + "😀" * 1000))
    process = scn.start("run --log t.log t.scn")

    assert process.wait() != 0
    for text in (process.read_output(), Path("t.log").read_text("utf-8")):
        assert ESCAPED_BYTE not in text
        assert REPLACEMENT not in text
    assert "😀" in process.read_output()


def test_error_column_counts_characters(scn):
    write('cluster 1\nA> PING été "open')

    assert "t.scn:2:13: missing closing quote" in scn.fails("run t.scn")


@pytest.mark.parametrize("padding", range(4))
def test_report_shortens_long_lines_between_characters(ports, padding):
    node, control = ports
    text = ("x" * padding + "😀" * 200 + "x" * padding).encode()
    send(node, [b"ADDJOB", text, text, b"0"], [b"GETJOB", b"FROM", text])
    report = send(control, [b"report"]).decode()

    assert "😀[... " in report
    assert ESCAPED_BYTE not in report


def test_recording_preserves_every_byte(scn, ports):
    node, control = ports
    texts = ["café", "«q»", "q…", "a\u00a0b", "\u200d", "👨\u200d👩", "${é}", "\ufeffq", "é\\"]
    bodies = [text.encode() for text in texts] + [bytes(range(256)), b"\xc3", b"\xe2\x80"]
    send(node, *([b"PING", body] for body in bodies))
    send(control, [b"save", b"saved.scn"])
    recording = Path("saved.scn").read_text("utf-8")

    # A second request and reply for each body, entirely in escapes, must match the recorded counterpart.
    requests = [line for line in recording.splitlines() if "> PING" in line]
    replies = [line for line in recording.splitlines() if line.startswith("  ")]
    lines = ["cluster 1"]
    for body, request, reply in zip(bodies, requests, replies, strict=True):
        escaped = "".join(f"\\x{byte:02x}" for byte in body)
        lines += [request, f'  "{escaped}"', f'A> PING "{escaped}"', reply]
    Path("t.scn").write_text("\n".join(lines), "utf-8")

    assert 'PING café\n  "café"' in recording
    scn.passes("run saved.scn t.scn")


def test_monitor_escapes_as_disque_does(scn):
    write(r"""
        cluster 1
        A.monitor> MONITOR
        A> QLEN café
        A.monitor<
          / "QLEN" "caf\\xc3\\xa9"$/
        """)
    scn.passes("run t.scn")


@pytest.mark.parametrize("password", ["sécret-😀", "sécret\u00a0x"])
def test_password_is_redacted_in_failure(scn, password):
    write(f"""
        cluster 1 config.requirepass="{password}"
        A> AUTH "{password}"
        A> CONFIG GET requirepass
          []
        """)
    output = scn.fails("run --html t.html --log t.log t.scn")

    for text in (output, Path("t.html").read_text("utf-8"), Path("t.log").read_text("utf-8")):
        assert "password1" in text
        assert "écret" not in text
        assert "xa9cret" not in text


def test_password_is_redacted_where_program_prints_it_escaped(scn, monkeypatch):
    monkeypatch.setenv("DISQUE_PASSWORD", "sécret")
    script = "import os, sys; sys.exit(repr(os.environb[b'DISQUE_PASSWORD']))"
    output = scn.errors("sweep --", sys.executable, "-c", script)

    assert "b'password1'" in output


def test_page_and_mockd_have_same_invisible_characters():
    mockd = Path(__file__).parents[2] / "mockd"
    table = re.search(r"invisible\[\] = \{(.*?)\n\};", (mockd / "base/utf8.c").read_text("utf-8"), re.DOTALL)[
        1
    ]
    copy = re.search(
        r"INVISIBLE_RANGES = \[(.*?)\]", (mockd / "web/report/text.js").read_text("utf-8"), re.DOTALL
    )[1]

    ranges = re.findall(r"0x0*(\w+), 0x0*(\w+)", table.replace("UINT32_MAX", hex(sys.maxunicode)))

    assert ranges
    assert re.findall(r"(\w+)-(\w+)", copy) == ranges

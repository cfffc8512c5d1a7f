"""Scenarios as people type and save them, input past a limit, and users' text in the output."""

import subprocess
from pathlib import Path
from xml.etree import ElementTree

import pytest

NBSP = "\N{NO-BREAK SPACE}"
ESCAPE = "\x1b"
FETCH = "cluster 1\nA> GETJOB NOHANG FROM mail\n"


def write(text, name="t.scn"):
    Path(name).write_bytes(text if isinstance(text, bytes) else text.encode())


@pytest.mark.parametrize(
    "text, message",
    [
        (FETCH + "expect A GETJOB ... FROM “mail” x0", "3:26: typographic quote (U+201C)"),
        (FETCH + "expect A GETJOB ... FROM ’mail’ x0", "3:26: typographic quote (U+2019)"),
        (FETCH + f"expect A GETJOB ... FROM{NBSP}mail x0", "3:25: non-breaking space (U+00A0)"),
        (FETCH + "expect A GETJOB ... FROM mail\u200b x0", "3:30: invisible zero-width space (U+200B)"),
        (FETCH + "fault A on ADDJOB queue=„mail“ optional : close", "3:25: typographic quote (U+201E)"),
        (FETCH + f'A> ADDJOB mail "a"{NBSP}0', "3:19: non-breaking space"),
        (FETCH + f"crash{NBSP}A", "3:6: non-breaking space"),
        (FETCH + f"{NBSP}{NBSP}nil[]", "3:1: non-breaking space"),
        (FETCH + "  [[“mail”, _, _]]", "3:5: typographic quote (U+201C)"),
        (FETCH + f"A> PING\n  +PONG{NBSP}", "4:8: non-breaking space"),
        ((FETCH + "expect A GETJOB ... FROM “mail” x0").encode("cp1252"), "3:26: invalid UTF-8"),
        ((FETCH + f"expect A GETJOB ... FROM mail{NBSP} x0").encode("cp1252"), "3:30: invalid UTF-8"),
        (FETCH + "expect A GETJOB … x0", "3:17: ellipsis (U+2026)"),
        (
            FETCH + "expect A GETJOB ... FROM mail\u200e x0",
            "3:26: invisible character or unusual space (U+200E)",
        ),
        (FETCH + "# a comment\rexpect A GETJOB x0", "3:1: a line ends with CR alone"),
        (FETCH + "drain within", "3:13: expected a duration after within; if that is a name"),
        (FETCH.encode("utf-16"), "1:1: the file is encoded in UTF-16"),
        (
            "cluster 2\nfault b on PING : close\nB> PING",
            "2:7: no client is named b; a node's name must be upper",
        ),
        (FETCH + "drain mail added = 2", "3:18: write added=VALUE without spaces"),
        (FETCH + "produce A queue =mail", "3:17: write queue=VALUE without spaces"),
        ("cluster 1 seed = 7\nA> PING", "1:11: write seed=VALUE without spaces"),
        ("cluster 1\nclient w nodes = A\nw: ping", "2:10: expected OPTION=VALUE, without spaces"),
        ("cluster 1\nclient w\nw: getjob mail timeout = 1s\n  nil[]", "write timeout=VALUE without spaces"),
    ],
)
def test_mistyped_scenario_names_cause(scn, text, message):
    write(text)

    assert message in scn.fails("run t.scn")


@pytest.mark.parametrize(
    "text",
    [
        f'# “Quotes” and{NBSP}spaces\ncluster 1\nA> PING "“a{NBSP}b”"\n  "“a{NBSP}b”"\nwait 1s # “a”{NBSP}',
        'cluster 1\nA> PING l’été😀\n  "l’été😀"\nA> PING ’90s\n  "’90s"',
        "Cluster 2\nClient w nodes=a,b\nRepeat 2\nw: PING\nEnd\nA> QUIT\nA<\n  Closed",
        "cluster 2\nclient b\nfault b on PING : delay 1ms\nb: ping",
        "cluster 2\nfault b on PING : close\nA.b> PING\n  closed",
        "cluster 2\nafter 1s link slow = A->B delay=1ms for 1s\nwait 3s",
        "cluster 1\nA> PING café".encode("cp1252"),
        "cluster 1\nA> PING a=“b”\nA> PING wait…\nexpect A PING wait…",
        "cluster 1\nA> ADDJOB a x 0\nA> ADDJOB =b x 0\nconsume A queue=a\nconsume A queue==b\nsettle a =b",
        "cluster 1\nclient w\nrepeat 2\nw: addjob q TTL=1\nend\nw: getjob q Count=2\n  [_, _]",
        "cluster 2\nfault b on PING : close\nA> CLIENT SETNAME b\nA> PING\n  closed",
        "cluster 1\nclient w\nw: addjob retry =\nA> PING =\nexpect A PING =",
    ],
)
def test_ordinary_scenario_passes(scn, text):
    write(text)

    scn.passes("run t.scn")


def test_extension_is_found_in_any_case(scn):
    Path("suite").mkdir()
    write("cluster 1\nA> PING", "suite/a.scn")
    write("cluster 1\nA> PING\n  +NO", "suite/B.SCN")

    assert "1 passed, 1 failed" in scn.fails("run suite")


# ---- Limits ----


@pytest.mark.parametrize(
    "regex, message",
    [
        ("(a)" * 20000, "over 4500 groups"),
        ("^x{1,10000}$", "over 4500 groups"),
        ("(x{1,80}){1,80}", "over 4500 groups"),
        ("(" * 60000 + "a" + ")" * 60000, "groups are nested over 32 deep"),
        ("a" + "*" * 100000, "over 2 quantifiers in a row"),
        ("(x{1000,}){1000}", "over 200000 characters"),
        ("a{32768}", "a repetition count is over 32767"),
        ("^" * 1000, "over 100 of the anchors"),
        ("(^)*" * 30, "over 8 uses of * or +"),
        ("^((a*)*){30}$", "over 8 uses of * or +"),
        ("^((b|a?c*)+){30}$", "over 8 uses of * or +"),
    ],
    ids=lambda value: value[:20],
)
def test_regex_past_limit_is_refused(scn, regex, message):
    write(f"cluster 1\nA> PING\n  /{regex}/")

    assert f"t.scn:3:3: invalid regex: {message}" in scn.fails("run t.scn")


@pytest.mark.parametrize(
    "regex, text",
    [
        ("^.{1,4096}$", "x" * 255),
        ("^((a+|b)*,){30}$", "ab," * 30),
        ("^([0-9]+(,|$))+$", "1,22,333"),
        (r"^[]({*+?[:digit:]]{7}\(\*\*\*$", "]({*+?1(***"),
        ("^(" + "|".join(f"job{i}" for i in range(1000)) + ")$", "job999"),
    ],
    ids=lambda value: value[:20],
)
def test_regex_within_limits_matches(scn, regex, text):
    write(f'cluster 1\nA> PING "{text}"\n  /{regex}/')

    scn.passes("run t.scn")


@pytest.mark.parametrize(
    "step, limit",
    [
        ("wait 36501d", "up to 36500d"),
        ("crash A for 36501d", "up to 36500d"),
        ("produce A queue=mail count=1234567890123456", "up to 15 digits"),
        ("expect A PING x1234567890123456", "up to 15 digits"),
        ("drain lost=1..1234567890123456", "up to 15 digits"),
        ("link A->B loss=1.12345%", "up to 4 decimals"),
    ],
)
def test_refusal_names_limit(scn, step, limit):
    write(f"cluster 2\n{step}")

    assert limit in scn.fails("run t.scn")


def test_timeout_covers_parsing(scn):
    write("cluster 1\n" + "A> PING\n" * 10000)

    assert "timed out while it was being parsed" in scn.fails("run --timeout 1us t.scn")


def test_call_takes_many_arguments(scn):
    queues = " ".join(f"q{i}" for i in range(1000))
    write(f'cluster 1\nclient w\nw: addjob q999 hello\nw: getjob {queues}\n  [["q999", _, "hello"]]')

    scn.passes("run t.scn")


def test_chaos_keeps_rate_of_one_fault_a_day(scn):
    days = 200
    write(f"cluster 1\nchaos for {days}d crash=1/1d duration=1m\nsettle")
    scn.passes("run --log t.log t.scn")

    # The count has a Poisson distribution, whose standard deviation is about 14.
    assert Path("t.log").read_text().count("chaos crash A") == pytest.approx(days, abs=45)


# ---- Users' text ----

NAME = f"it's {ESCAPE}[31m\n.scn"


@pytest.mark.parametrize(
    "arguments",
    [
        ["run", NAME],
        ["run", "--html", f"none/{NAME}", NAME],
        ["run", "--seed", NAME],
        ["bench", NAME],
        [NAME],
    ],
)
def test_escape_in_argument_does_not_reach_terminal(scn, arguments):
    write("cluster 1\nA> PING\n  +NO", NAME)
    process = scn.start("", *arguments)

    assert process.wait() != 0
    assert "[31m" in process.read_output()
    assert ESCAPE not in process.read_output()


def test_file_name_stays_on_its_line_of_log(scn):
    write("cluster 1\nA> PING", NAME)
    scn.passes("run --log t.log", NAME)

    assert Path("t.log").read_text().startswith("# it's \\x1b[31m\\x0a.scn\n")


def test_printed_command_restores_file_name(scn):
    write("cluster 1\nA> PING\n  +NO", NAME)
    hint = next(line for line in scn.fails("run", NAME).splitlines() if "--html" in line)
    word = hint.partition("report.html ")[2]

    assert subprocess.check_output(["bash", "-c", f"printf %s {word}"], text=True) == NAME


@pytest.mark.parametrize("path, classname", [("suite/a.scn", "suite/a"), ("v1.2/plain", "v1.2/plain")])
def test_junit_class_name_has_no_extension(scn, path, classname):
    Path(path).parent.mkdir()
    write("cluster 1\nA> PING", path)

    case = ElementTree.fromstring(scn.passes("run --format junit", path)).find(".//testcase")
    assert (case.get("classname"), case.get("file")) == (classname, path)


def test_test_output_cannot_end_code_block_of_summary(scn):
    write("printf '```\\n<img src=x>\\n'; exit 1", "test.sh")
    scn.errors("sweep --summary s.md -- sh test.sh", ESCAPE)

    lines = Path("s.md").read_text().splitlines()
    assert "<img src=x>" in "".join(lines)
    assert (lines[2], lines[-1]) == ("````", "````")


@pytest.mark.parametrize(
    "code", [0x01, 0x85, 0x2004, 0x200C, 0x200D, 0x202A, 0x2061, 0xFE0F, 0xE0020], ids=hex
)
def test_x0_refuses_any_invisible_character(scn, code):
    Path("t.scn").write_text(f"{FETCH}expect A GETJOB ... FROM mail{chr(code)} x0", "utf-8")

    assert f"invisible character or unusual space (U+{code:04X})" in scn.fails("run t.scn")


def test_x0_accepts_joiner_within_emoji(scn):
    Path("t.scn").write_text(f"{FETCH}expect A GETJOB ... FROM 👩\u200d💻 x0", "utf-8")

    scn.passes("run t.scn")

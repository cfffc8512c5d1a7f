# SPDX-License-Identifier: MIT
"""Tests non-ASCII text on the pages in a real browser. Usage: test_text.py SCN, from the source root."""

import json
import os
import re
import socket
import subprocess
import sys
import unittest
from pathlib import Path

from browser import BrowserTest, query

SCN = os.path.abspath(sys.argv.pop(1))
FAMILY = "👨\u200d👩\u200d👧"
SCOTLAND = "🏴\U000e0067\U000e0062\U000e0073\U000e0063\U000e0074\U000e007f"
ESCAPED_BYTE = "\\x"

# These have names because an editor would reorder them too.
ARABIC = "طلبات"
HEBREW_HELLO = "שלום"
HEBREW_WORLD = "עולם"


def escape_all(data):
    return "".join(f"\\x{byte:02x}" for byte in data)


def escape_non_ascii(text):
    """Spells text as older logs do."""
    return re.sub(r"[^\0-\x7f]+", lambda match: escape_all(match[0].encode()), text)


class TextTest(BrowserTest):
    def open_scenario(self, *steps):
        """Runs the steps on one node, opens the report and returns the log."""
        scenario, report, log = (self.directory / name for name in ("test.scn", "report.html", "test.log"))
        scenario.write_text("\n".join(["cluster 1", *steps]), encoding="utf-8")
        command = [SCN, "run", "--quiet", "--html", report, "--log", log, scenario]
        subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
        self.browser.open(report)
        return log.read_text(encoding="utf-8")

    def rows(self):
        return self.texts(".rows .what")

    def assert_row(self, pattern):
        self.assertRegex("\n".join(self.rows()), f"(?m){pattern}$")


class ReportTest(TextTest):
    STEPS = ("A> ADDJOB café 'Zoë 😀' 0", "A> GETJOB FROM café", "A> PING")

    def assert_job_is_shown_as_text(self):
        self.assert_row('sent: ADDJOB café "Zoë 😀" 0')
        self.assert_row(r'received: \[\["café", job 1, "Zoë 😀"\]\]')
        self.assertNotIn(ESCAPED_BYTE, self.text("main"))

    def test_accents_and_emoji_are_text(self):
        self.open_scenario(*self.STEPS)
        self.assert_job_is_shown_as_text()

    def test_escapes_in_older_log_are_text(self):
        log = self.open_scenario(*self.STEPS)
        self.browser.probe("showRun", {"log": escape_non_ascii(log)})
        self.assert_job_is_shown_as_text()

    def test_search_finds_accented_word(self):
        self.open_scenario(*self.STEPS)
        self.set_value(".tools .find", "CAFÉ")
        self.browser.wait(f"!{query('.rows')}.innerText.includes('PING')")

        self.assert_row('sent: ADDJOB café "Zoë 😀" 0')

    def test_search_finds_end_of_long_body_in_request_and_reply(self):
        self.open_scenario(f"A> ADDJOB mail {'住' * 100}CMD-7781 0", "A> GETJOB FROM mail", "A> PING")
        self.set_value(".tools .find", "CMD-7781")
        self.browser.wait(f"!{query('.rows')}.innerText.includes('PING')")

        self.assert_row("sent: ADDJOB mail 住+CMD-7781 0")
        self.assert_row('received: .*住+CMD-7781".*')

    def test_saved_svg_has_text(self):
        self.open_scenario(*self.STEPS)
        svg = self.browser.probe("exportSvg")

        self.assertIn('ADDJOB café "Zoë 😀" 0', svg)
        self.assertNotIn(ESCAPED_BYTE, svg)

    def test_request_and_reply_are_quoted_alike(self):
        quoted = r'"é \"q\" \\xc3\\xa9 \r\n\t\a\b \x00\xff \xc2\xa0\xe2\x80\xae"'
        self.open_scenario(f"A> PING {quoted}")

        self.assert_row(re.escape(f"sent: PING {quoted}"))
        self.assert_row(re.escape(f"received: {quoted}"))

    def test_reply_with_port_placeholder_is_formatted(self):
        self.open_scenario("A> PING")
        self.browser.probe("showRun", {"log": "1700000000.000000 A.1 < *2 $5 $A.port $7 h:$AB.port\n"})

        self.assert_row(re.escape('received: ["$A.port", "h:$AB.port"]'))

    def test_body_that_resembles_port_placeholder_is_formatted(self):
        self.open_scenario("A> ADDJOB q 'see $A.port now' 0", "A> GETJOB FROM q")

        self.assert_row(re.escape('received: [["q", job 1, "see $A.port now"]]'))

    def test_reply_is_never_shown_without_its_end(self):
        self.open_scenario("A> PING")
        self.browser.probe("showRun", {"log": "1700000000.000000 A.1 < $14 $A.port $B.port -1\n"})

        self.assert_row(r'received: .*\$A.port \$B.port -1"?')

    def test_page_and_mockd_escape_same_characters(self):
        """Gives the page each argument entirely in escapes, and expects what mockd wrote for it."""
        codes = [*range(0x80, 0x3200), *range(0xD700, 0xE100), *range(0xF800, 0x10100)]
        codes += [*range(0x1BC00, 0x1BD00), *range(0x1D100, 0x1D200), *range(0xDFF00, 0xE0200), 0x10FFFF]
        characters = "".join(map(chr, codes))
        texts = [characters[i : i + 16] for i in range(0, len(characters), 16)]
        for base in "é©€ی\u094d\u1820\u2028❤日😀🏴\u200b":
            for suffix in ("\u200c", "\u200d\u200d", "\ufe0f\u200d", "\u180b\u180b", "\U000e0067" * 8):
                texts.append(base + suffix)
        texts += [FAMILY, SCOTLAND, "\ufe0f\u20e3"]
        arguments = [escape_all(text.encode(errors="surrogatepass")) for text in texts]
        arguments += [r"\xc3", r"\xc0\x80", r"\xc3\xa9\xa9", r"\xf4\x90\x80\x80"]

        log = self.open_scenario(*(f'A> QLEN "{argument}"' for argument in arguments))
        written = re.findall(r'"QLEN" "(.*)"', log)

        self.assertEqual(self.browser.run(f"{json.dumps(arguments)}.map(normalizeEscapes)"), written)


class LongReplyTest(TextTest):
    def test_long_body_is_shortened(self):
        for character in ("x", "😀"):
            with self.subTest(character):
                self.open_scenario(f"A> ADDJOB mail {character * 1000} 0", "A> GETJOB FROM mail")
                self.assert_row(rf'received: \[\["mail", job 1, "{character}+"\.\.\.\]\]')

    def test_batch_is_shortened_wherever_it_is_cut(self):
        job_size = len("*3 $4 mail $40  $1 x ") + 40  # the text of a short job, with its ID
        self.open_scenario("A> PING")

        for size in range(430 - job_size, 450):
            with self.subTest(size):
                reply = f"*9 *3 $4 mail $40 {'i' * 40} ${size} {'x' * size}"
                reply += f" *3 $4 mail $40 {'i' * 40} $1 x" * 8
                text = self.browser.run(f"formatResp({json.dumps(reply[:512] + '...')})")

                self.assertRegex(text, r'^\[\["mail", "i+", "x+".*, \.\.\.\]$')
                self.assertNotRegex(text, r"[$*]")

    def test_reply_that_ends_with_dots_is_complete(self):
        self.open_scenario("A> PING été...")
        self.assert_row(r'received: "été\.\.\."')


class WideTextTest(TextTest):
    WIDE = ("日本語", "😀", FAMILY, "очередь")

    def open_wide_text(self, unit):
        text = unit * 100
        self.open_scenario(f"A> ADDJOB {text} {text} 0", f"A> PING {text}", f"A> GETJOB FROM {text}")

    def test_labels_fit_in_diagram(self):
        for unit in self.WIDE:
            with self.subTest(unit):
                self.open_wide_text(unit)
                labels = self.get_all(".diagram .label", "textContent")
                right = max(box.right for box in self.boxes(".diagram .label"))

                self.assertTrue(any(re.fullmatch(f'"[{unit}]+…', label) for label in labels), labels)
                self.assertLessEqual(right, self.browser.box(".rows .what").left)

    def test_label_keeps_joined_emoji_whole(self):
        self.open_wide_text(FAMILY)

        self.assertIn(f'"{FAMILY}…', self.get_all(".diagram .label", "textContent"))

    def test_descriptions_fit_in_saved_svg(self):
        for unit in self.WIDE:
            with self.subTest(unit):
                self.open_wide_text(unit)
                saved = self.directory / "saved.svg"
                saved.write_text(self.browser.probe("exportSvg"), encoding="utf-8")
                self.browser.open(saved)
                right = max(box.right for box in self.boxes("text"))

                self.assertIn(unit * 2, self.get("svg", "textContent"))
                self.assertLessEqual(right, self.browser.box("svg").right)


class RightToLeftTest(TextTest):
    WORDS = (ARABIC, HEBREW_HELLO, "500", "RETRY")

    def open_command(self):
        self.open_scenario(f"A> ADDJOB {' '.join(self.WORDS)} 7")

    def test_arguments_keep_their_order(self):
        self.open_command()
        self.browser.probe("selectEvent", '"ADDJOB"')

        for selector in (".row .what", ".scenario .line", ".details h3", ".details .line"):
            with self.subTest(selector):
                self.assert_drawn_in_order(selector, *self.WORDS)

    def test_arguments_keep_their_order_in_saved_svg(self):
        self.open_command()
        saved = self.directory / "saved.svg"
        saved.write_text(self.browser.probe("exportSvg"), encoding="utf-8")
        self.browser.open(saved)

        self.assert_drawn_in_order("text", *self.WORDS)

    def test_arguments_keep_their_order_after_hash_sign(self):
        self.open_scenario(f"A> ADDJOB # {ARABIC} 500")

        self.assert_drawn_in_order(".row .what", ARABIC, "500")

    def test_json_fields_keep_their_order(self):
        self.open_scenario(f"""A> PING '{{"{HEBREW_HELLO}":"{HEBREW_WORLD}","{ARABIC}":42}}' """)

        self.assert_drawn_in_order(".row .what", HEBREW_HELLO, HEBREW_WORLD, ARABIC, "42")

    def test_queue_length_follows_its_name(self):
        self.open_command()
        self.browser.probe("selectEvent", "A.1 <")

        self.assert_drawn_in_order(".state p", ARABIC, "1", "job")

    def test_phrase_reads_from_right_to_left(self):
        phrase = f"{HEBREW_HELLO} {HEBREW_WORLD}"
        self.open_scenario(f"# {phrase}", f"A> ADDJOB mail '{phrase}' 500")

        self.assert_drawn_in_order(".scenario .comment", HEBREW_WORLD, HEBREW_HELLO)
        self.assert_drawn_in_order(".scenario .line", HEBREW_WORLD, HEBREW_HELLO, "500")
        self.assert_drawn_in_order(".row .what", HEBREW_WORLD, HEBREW_HELLO, "500")

    def test_phrase_after_job_link_reads_from_right_to_left(self):
        job_id = "D-dcb833cf-8YL1NT17e9+wsA/09NqxscQI-05a1"
        log = f'1700000000.000000 A job {job_id} queued in "mail"\n'
        got = f'["{job_id}", "{HEBREW_HELLO} {HEBREW_WORLD}"]'
        self.open_scenario("A> PING")
        self.browser.probe("showRun", {"result": "failed", "got": got, "log": log})

        self.assert_drawn_in_order(".failure dd", "job 1", HEBREW_WORLD, HEBREW_HELLO)

    def test_copied_text_is_unchanged(self):
        self.open_command()

        self.assert_row(f"sent: ADDJOB {' '.join(self.WORDS)} 7")


class LivePageTest(TextTest):
    def open_after_request(self, request):
        """Starts mockd, sends it an inline command and opens its page."""
        command = [Path(SCN).with_name("mockd"), "--port", "0", "--web", "0"]
        mockd = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE))
        self.addCleanup(mockd.terminate)
        self.addCleanup(self.browser.open_url, "about:blank")  # the page logs errors when mockd exits
        ready = json.loads(mockd.stdout.readline())

        with socket.create_connection(("127.0.0.1", ready["nodes"][0]["port"])) as connection:
            connection.sendall(f"{request}\r\n".encode())
            connection.recv(1)
        self.browser.open_url(f"http://localhost:{ready['web']}/")
        self.browser.wait(f"{query('.rows')}?.innerText.includes('received')")

    def test_queue_length_follows_right_to_left_name(self):
        self.open_after_request(f"ADDJOB {ARABIC} hello 0")

        self.assert_drawn_in_order(".node-state p", ARABIC, "1", "job")

    def test_job_is_shown_as_text(self):
        self.open_after_request("ADDJOB café 'Zoë 😀' 0")

        self.assert_row('sent: ADDJOB café "Zoë 😀" 0')
        self.assertNotIn(ESCAPED_BYTE, self.text("body"))


if __name__ == "__main__":
    unittest.main()

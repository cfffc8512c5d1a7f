# SPDX-License-Identifier: MIT
"""Checks that every name defined by a public header starts with its library's prefix, and that no function hides a type in
C++. install.cmake checks that the libraries export only what these headers declare."""
import re
import unittest
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
FOREIGN_TYPES = {"event_base", "sockaddr"}  # declared so that a header need not include their definitions


def strip(header):
    """Removes comments, string literals, attributes and the braces of extern "C"."""
    header = re.sub(r"#ifdef __cplusplus\n.*?#endif", "", header, flags=re.S)
    header = re.sub(r'/\*.*?\*/|"(?:\\.|[^"\\\n])*"', "", header, flags=re.S)
    return re.sub(r"__attribute__\(\(.*\)\)", "", header)


def find_names(header):
    """Returns the macros, enum constants, type tags and other file-scope names in a header, as a set for each kind."""
    text = strip(header)
    macros = re.findall(r"^#define (\w+)", text, re.M)
    text = re.sub(r"^#(?:.*\\\n)*.*", "", text, flags=re.M)

    tags = re.findall(r"\b(?:struct|union|enum) (\w+) *[{;]", text)
    constants = [
        name
        for body in re.findall(r"^(?:typedef )?enum[\w ]*\{(.*?)\}", text, re.M | re.S)
        for name in re.findall(r"(?:^|,)\s*(\w+)", body)
    ]

    # With bodies removed, each declaration is named by the word before its parameter list, array size or semicolon.
    while re.search(r"\{[^{}]*\}", text):
        text = re.sub(r"\{[^{}]*\}", "@", text)
    others = []
    for declaration in re.sub(r"\)\s*@", ");", text).split(";"):
        if re.fullmatch(r"\s*((struct|union|enum) ?\w*\s*@?)?\s*", declaration) is None:
            others.append(re.search(r"(\w+)\)?\s*(\((?!\*)|\[|$)", declaration)[1])
    return {
        "macros": set(macros),
        "constants": set(constants),
        "tags": set(tags) - FOREIGN_TYPES,
        "others": set(others),
    }


def find_problems(header, prefix):
    names = find_names(header)
    unprefixed = {
        name for kind in names.values() for name in kind if not re.match(f"{prefix}(_|$)", name, re.I)
    }
    return sorted(unprefixed | names["tags"] & names["others"])


class PublicNames(unittest.TestCase):
    def test_headers_use_their_prefix(self):
        for directory in SOURCE / "client/include/disq", SOURCE / "mockd/include/mockd":
            headers = sorted(directory.glob("*.h"))
            self.assertGreater(len(headers), 0)
            for path in headers:
                with self.subTest(path.name):
                    self.assertGreater(len(find_names(path.read_text())["others"]), 0)
                    self.assertEqual(find_problems(path.read_text(), directory.name), [])

    def test_every_kind_of_name_is_checked(self):
        for header in (
            "#define lab 1",
            "struct lab {\n int x;\n};",
            "struct lab;",
            "enum lab { DISQ_A };",
            "enum disq_kind {\n DISQ_A = 1,\n lab,\n};",
            "int lab(struct disq *client);",
            "typedef void lab(int rc);",
            "typedef void (*lab)(int rc);",
            "typedef struct {\n int x;\n} lab;",
            "extern int lab[2];",
            "static inline int lab(void)\n{\n if (1) { return 0; }\n}",
        ):
            with self.subTest(header):
                self.assertEqual(find_problems(header, "disq"), ["lab"])

    def test_function_must_not_hide_type(self):
        self.assertEqual(find_problems("struct disq_show;\nint disq_show(void);", "disq"), ["disq_show"])


unittest.main()

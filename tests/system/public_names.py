# SPDX-License-Identifier: MIT
"""Checks the names that the public headers define.

Every name must start with its library's prefix, and no function may hide a type in C++. install.cmake checks
that the libraries export only what these headers declare.
"""

import re
import unittest
from dataclasses import dataclass
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
FOREIGN_TYPES = {"event_base", "sockaddr"}  # declared so that a header need not include their definitions

CPLUSPLUS_SECTION = re.compile(r"#ifdef __cplusplus\n.*?#endif", re.DOTALL)
COMMENT_OR_STRING = re.compile(r'/\*.*?\*/|"(?:\\.|[^"\\\n])*"', re.DOTALL)
ATTRIBUTE = re.compile(r"__attribute__\(\(.*\)\)")
DIRECTIVE = re.compile(r"^#(?:.*\\\n)*.*", re.MULTILINE)  # with its continuation lines
INNERMOST_BODY = re.compile(r"\{[^{}]*\}")

MACRO = re.compile(r"^#define (?P<name>\w+)", re.MULTILINE)
TAG = re.compile(r"\b(?:struct|union|enum) (?P<name>\w+) *[{;]")
ENUM = re.compile(r"^(?:typedef )?enum[\w ]*\{(?P<body>.*?)\}", re.MULTILINE | re.DOTALL)
ENUM_CONSTANT = re.compile(r"(?:^|,)\s*(?P<name>\w+)")
TYPE_ONLY = re.compile(r"(?:struct|union|enum) ?\w*\s*@?")  # @ stands for the body
DECLARATOR = re.compile(
    r"""
    (?P<name>\w+) \)? \s*  # a function pointer's name is in parentheses
    (?: \((?!\*)           # a parameter list, as opposed to (*name)
      | \[                 # an array size
      | $ )
    """,
    re.VERBOSE,
)


@dataclass
class Names:
    macros: set[str]
    constants: set[str]
    tags: set[str]  # of structs, unions and enums
    declared: set[str]  # functions, variables and typedefs


def split_declarations(code):
    """Returns the file-scope declarations, with each type's body replaced by @."""
    while INNERMOST_BODY.search(code):
        code = INNERMOST_BODY.sub("@", code)
    # No semicolon follows the body of an inline function, so turn the definition into a prototype.
    code = re.sub(r"\)\s*@", ");", code)
    return [part.strip() for part in code.split(";") if part.strip()]


def find_names(header):
    for ignored in CPLUSPLUS_SECTION, COMMENT_OR_STRING, ATTRIBUTE:
        header = ignored.sub("", header)
    macros = set(MACRO.findall(header))

    code = DIRECTIVE.sub("", header)
    tags = set(TAG.findall(code)) - FOREIGN_TYPES

    constants = set()
    for body in ENUM.findall(code):
        constants.update(ENUM_CONSTANT.findall(body))

    declared = set()
    for declaration in split_declarations(code):
        if not TYPE_ONLY.fullmatch(declaration):
            declared.add(DECLARATOR.search(declaration)["name"])
    return Names(macros, constants, tags, declared)


def find_problems(header, prefix):
    """Returns the names that lack the prefix or hide a type."""
    names = find_names(header)
    all_names = names.macros | names.constants | names.tags | names.declared
    unprefixed = {name for name in all_names if not re.match(f"{prefix}(_|$)", name, re.IGNORECASE)}
    hidden_types = names.tags & names.declared
    return sorted(unprefixed | hidden_types)


class PublicNames(unittest.TestCase):
    def test_headers_use_their_prefix(self):
        for directory in SOURCE / "client/include/disq", SOURCE / "mockd/include/mockd":
            headers = sorted(directory.rglob("*.h"))
            self.assertGreater(len(headers), 0)
            for path in headers:
                with self.subTest(path.name):
                    names = find_names(path.read_text())
                    self.assertGreater(len(names.declared | names.tags), 0)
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


if __name__ == "__main__":
    unittest.main()

"""Splits a template into texts and actions, and an action into tokens."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from orchestrator.apimachinery.gotemplate.errors import TemplateError

QUOTED = r"""\"(?:\\.|[^\"\\])*\"|`[^`]*`|'(?:\\.|[^'\\])*'"""
ACTION = re.compile(rf"""\{{\{{(-\s)?\s*(/\*.*?\*/|(?:{QUOTED}|[^\"`'])*?)\s*(\s-)?\}}\}}""", re.S)
TOKEN = re.compile(
    r"""(?P<space>\s+)
    |(?P<string>"(?:\\.|[^"\\\n])*"|`[^`]*`)
    |(?P<char>'(?:\\.|[^'\\\n])+')
    |(?P<number>[+-]?(?:0[xX][0-9a-fA-F_]+|0[bB][01_]+|0[oO][0-7_]+|(?:\d[\d_]*)?\.?\d[\d_]*(?:[eE][+-]?\d+)?))
    |(?P<variable>\$\w*)
    |(?P<field>\.[^\W\d]\w*)
    |(?P<word>[^\W\d]\w*)
    |(?P<mark>:=|[.=,|()])""",
    re.X,
)


class Token(NamedTuple):
    """A token of an action. ``joined`` is true if no space precedes it, as for the second field in ``.a.b``."""

    kind: str
    text: str
    joined: bool


class Segment(NamedTuple):
    """A segment of a template: literal text, or the tokens of one ``{{ ... }}`` action."""

    text: str
    tokens: tuple[Token, ...] | None = None


def split_segments(text: str) -> Iterator[Segment]:
    """Splits a template into literal texts and actions. Raises ``TemplateError``."""
    offset, trims = 0, False
    while (begin := text.find("{{", offset)) >= 0:
        match = ACTION.match(text, begin)
        if match is None:
            raise TemplateError(f"unclosed action: {text[begin : begin + 40]!r}")
        before = text[offset:begin]
        before = before.lstrip() if trims else before
        yield Segment(before.rstrip() if match[1] else before)
        if not match[2].startswith("/*"):
            yield Segment("", tuple(tokenize_action(match[2])))
        offset, trims = match.end(), bool(match[3])
    yield Segment(text[offset:].lstrip() if trims else text[offset:])


def tokenize_action(text: str) -> Iterator[Token]:
    offset, joined = 0, False
    while offset < len(text):
        match = TOKEN.match(text, offset)
        if match is None:
            raise TemplateError(f"unexpected {text[offset]!r} in {{{{{text}}}}}")
        if match.lastgroup != "space":
            yield Token(str(match.lastgroup), match[0], joined)
        joined = match.lastgroup != "space"
        offset = match.end()

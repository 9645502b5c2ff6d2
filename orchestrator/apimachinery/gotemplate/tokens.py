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


class Piece(NamedTuple):
    """A piece of a template: literal text, or the tokens of one ``{{ ... }}`` action."""

    text: str
    tokens: tuple[Token, ...] | None = None


def pieces(text: str) -> Iterator[Piece]:
    """Raises ``TemplateError``."""
    at, trims = 0, False
    while (begin := text.find("{{", at)) >= 0:
        found = ACTION.match(text, begin)
        if found is None:
            raise TemplateError(f"unclosed action: {text[begin : begin + 40]!r}")
        before = text[at:begin]
        before = before.lstrip() if trims else before
        yield Piece(before.rstrip() if found[1] else before)
        if not found[2].startswith("/*"):
            yield Piece("", tuple(tokens(found[2])))
        at, trims = found.end(), bool(found[3])
    yield Piece(text[at:].lstrip() if trims else text[at:])


def tokens(text: str) -> Iterator[Token]:
    at, joined = 0, False
    while at < len(text):
        found = TOKEN.match(text, at)
        if found is None:
            raise TemplateError(f"unexpected {text[at]!r} in {{{{{text}}}}}")
        if found.lastgroup != "space":
            yield Token(str(found.lastgroup), found[0], joined)
        joined = found.lastgroup != "space"
        at = found.end()

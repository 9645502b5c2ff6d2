"""Splits a template into texts and actions, and an action into tokens."""

import math
import re
from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from orchestrator.apimachinery.gotemplate.errors import TemplateError

QUOTED = r"""\"(?:\\.|[^\"\\])*\"|`[^`]*`|'(?:\\.|[^'\\])*'"""
ACTION = re.compile(rf"""\{{\{{(-\s)?\s*+(/\*.*?\*/\s*?|(?:{QUOTED}|[^\"`'])*?)(\s-)?\}}\}}""", re.S)
TOKEN = re.compile(
    r"""(?P<space>\s+)
    |(?P<string>"(?:\\.|[^"\\\n])*"|`[^`]*`)
    |(?P<char>'(?:\\.|[^'\\\n])+')
    |(?P<number>[+-]?(?:0[xX][0-9a-fA-F_]+|0[bB][01_]+|0[oO][0-7_]+|(?:\d[\d_]*+(?:\.\d[\d_]*)?|\.\d[\d_]*)(?:[eE][+-]?\d+)?))
    |(?P<variable>\$\w*)
    |(?P<field>\.[^\W\d]\w*)
    |(?P<word>[^\W\d]\w*)
    |(?P<mark>:=|[.=,|()])""",
    re.X,
)
ESCAPE = re.compile(r"\\(?:x(\w{2})|u(\w{4})|U(\w{8})|([0-7]{3})|(.))", re.S)
SIMPLE_ESCAPES = dict(zip("abfnrtv\\'\"/", "\a\b\f\n\r\t\v\\'\"/", strict=True))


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
            yield Segment("", tuple(tokenize_action(match[2].rstrip())))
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


def parse_string(quoted: str) -> str:
    """The value of a string or character token. Raises ``TemplateError`` for an invalid escape."""
    if quoted[0] == "`":
        return quoted[1:-1]
    try:
        text = ESCAPE.sub(_resolve_escape, quoted[1:-1])
        return text.encode("utf-16", "surrogatepass").decode("utf-16")  # This joins escaped surrogate pairs.
    except KeyError, ValueError, OverflowError:
        raise TemplateError(f"invalid escape in {quoted[:40]}") from None


def _resolve_escape(match: re.Match[str]) -> str:
    if match[5]:
        return SIMPLE_ESCAPES[match[5]]
    return chr(int(match[4], 8) if match[4] else int(match[0][2:], 16))


def parse_character(quoted: str) -> int:
    """The code point of a character token. Raises ``TemplateError``."""
    if len(text := parse_string(quoted)) != 1:
        raise TemplateError(f"malformed character constant: {quoted[:40]}")
    return ord(text)


def parse_number(word: str) -> int | float:
    """The value of a number token. Raises ``TemplateError`` for a number that does not fit 64 bits."""
    with suppress(ValueError):
        if abs(integer := int(word, 0)) < 1 << 64:
            return integer
    with suppress(ValueError):
        if math.isfinite(number := float(word)):
            return number
    raise TemplateError(f"illegal number syntax: {word[:40]!r}")

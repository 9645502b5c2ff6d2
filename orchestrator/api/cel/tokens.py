"""Splits expressions into tokens, and reads the literals in them."""

import re
from typing import Any, NamedTuple

from orchestrator.api.cel.values import Uint

_ESCAPED = r"""\\(?:[abfnrtv"'\\?`]|[0-3][0-7]{2}|[xX][0-9a-fA-F]{2}|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8})"""
_QUOTED = rf"""
    [rR](?:\"\"\"[\s\S]*?\"\"\"|'''[\s\S]*?'''|"[^"\n\r]*"|'[^'\n\r]*')
    | \"\"\"(?:{_ESCAPED}|[^\\])*?\"\"\" | '''(?:{_ESCAPED}|[^\\])*?'''
    | "(?:{_ESCAPED}|[^\\"\n\r])*" | '(?:{_ESCAPED}|[^\\'\n\r])*'
"""
_TOKEN = re.compile(
    rf"""
    (?P<space>(?:[\t \r\n\f]+|//[^\n]*)+)
    | (?P<bytes>[bB](?:{_QUOTED}))
    | (?P<string>{_QUOTED})
    | (?P<name>[A-Za-z_][A-Za-z0-9_]*)
    | (?P<double>(?:[0-9]+\.[0-9]+|\.[0-9]+)(?:[eE][+-]?[0-9]+)?|[0-9]+[eE][+-]?[0-9]+)
    | (?P<uint>(?:0x[0-9a-fA-F]+|[0-9]+)[uU])
    | (?P<int>0x[0-9a-fA-F]+|[0-9]+)
    | (?P<escaped>`[A-Za-z0-9_.\-/ ]+`)
    | (?P<sign>==|!=|<=|>=|&&|\|\||[<>\[\]{{}}().,\-!?:+*/%])
    """,
    re.VERBOSE,
)
_KEYWORDS = frozenset({"true", "false", "null", "in"})
_ESCAPES = re.compile(_ESCAPED)
_CONTROLS = {"a": "\a", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v"}


class Token(NamedTuple):
    """A token of an expression.

    ``kind`` is ``name``, ``escaped``, the kind of a literal, or for signs and keywords their text; "" at the end.
    """

    kind: str
    text: str
    at: int


def tokenize(text: str) -> tuple[list[Token], list[tuple[int, str]]]:
    """Splits the text into tokens, the last of which has the kind "".

    Also returns the fragments of text that are not valid tokens, with their positions.
    """
    tokens: list[Token] = []
    invalid_spans: list[tuple[int, str]] = []
    position = 0
    match = _TOKEN.match
    while position < len(text):
        token = match(text, position)
        if token is None:
            end = _find_invalid_span_end(text, position)
            invalid_spans.append((position, text[position:end]))
            position = end
            continue
        kind = token.lastgroup
        if kind != "space":
            lexeme = token[0]
            tokens.append(Token(lexeme if kind == "sign" or lexeme in _KEYWORDS else str(kind), lexeme, position))
        position = token.end()
    tokens.append(Token("", "<EOF>", len(text)))
    return tokens, invalid_spans


def _find_invalid_span_end(text: str, start: int) -> int:
    """The end of an invalid fragment of text: after the first character that cannot be part of a token."""
    if text[start] in "=&|":
        return start + 2
    end = start + 1
    if text[start] in "'\"":
        while end < len(text) and text[end] not in "\r\n":
            escape = _ESCAPES.match(text, end)
            if text[end] == "\\" and escape is None:
                return end + 2
            end = escape.end() if escape else end + 1
    return end


def parse_literal(token: Token, sign: str = "") -> Any:
    """The value of a literal. Raises ValueError."""
    text = token.text
    if token.kind == "string":
        return _parse_string_literal(text)
    if token.kind == "bytes":
        return _parse_bytes_literal(text[1:])
    if token.kind == "double":
        return float(sign + text)
    number = int(sign + text.rstrip("uU"), 16 if text.startswith("0x") else 10)
    if token.kind == "uint":
        if number >= 2**64:
            raise ValueError("invalid uint literal")
        return Uint(number)
    if not -(2**63) <= number < 2**63:
        raise ValueError("invalid int literal")
    return number


def _strip_quotes(text: str) -> tuple[str, bool]:
    """The text between the quotes, and whether it is raw."""
    raw = text[0] in "rR"
    text = text[raw:]
    quotes = 3 if len(text) >= 6 and text[:3] in ('"""', "'''") else 1
    return text[quotes:-quotes].replace("\r\n", "\n").replace("\r", "\n"), raw


def _parse_string_literal(text: str) -> str:
    inner, raw = _strip_quotes(text)
    if raw or "\\" not in inner:
        return inner
    return _ESCAPES.sub(lambda match: _decode_escape(match[0][1:]), inner)


def _decode_escape(text: str) -> str:
    if text[0] in "xXuU":
        code = int(text[1:], 16)
        if code > 0x10FFFF or 0xD800 <= code <= 0xDFFF:
            raise ValueError("invalid unicode code point")
        return chr(code)
    if text[0].isdigit():
        return chr(int(text, 8))
    return _CONTROLS.get(text, text)


def _parse_bytes_literal(text: str) -> bytes:
    """Parses a bytes literal, in which hexadecimal and octal escapes stand for one byte, not for a character."""
    inner, raw = _strip_quotes(text)
    if raw or "\\" not in inner:
        return inner.encode()
    decoded, position = bytearray(), 0
    for match in _ESCAPES.finditer(inner):
        decoded += inner[position : match.start()].encode()
        escape, position = match[0][1:], match.end()
        if escape[0] in "uU":
            raise ValueError("unable to unescape string")
        decoded += bytes([ord(_decode_escape(escape))]) if escape[0] in "xX0123" else _decode_escape(escape).encode()
    return bytes(decoded + inner[position:].encode())

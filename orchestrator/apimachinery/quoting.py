"""Quotes strings like Go's ``%q`` and Go's JSON encoder, and shortens quotations of a body."""

MAX_QUOTED_BYTES = 30
"""The most bytes of a request body that an error quotes, as upstream. Errors reach logs, and bodies hold secrets."""

_ESCAPES = {
    "\a": "\\a",
    "\b": "\\b",
    "\f": "\\f",
    "\n": "\\n",
    "\r": "\\r",
    "\t": "\\t",
    "\v": "\\v",
    '"': '\\"',
    "\\": "\\\\",
}
GO_ESCAPES = tuple((char.encode(), b"\\u%04x" % ord(char)) for char in "<>&\u2028\u2029")
"""The characters that Go's JSON encoder escapes. They occur only within strings, so a plain replacement is safe."""


def escape_like_go(text: bytes) -> bytes:
    """JSON with the characters escaped that Go's encoder escapes. Clients compare the bytes of ControllerRevisions."""
    for char, escape in GO_ESCAPES:
        if char[0] in text:  # A search for one byte is much faster than a search for several.
            text = text.replace(char, escape)
    return text


def quote(text: str) -> str:
    """Returns ``text`` in double quotes, with non-printable characters escaped."""
    if text.isprintable() and '"' not in text and "\\" not in text:
        return f'"{text}"'
    return f'"{"".join(map(_escape_character, text))}"'


def shorten_quotation(text: str) -> str:
    """The text, or its first ``MAX_QUOTED_BYTES`` and an ellipsis."""
    start = text[: MAX_QUOTED_BYTES + 1].encode(errors="replace")
    return text if len(start) <= MAX_QUOTED_BYTES else f"{start[:MAX_QUOTED_BYTES].decode(errors='ignore')} ..."


def _escape_character(char: str) -> str:
    escape = _ESCAPES.get(char)
    if escape is not None:
        return escape
    if char.isprintable():
        return char
    code = ord(char)
    if code < 0x80:
        return f"\\x{code:02x}"
    return f"\\u{code:04x}" if code < 0x10000 else f"\\U{code:08x}"

"""Finds the URLs in an HTML document. Pure.

The time is proportional to the length, whatever the document contains: a tag, comment or quotation without an end stops
the search. Python's ``html.parser`` needs quadratic time: almost a minute for some documents of 50 KB, which any pod
could serve.
"""

from __future__ import annotations

import re
from collections.abc import Generator, Iterator

URL_ATTRIBUTES = {
    "action": "form",
    "background": "body",
    "cite": "blockquote del ins q",
    "classid": "object",
    "codebase": "applet object",
    "data": "object",
    "formaction": "button input",
    "href": "a area base link",
    "icon": "command",
    "longdesc": "frame iframe img",
    "manifest": "html",
    "poster": "video",
    "profile": "head",
    "src": "audio embed frame iframe img input script source track video",
    "usemap": "img input object",
}
"""The elements in which each attribute is a URL, from the attribute tables of HTML 4 and HTML 5."""
_ELEMENTS = {name: frozenset(elements.split()) for name, elements in URL_ATTRIBUTES.items()}
_TEXT_ENDS = {name: re.compile(f"</{name}", re.IGNORECASE) for name in ("script", "style", "textarea", "title")}
"""The patterns that find the end of each raw text element, whose content is not markup."""

_NAME = re.compile(r"[a-zA-Z][^\s/>]*")
_SPACE = re.compile(r"[\s/]*")
_ATTRIBUTE = re.compile(r"([^\s/>][^\s/>=]*)(?:\s*=\s*)?")
_UNQUOTED = re.compile(r"[^\s>]*")


def urls(text: str) -> Iterator[tuple[int, int]]:
    """The start and end of each URL, without its quotes."""
    at = text.find("<")
    while at >= 0:
        name = _NAME.match(text, at + 1)
        if name is not None:
            at = yield from _tag(text, name.end(), name[0].lower())
            text_end = _TEXT_ENDS.get(name[0].lower())
            if text_end is not None and at >= 0:
                found = text_end.search(text, at)
                at = found.start() if found else -1
        elif text.startswith("<!--", at):
            at = text.find("-->", at + 4)
        elif text.startswith(("<!", "<?", "</"), at):
            at = text.find(">", at)
        else:
            at += 1
        if at >= 0:
            at = text.find("<", at)


def _tag(text: str, at: int, element: str) -> Generator[tuple[int, int], None, int]:
    """Yields the URLs of a start tag, from the end of its name. Returns the end of the tag, -1 if it has none."""
    while True:
        at = _end(_SPACE, text, at)
        attribute = _ATTRIBUTE.match(text, at)
        if attribute is None:
            return at if at < len(text) else -1
        at = attribute.end()
        if "=" not in attribute[0][len(attribute[1]) :]:
            continue
        quotation = text[at : at + 1]
        if quotation in ('"', "'"):
            start, end = at + 1, text.find(quotation, at + 1)
            at = end + 1
        else:
            start, end = at, _end(_UNQUOTED, text, at)
            at = end
        if end < 0 or not quotation:
            return -1
        if element in _ELEMENTS.get(attribute[1].lower(), ()):
            yield start, end


def _end(pattern: re.Pattern[str], text: str, at: int) -> int:
    """The end of a match that may be empty."""
    found = pattern.match(text, at)
    assert found is not None
    return found.end()

"""Finds the URLs in an HTML document. Pure.

The time is proportional to the length, whatever the document contains: a tag, comment or quotation without an end stops
the search. Python's ``html.parser`` needs quadratic time: almost a minute for some documents of 50 KB, which any pod
could serve.
"""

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


def find_url_spans(text: str) -> Iterator[tuple[int, int]]:
    """The start and end of each URL, without its quotes."""
    offset = text.find("<")
    while offset >= 0:
        name = _NAME.match(text, offset + 1)
        if name is not None:
            offset = yield from _scan_tag(text, name.end(), name[0].lower())
            text_end = _TEXT_ENDS.get(name[0].lower())
            if text_end is not None and offset >= 0:
                match = text_end.search(text, offset)
                offset = match.start() if match else -1
        elif text.startswith("<!--", offset):
            offset = text.find("-->", offset + 4)
        elif text.startswith(("<!", "<?", "</"), offset):
            offset = text.find(">", offset)
        else:
            offset += 1
        if offset >= 0:
            offset = text.find("<", offset)


def _scan_tag(text: str, offset: int, element: str) -> Generator[tuple[int, int], None, int]:
    """Yields the URLs of a start tag, from the end of its name. Returns the end of the tag, -1 if it has none."""
    while True:
        offset = _find_match_end(_SPACE, text, offset)
        attribute = _ATTRIBUTE.match(text, offset)
        if attribute is None:
            return offset if offset < len(text) else -1
        offset = attribute.end()
        if "=" not in attribute[0][len(attribute[1]) :]:
            continue
        quotation = text[offset : offset + 1]
        if quotation in ('"', "'"):
            start, end = offset + 1, text.find(quotation, offset + 1)
            offset = end + 1
        else:
            start, end = offset, _find_match_end(_UNQUOTED, text, offset)
            offset = end
        if end < 0 or not quotation:
            return -1
        if element in _ELEMENTS.get(attribute[1].lower(), ()):
            yield start, end


def _find_match_end(pattern: re.Pattern[str], text: str, offset: int) -> int:
    """The end of a match that may be empty."""
    match = pattern.match(text, offset)
    assert match is not None
    return match.end()

"""Decodes a file that a user has written, and describes its syntax errors with line, cause and remedy."""

import codecs
import re
from typing import Any

import yaml

LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
NOT_PRINTABLE = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x84\x86-\x9f\ud800-\udfff\ufffe\uffff]")
"""The characters that YAML allows only as escapes."""
_ENCODINGS_BY_MARK = {
    codecs.BOM_UTF32_LE: "UTF-32",
    codecs.BOM_UTF32_BE: "UTF-32",
    codecs.BOM_UTF16_LE: "UTF-16",
    codecs.BOM_UTF16_BE: "UTF-16",
}
_LINE_BREAK = re.compile("\r\n|[\r\n\x85\u2028\u2029]")
"""The line breaks that the YAML parser counts."""
_EMPTY_LAST_DOCUMENTS = re.compile(r"^---(?!\S)(?:\s|#.*|^(?:---|\.\.\.)(?!\S))*+\Z", re.MULTILINE)
"""Templates often end a file with a document marker."""
_SUSPICIOUS_LINES = {
    r" *(- *)?\t\s*[^\s#]": "is indented with a tab; use spaces",
    r" *[\xa0\u2000-\u200b\u202f\u3000]": "is indented with a non-breaking or wide space; use ordinary spaces",
    r"[^\"'#]*:[\xa0\u2000-\u200b\u202f\u3000]": "has a non-breaking or wide space after the colon; retype it",
    r"(<{7}|={7}|>{7})( |$)": "has the marker of a merge conflict; resolve the conflict",
    r"```": "has a Markdown code fence; delete the line",
    r"\s*\{\{|[^\"'#]*: +\{\{": "has a template expression; render the template first, or put the value in quotes",
    r"\s*(- +)?[\w./-]+:[^\s/:]+\s*$": "has no space after the colon",
}
"""Patterns of lines that cause syntax errors, each with the end of a sentence that begins with "line N"."""
_INDENTATION = "is not indented like the other entries of its block"
_CAUSES_BY_PROBLEM = {
    "mapping values are not allowed": "has an unexpected colon; check the indentation, or put the value in quotes",
    "block sequence entries are not allowed": "has an unexpected '-'; start a list on a new line, or use quotes",
    "found unknown escape": "has an invalid backslash escape; use single quotes or double the backslash",
    "did not find expected hexdecimal": "has an invalid backslash escape; use single quotes or double the backslash",
    "found character that cannot start": "has a value that begins with a reserved character; put it in quotes",
    "did not find expected alphabetic": "has a value that begins with '*' or '&'; put it in quotes",
    "found undefined alias": "refers to an anchor that is not defined; put a value that begins with '*' in quotes",
    "could not determine a constructor": "has an unknown tag; put a value that begins with '!' in quotes",
    "found unhashable key": "has a key that is not text; put a value that begins with '{' in quotes",
    "but found another document": "begins a second document, but the file must have only one",
    "did not find expected node content": "lacks a value; check its commas and brackets",
    "did not find expected key": f"{_INDENTATION}, or has text after a closing quote",
    "did not find expected '-'": _INDENTATION,
    "did not find expected <document start>": _INDENTATION,
}
_UNFINISHED_BY_PROBLEM = {
    "could not find expected ':'": "has no colon and space after its key",
    "found unexpected end of stream": "opens a quote that is never closed",
    "found unexpected document indicator": "opens a quote that is never closed",
    "did not find expected ',' or ']'": "opens a '[' that lacks a comma or its ']'",
    "did not find expected ',' or '}'": "opens a '{' that lacks a comma or its '}'",
}
"""Problems whose cause is on the line where the construct begins, not where the parser gives up."""


class FileSyntaxError(ValueError):
    """A file cannot be parsed. The message is a sentence such as "line 7 is indented with a tab; use spaces"."""


def decode_text(content: bytes | str) -> str:
    """The text of a file in UTF-8, or in the encoding of its byte order mark. Raises ``FileSyntaxError``."""
    if isinstance(content, str):
        return content.removeprefix("\ufeff")
    encoding = next((name for mark, name in _ENCODINGS_BY_MARK.items() if content.startswith(mark)), "UTF-8")
    try:
        return content.decode(encoding).removeprefix("\ufeff")
    except UnicodeDecodeError as error:
        line = count_lines(content[: error.start].decode(encoding, "replace"))
        raise FileSyntaxError(f"line {line} is not encoded in {encoding}; save the file as UTF-8") from None


def load_yaml_document(content: bytes | str) -> Any:
    """The value of a settings file, with PyYAML's types. Raises ``FileSyntaxError``."""
    text = decode_text(content)
    try:
        return yaml.load(_EMPTY_LAST_DOCUMENTS.sub("", text), Loader=LOADER)
    except yaml.YAMLError as error:
        raise FileSyntaxError(describe_yaml_error(text, error)) from None
    except ValueError as error:
        raise FileSyntaxError(f"a date or number is invalid ({error}); put it in quotes") from None


def describe_yaml_error(text: str, error: Exception) -> str:
    """A sentence with the line and the cause of an error that PyYAML has raised for ``text``."""
    if not isinstance(error, yaml.MarkedYAMLError) or error.problem_mark is None:
        return _describe_control_character(text) or " ".join(str(error).split())
    lines = _LINE_BREAK.split(text)
    problem, problem_line = error.problem or "", min(error.problem_mark.line, len(lines) - 1)
    context_line = problem_line if error.context_mark is None else min(error.context_mark.line, problem_line)
    unfinished = _find_cause(_UNFINISHED_BY_PROBLEM, problem)
    for index in [context_line] if unfinished else [problem_line, max(problem_line - 1, 0)]:
        for pattern, cause in _SUSPICIOUS_LINES.items():
            if re.match(pattern, lines[index]):
                return f"line {index + 1} {cause}"
    if unfinished:
        return f"line {context_line + 1} {unfinished}"
    return f"line {problem_line + 1} {_find_cause(_CAUSES_BY_PROBLEM, problem) or f'is malformed: {problem}'}"


def describe_value(value: Any) -> str:
    """A value in the words of YAML instead of Python: "a list", "nothing", "the number 5"."""
    if value is None:
        return "nothing"
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, int | float):
        return f"the number {value}"
    if isinstance(value, dict | list):
        return "a mapping" if isinstance(value, dict) else "a list"
    return f"the text {str(value)[:40]!r}"


def describe_document(document: Any) -> str:
    """Like ``describe_value``, but text is not quoted: a file that was passed by mistake may hold a credential."""
    return "plain text" if isinstance(document, str) else describe_value(document)


def count_lines(text: str) -> int:
    """The number of the line on which ``text`` ends."""
    return len(_LINE_BREAK.findall(text)) + 1


def _find_cause(causes: dict[str, str], problem: str) -> str:
    return next((cause for prefix, cause in causes.items() if problem.startswith(prefix)), "")


def _describe_control_character(text: str) -> str:
    match = NOT_PRINTABLE.search(text)
    if match is None:
        return ""
    code = ord(match[0])
    remedy = f'delete it, or write "\\u{code:04x}" in double quotes' if code else "save the file as UTF-8"
    return f"line {count_lines(text[: match.start()])} has the control character U+{code:04X}; {remedy}"

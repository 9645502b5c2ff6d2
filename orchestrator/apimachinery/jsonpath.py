"""kubectl's JSONPath templates: ``{range .items[*]}{.metadata.name}{"\\n"}{end}``.

A template is text with expressions in braces. Supported: fields, ``[0]``, ``[-1]``, ``[1:3]``, ``[*]``, ``['a','b']``,
``..name`` and filters such as ``[?(@.type=="Ready")]``. A missing field yields no value. Source: the Kubernetes page
"JSONPath Support".
"""

import json
import re
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from orchestrator.apimachinery.limits import measure_document
from orchestrator.apimachinery.work_budget import charge_work

Step = Callable[[Any, "_Visits"], Iterator[Any]]
Node = tuple[str, Any]
"""A part of a template: ("text", str), ("path", steps) or ("range", (steps, nodes))."""

MAX_NESTING = 50
"""The maximum depth of ranges, and of the brackets in a filter."""
BASE_VISITS = 20_000
VISITS_PER_VALUE = 20
"""An evaluation may visit ``BASE_VISITS`` values, and this many more for each value of the object."""

_NAME = re.compile(r"(?:\\.|[^\\.\[\]{}()\s'\",=!<>&|])+")
_SLICE = re.compile(r"(-?\d{1,18})?:(-?\d{1,18})?(?::(?!0+$)(\d{1,18}))?")
_FILTER = re.compile(r"(.+?)(?:(==|!=|<=|>=|<|>)(.+))?", re.DOTALL)
_COMPARE: dict[str, Callable[[Any, Any], bool]] = {
    "==": lambda a, b: bool(a == b),
    "!=": lambda a, b: bool(a != b),
    "<": lambda a, b: bool(a < b),
    "<=": lambda a, b: bool(a <= b),
    ">": lambda a, b: bool(a > b),
    ">=": lambda a, b: bool(a >= b),
}


def render(template: str, obj: Any, *, strict_indexes: bool = False) -> str:
    """Render the template for ``obj``. Raises ``PathError`` for an invalid template.

    With ``strict_indexes``, an index beyond the end of a list raises ``MissingIndex``, as it fails in kubectl.
    """
    nodes, _ = _parse_nodes(_split_template(template), 0, depth=0)
    return "".join(_render_nodes(nodes, obj, _Visits(obj, strict_indexes)))


def find(path: str, obj: Any) -> list[Any]:
    """All values at a path, which may omit the braces and the first dot. Raises ``PathError``."""
    text = path.strip()
    if text.startswith("{") and text.endswith("}"):
        text = text[1:-1].strip()
    steps = _parse_steps(text if text.startswith((".", "[", "$", "@")) else f".{text}")
    return _evaluate_steps(steps, obj, _Visits(obj))


def format_value(value: Any) -> str:
    if isinstance(value, str):
        return value
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False) if value is not None else ""


class PathError(ValueError):
    """An invalid template or path; the message is one line."""


class MissingIndex(PathError):
    """A list is shorter than the template expects."""


def _build_path_error(message: str) -> PathError:
    return PathError(f"jsonpath: {message}")


class _Visits:
    """Limits the values that an evaluation visits, because each ``..``, union and range multiplies their number."""

    def __init__(self, obj: Any, strict_indexes: bool = False) -> None:
        self.strict_indexes = strict_indexes
        self._obj = obj
        self._count = 0
        self._limit = BASE_VISITS

    def add(self, count: int) -> None:
        self._count += count
        charge_work(count)
        if self._count > self._limit:
            self._limit = BASE_VISITS + VISITS_PER_VALUE * measure_document(self._obj).values
            if self._count > self._limit:
                raise _build_path_error(f"the expression visits more than {self._limit} values")


def _split_template(template: str) -> list[tuple[bool, str]]:
    """Split a template into (is it an expression, text). Braces inside quotes do not end an expression."""
    segments: list[tuple[bool, str]] = []
    rest = template
    while rest:
        start = rest.find("{")
        if start < 0:
            segments.append((False, rest))
            break
        if start:
            segments.append((False, rest[:start]))
        end = _find_closing_brace(rest, start)
        segments.append((True, rest[start + 1 : end].strip()))
        rest = rest[end + 1 :]
    return segments


def _find_closing_brace(text: str, start: int) -> int:
    quote = ""
    index = start + 1
    while index < len(text):
        character = text[index]
        if quote and character == "\\":
            index += 1
        elif quote:
            quote = "" if character == quote else quote
        elif character in "'\"":
            quote = character
        elif character == "}":
            return index
        index += 1
    raise _build_path_error(f"expected }} after {text[start:]!r}")


def _parse_nodes(segments: Sequence[tuple[bool, str]], position: int, *, depth: int) -> tuple[list[Node], int]:
    if depth > MAX_NESTING:
        raise _build_path_error(f"more than {MAX_NESTING} nested ranges")
    nodes: list[Node] = []
    while position < len(segments):
        expression, body = segments[position]
        position += 1
        if not expression:
            nodes.append(("text", body))
        elif body == "end":
            if not depth:
                raise _build_path_error("{end} without {range}")
            return nodes, position
        elif body.startswith("range"):
            children, position = _parse_nodes(segments, position, depth=depth + 1)
            nodes.append(("range", (_parse_steps(body[5:].strip()), children)))
        elif body[:1] in ("'", '"'):
            nodes.append(("text", _unquote_string(body)))
        else:
            nodes.append(("path", _parse_steps(body)))
    if depth:
        raise _build_path_error("{range} without {end}")
    return nodes, position


def _unquote_string(body: str) -> str:
    if len(body) < 2 or body[-1] != body[0]:
        raise _build_path_error(f"expected a quoted text, found {body!r}")
    return re.sub(r"\\(.)", lambda match: {"n": "\n", "t": "\t", "r": "\r"}.get(match[1], match[1]), body[1:-1])


def _render_nodes(nodes: Sequence[Node], obj: Any, visits: _Visits) -> Iterator[str]:
    for kind, value in nodes:
        if kind == "text":
            yield value
        elif kind == "path":
            yield " ".join(format_value(match) for match in _evaluate_steps(value, obj, visits))
        else:
            steps, children = value
            for item in _evaluate_steps(steps, obj, visits):
                yield from _render_nodes(children, item, visits)


def _evaluate_steps(steps: Sequence[Step], obj: Any, visits: _Visits) -> list[Any]:
    values = [obj]
    for step in steps:
        matches: list[Any] = []
        for value in values:
            for match in step(value, visits):
                visits.add(1)
                matches.append(match)
        values = matches
    return values


def _parse_steps(body: str) -> list[Step]:
    rest = body
    steps: list[Step] = []
    if rest[:1] in ("$", "@"):
        rest = rest[1:]
    while rest:
        step, rest = _parse_step(rest, first=not steps)
        if step is not None:
            steps.append(step)
    return steps


def _parse_step(rest: str, *, first: bool) -> tuple[Step | None, str]:
    if rest.startswith(".."):
        return _iter_descendants, rest[1:] if _NAME.match(rest, 2) else rest[2:]
    if rest == "." and first:
        return None, ""
    if rest.startswith(".["):
        return None, rest[1:]
    if rest.startswith("["):
        end = _find_closing_bracket(rest)
        return _parse_subscript(rest[1:end].strip()), rest[end + 1 :]
    name = _NAME.match(rest, 1 if rest.startswith(".") else 0)
    if name is None or not (rest.startswith(".") or first):
        raise _build_path_error(f"expected .field or [index], found {rest!r}")
    return (_iter_children if name[0] == "*" else _make_field_step(_unescape_name(name[0]))), rest[name.end() :]


def _unescape_name(name: str) -> str:
    return re.sub(r"\\(.)", r"\1", name)


def _find_closing_bracket(rest: str) -> int:
    """The index of the bracket that closes the first one in ``rest``."""
    depth, quote = 0, ""
    for index, character in enumerate(rest):
        if quote:
            quote = "" if character == quote else quote
        elif character in "'\"":
            quote = character
        elif character == "[":
            depth += 1
            if depth > MAX_NESTING:
                raise _build_path_error(f"more than {MAX_NESTING} nested brackets")
        elif character == "]":
            depth -= 1
            if depth == 0:
                return index
    raise _build_path_error(f"expected ] after {rest!r}")


def _parse_subscript(inner: str) -> Step:
    if inner == "*":
        return _iter_children
    if inner.startswith("?(") and inner.endswith(")"):
        return _make_filter_step(inner[2:-1])
    if inner[:1] in ("'", '"'):
        names = [_unescape_name(part[1:-1]) for part in re.findall(r"'(?:[^'\\]|\\.)*'|\"(?:[^\"\\]|\\.)*\"", inner)]
        return _make_union_step([_make_field_step(name) for name in names])
    steps = []
    for part in inner.split(","):
        part = part.strip()
        sliced = _SLICE.fullmatch(part)
        if sliced is not None:
            steps.append(_make_slice_step(*(int(bound) if bound else None for bound in sliced.groups())))
        elif re.fullmatch(r"-?\d{1,18}", part):
            steps.append(_make_index_step(int(part)))
        else:
            raise _build_path_error(f"expected an index, found {part!r}")
    return _make_union_step(steps)


def _make_field_step(name: str) -> Step:
    def step(value: Any, visits: _Visits) -> Iterator[Any]:
        if isinstance(value, dict) and name in value:
            yield value[name]

    return step


def _iter_children(value: Any, visits: _Visits) -> Iterator[Any]:
    if isinstance(value, dict):
        yield from value.values()
    elif isinstance(value, list):
        yield from value


def _make_index_step(number: int) -> Step:
    def step(value: Any, visits: _Visits) -> Iterator[Any]:
        if isinstance(value, list) and -len(value) <= number < len(value):
            yield value[number]
        elif isinstance(value, list) and visits.strict_indexes:
            raise MissingIndex(f"jsonpath: array index out of bounds: index {number}, length {len(value)}")

    return step


def _make_slice_step(start: int | None, stop: int | None, stride: int | None) -> Step:
    def step(value: Any, visits: _Visits) -> Iterator[Any]:
        if isinstance(value, list):
            yield from value[start:stop:stride]

    return step


def _make_union_step(steps: Sequence[Step]) -> Step:
    def step(value: Any, visits: _Visits) -> Iterator[Any]:
        for branch in steps:
            yield from branch(value, visits)

    return step


def _iter_descendants(value: Any, visits: _Visits) -> Iterator[Any]:
    yield value
    for child in _iter_children(value, visits):
        yield from _iter_descendants(child, visits)


def _make_filter_step(condition: str) -> Step:
    parsed = _FILTER.fullmatch(condition.strip())
    if parsed is None or not parsed[1]:
        raise _build_path_error(f"expected a condition, found {condition!r}")
    left, operator, right = parsed.groups()

    def step(value: Any, visits: _Visits) -> Iterator[Any]:
        for item in value if isinstance(value, list) else ():
            visits.add(1 + len(condition) // 10)
            if _matches_filter(left, operator, right, item, visits):
                yield item

    return step


def _matches_filter(left: str, operator: str | None, right: str | None, item: Any, visits: _Visits) -> bool:
    left_values = _evaluate_operand(left.strip(), item, visits)
    if operator is None or right is None:
        return bool(left_values)
    right_values = _evaluate_operand(right.strip(), item, visits)
    if not left_values or not right_values:
        return False
    try:
        return _COMPARE[operator](left_values[0], right_values[0])
    except TypeError:
        return False


def _evaluate_operand(operand: str, item: Any, visits: _Visits) -> list[Any]:
    if operand.startswith("@"):
        try:
            return _evaluate_steps(_parse_steps(operand), item, visits)
        except MissingIndex:
            return []  # The item does not pass the filter.
    if operand[:1] in ("'", '"'):
        return [_unquote_string(operand)]
    try:
        return [json.loads(operand)]
    except (ValueError, RecursionError) as error:
        raise _build_path_error(f"expected @.field, a number or a quoted text, found {operand!r}") from error

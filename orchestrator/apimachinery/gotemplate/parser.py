"""Compiles a template's text to a Python function, by recursive descent."""

from __future__ import annotations

import ast
import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

from orchestrator.apimachinery.gotemplate.errors import TemplateError
from orchestrator.apimachinery.gotemplate.functions import Functions
from orchestrator.apimachinery.gotemplate.tokens import Piece, Token, pieces
from orchestrator.apimachinery.gotemplate.values import field as entry
from orchestrator.apimachinery.gotemplate.values import text, truth

MAX_DEPTH = 100
"""Maximum depth of template calls, and of nested blocks and parentheses."""


class Scope:
    """A template scope: the value of ``.``, the variables and the output. It also sees outer scopes' variables."""

    __slots__ = ("depth", "dot", "out", "outer", "variables")

    def __init__(self, dot: Any, out: list[str], outer: Scope | None = None, depth: int = 0) -> None:
        self.dot = dot
        self.out = out
        self.outer = outer
        self.depth = depth
        self.variables: dict[str, Any] = {}

    def inner(self, dot: Any) -> Scope:
        return Scope(dot, self.out, self, self.depth)

    def owner(self, name: str) -> Scope:
        scope: Scope | None = self
        while scope is not None:
            if name in scope.variables:
                return scope
            scope = scope.outer
        raise TemplateError(f"undefined variable {name}")


Value = Callable[[Scope], Any]
Run = Callable[[Scope], None]


class Break(Exception):
    """Ends the innermost range."""


class Continue(Exception):
    """Goes on with the next element of the innermost range."""


@dataclass(slots=True)
class Action:
    """The tokens of one ``{{ ... }}`` action, which the parser consumes in order."""

    tokens: tuple[Token, ...]
    at: int = 0

    def peek(self) -> Token | None:
        return self.tokens[self.at] if self.at < len(self.tokens) else None

    def take(self) -> Token:
        found = self.peek()
        if found is None:
            raise TemplateError(f"unexpected end of {self}")
        self.at += 1
        return found

    def takes(self, *texts: str) -> bool:
        """Consume the next tokens if they equal ``texts``. Returns whether they did."""
        coming = self.tokens[self.at : self.at + len(texts)]
        if [token.text for token in coming if token.kind in ("mark", "word")] != list(texts):
            return False
        self.at += len(texts)
        return True

    def __str__(self) -> str:
        words = "".join(("" if token.joined else " ") + token.text for token in self.tokens)
        return f"{{{{{words} }}}}"


@dataclass(slots=True)
class Parser:
    """Parses one text, and collects the named templates that it defines in ``templates``."""

    source: Iterator[Piece]
    functions: Functions
    templates: dict[str, Run] = field(default_factory=dict)
    depth: int = 0

    def block(self, ends: tuple[str, ...]) -> tuple[Run, Action]:
        """Parses up to an action named in ``ends`` ("": the end of the text). Returns the block and that action."""
        self.depth += 1
        if self.depth > MAX_DEPTH:
            raise TemplateError(f"more than {MAX_DEPTH} nested blocks")
        parts: list[Run] = []
        for piece in self.source:
            if piece.tokens is None:
                if piece.text:
                    parts.append(_writes(piece.text))
                continue
            action = Action(piece.tokens)
            first = action.peek()
            if first is not None and first.kind == "word" and first.text in ends:
                action.take()
                self.depth -= 1
                return _all(parts), action
            parts.append(self.action(action))
        if "" not in ends:
            raise TemplateError("unexpected end of the template: an {{ end }} is missing")
        return _all(parts), Action(())

    def action(self, action: Action) -> Run:
        first = action.peek()
        keyword = first.text if first is not None and first.kind == "word" else ""
        match keyword:
            case "if" | "with":
                action.take()
                return self.condition(action, keyword)
            case "range":
                action.take()
                return self.loop(action)
            case "break" | "continue":
                return _leaves(Break if keyword == "break" else Continue)
            case "define" | "block":
                return self.definition(action)
            case "template":
                action.take()
                return self.call(self.name(action), self.rest(action) if action.peek() else lambda scope: None)
            case "end" | "else":
                raise TemplateError(f"unexpected {action}")
        variable = self.declared(action)
        value = self.rest(action)
        if variable:
            return variable(value)
        return lambda scope: scope.out.append(text(value(scope)))

    # Actions

    def condition(self, action: Action, keyword: str) -> Run:
        """Parses an ``if`` or ``with`` block. ``with`` also sets the dot to the tested value."""
        variable = self.declared(action)
        value = self.rest(action)
        then, end = self.block(("else", "end"))
        otherwise = self.otherwise(end)

        def run(scope: Scope) -> None:
            inner = scope.inner(scope.dot)
            found = value(inner)
            if variable:
                variable(lambda _: found)(inner)
            if truth(found):
                inner.dot = found if keyword == "with" else scope.dot
                then(inner)
            else:
                otherwise(inner)

        return run

    def otherwise(self, end: Action) -> Run:
        """Parses the ``else``, ``else if`` or ``else with`` branch. After ``end`` the branch is empty."""
        if end.tokens[0].text == "end":
            return _all([])
        follows = end.peek()
        if follows is not None:
            end.take()
            return self.condition(end, follows.text)
        return self.block(("end",))[0]

    def loop(self, action: Action) -> Run:
        names = self.loop_variables(action)
        value = self.rest(action)
        body, end = self.block(("else", "end"))
        otherwise = self.otherwise(end)

        def run(scope: Scope) -> None:
            found = _items(value(scope))
            for key, item in found:
                inner = scope.inner(item)
                inner.variables = dict(zip(names, (key, item) if len(names) == 2 else (item,), strict=False))
                try:
                    body(inner)
                except Continue:
                    continue
                except Break:
                    break
            if not found:
                otherwise(scope.inner(scope.dot))

        return run

    def loop_variables(self, action: Action) -> list[str]:
        """Parses the variables of a range: ``$value :=`` or ``$key, $value :=``."""
        names: list[str] = []
        begin = action.at
        while (found := action.peek()) is not None and found.kind == "variable":
            names.append(action.take().text)
            if action.takes(":="):
                return names
            if not action.takes(","):
                break
        action.at = begin
        return []

    def definition(self, action: Action) -> Run:
        keyword, name = action.take().text, self.name(action)
        value = self.rest(action) if keyword == "block" else None
        self.templates[name] = self.block(("end",))[0]
        return self.call(name, value) if value else _all([])

    def call(self, name: str, value: Value) -> Run:
        def run(scope: Scope) -> None:
            if name not in self.templates:
                raise TemplateError(f"template {name!r} not defined")
            if scope.depth > MAX_DEPTH:
                raise TemplateError(f"more than {MAX_DEPTH} nested templates")
            dot = value(scope)
            inner = Scope(dot, scope.out, None, scope.depth + 1)
            inner.variables["$"] = dot
            self.templates[name](inner)

        return run

    def name(self, action: Action) -> str:
        found = action.take()
        if found.kind != "string":
            raise TemplateError(f"expected a name in quotes in {action}")
        return _string(found.text)

    def declared(self, action: Action) -> Callable[[Value], Run] | None:
        """Parses ``$name :=`` or ``$name =`` at the start of an action."""
        first = action.peek()
        if first is None or first.kind != "variable":
            return None
        name, begin = first.text, action.at
        action.take()
        if action.takes(":="):
            return lambda value: lambda scope: scope.variables.__setitem__(name, value(scope))
        if action.takes("="):
            return lambda value: lambda scope: scope.owner(name).variables.__setitem__(name, value(scope))
        action.at = begin
        return None

    # Pipelines

    def rest(self, action: Action) -> Value:
        """Parses the pipeline up to the end of the action."""
        found = self.pipeline(action)
        if action.peek() is not None:
            raise TemplateError(f"unexpected {action.take().text!r} in {action}")
        return found

    def pipeline(self, action: Action) -> Value:
        found = self.command(action, None)
        while action.takes("|"):
            found = self.command(action, found)
        return found

    def command(self, action: Action, last: Value | None) -> Value:
        """Parses an operand or a function call. ``last``, the value piped in, becomes the call's last argument."""
        first = action.peek()
        if first is None or first.kind != "word" or first.text in CONSTANTS:
            value = self.operand(action)
            follows = action.peek()
            if last is not None or (follows is not None and follows.text not in ("|", ")")):
                raise TemplateError(f"can't give an argument to a value in {action}")
            return value
        name = action.take().text
        arguments = []
        while (found := action.peek()) is not None and found.text not in ("|", ")"):
            arguments.append(self.operand(action))
        return self.function(name, [*arguments, last] if last else arguments)

    def function(self, name: str, arguments: list[Value]) -> Value:
        if name in ("and", "or"):
            return _first(arguments, wanted=name == "or")
        function = self.functions.get(name)
        if function is None:
            raise TemplateError(f"function {name!r} not defined")

        def call(scope: Scope) -> Any:
            values = [argument(scope) for argument in arguments]
            try:
                return function(*values)
            except (TypeError, AttributeError, LookupError, ValueError) as error:
                raise TemplateError(f"error calling {name}: {error}") from error

        return call

    def operand(self, action: Action) -> Value:
        token = action.take()
        if token.text == "(" and token.kind == "mark":
            self.depth += 1
            if self.depth > MAX_DEPTH:
                raise TemplateError(f"more than {MAX_DEPTH} nested parentheses")
            found = self.pipeline(action)
            self.depth -= 1
            if not action.takes(")"):
                raise TemplateError(f"unclosed parenthesis in {action}")
        else:
            found = self.simple(token, action)
        while (coming := action.peek()) is not None and coming.kind == "field" and coming.joined:
            found = _entry(found, action.take().text[1:])
        return found

    def simple(self, token: Token, action: Action) -> Value:
        match token.kind:
            case "string":
                return _constant(_string(token.text))
            case "char":
                return _constant(ord(ast.literal_eval(token.text)))
            case "number":
                return _constant(_number(token.text))
            case "variable":
                name = token.text
                return lambda scope: scope.owner(name).variables[name]
            case "field":
                return _entry(lambda scope: scope.dot, token.text[1:])
            case "mark" if token.text == ".":
                return lambda scope: scope.dot
            case "word" if token.text in CONSTANTS:
                return _constant(CONSTANTS[token.text])
            case "word":
                return self.function(token.text, [])
        raise TemplateError(f"unexpected {token.text!r} in {action}")


CONSTANTS = {"true": True, "false": False, "nil": None}


def parse(source: str, functions: Functions) -> Run:
    """Raises ``TemplateError``."""
    return Parser(pieces(source), functions).block(("",))[0]


def _all(parts: list[Run]) -> Run:
    def run(scope: Scope) -> None:
        for part in parts:
            part(scope)

    return run


def _writes(words: str) -> Run:
    return lambda scope: scope.out.append(words)


def _leaves(how: type[Exception]) -> Run:
    def run(scope: Scope) -> None:
        raise how

    return run


def _constant(value: Any) -> Value:
    return lambda scope: value


def _entry(of: Value, name: str) -> Value:
    return lambda scope: entry(of(scope), name)


def _first(arguments: list[Value], *, wanted: bool) -> Value:
    """Implements ``or`` (the first true argument) and ``and`` (the first false one). Both fall back to the last
    argument."""

    def run(scope: Scope) -> Any:
        found = None
        for argument in arguments:
            found = argument(scope)
            if truth(found) is wanted:
                break
        return found

    return run


def _items(value: Any) -> list[tuple[Any, Any]]:
    match value:
        case None:
            return []
        case dict():
            return [(key, value[key]) for key in sorted(value)]
        case list() | tuple():
            return list(enumerate(value))
        case int() if not isinstance(value, bool):
            return [(number, number) for number in range(value)]
    raise TemplateError(f"range can't iterate over {text(value)}")


def _string(quoted: str) -> str:
    if quoted[0] == "`":
        return quoted[1:-1]
    try:
        found: str = json.loads(quoted)
    except ValueError:  # Go has more escapes than JSON
        found = ast.literal_eval(quoted)
    return found


def _number(word: str) -> int | float:
    try:
        return int(word, 0)
    except ValueError:
        return float(word)

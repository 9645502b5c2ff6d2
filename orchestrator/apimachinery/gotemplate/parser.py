"""Compiles a template's text to a Python function, by recursive descent."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

from orchestrator.apimachinery.gotemplate.budget import StepBudget, check_length
from orchestrator.apimachinery.gotemplate.errors import TemplateError
from orchestrator.apimachinery.gotemplate.functions import Functions
from orchestrator.apimachinery.gotemplate.tokens import (
    Segment,
    Token,
    parse_character,
    parse_number,
    parse_string,
    split_segments,
)
from orchestrator.apimachinery.gotemplate.values import format_value, is_truthy
from orchestrator.apimachinery.gotemplate.values import get_field as entry

MAX_DEPTH = 100
"""Maximum depth of template calls, and of nested blocks and parentheses."""


class Scope:
    """A template scope: the value of ``.``, the variables and the output. It also sees outer scopes' variables."""

    __slots__ = ("budget", "depth", "dot", "out", "outer", "variables")

    def __init__(
        self, dot: Any, out: list[str], budget: StepBudget, outer: Scope | None = None, depth: int = 0
    ) -> None:
        self.dot = dot
        self.out = out
        self.budget = budget
        self.outer = outer
        self.depth = depth
        self.variables: dict[str, Any] = {}

    def create_child(self, dot: Any) -> Scope:
        return Scope(dot, self.out, self.budget, self, self.depth)

    def write(self, text: str) -> None:
        self.budget.count_value(text)
        self.out.append(text)

    def find_defining_scope(self, name: str) -> Scope:
        scope: Scope | None = self
        while scope is not None:
            if name in scope.variables:
                return scope
            scope = scope.outer
        raise TemplateError(f"undefined variable {name}")


Evaluator = Callable[[Scope], Any]
Renderer = Callable[[Scope], None]


class Break(Exception):
    """Ends the innermost range."""


class Continue(Exception):
    """Goes on with the next element of the innermost range."""


@dataclass(slots=True)
class ActionTokens:
    """The tokens of one ``{{ ... }}`` action, which the parser consumes in order."""

    tokens: tuple[Token, ...]
    position: int = 0

    def peek(self) -> Token | None:
        return self.tokens[self.position] if self.position < len(self.tokens) else None

    def take(self) -> Token:
        token = self.peek()
        if token is None:
            raise TemplateError(f"unexpected end of {self}")
        self.position += 1
        return token

    def take_if(self, *texts: str) -> bool:
        """Consume the next tokens if they equal ``texts``. Returns whether they did."""
        coming = self.tokens[self.position : self.position + len(texts)]
        if [token.text for token in coming if token.kind in ("mark", "word")] != list(texts):
            return False
        self.position += len(texts)
        return True

    def __str__(self) -> str:
        source = "".join(("" if token.joined else " ") + token.text for token in self.tokens)
        return f"{{{{{source} }}}}"


@dataclass(slots=True)
class TemplateParser:
    """Parses one text, and collects the named templates that it defines in ``templates``."""

    source: Iterator[Segment]
    functions: Functions
    templates: dict[str, Renderer] = field(default_factory=dict)
    depth: int = 0

    def parse_block(self, ends: tuple[str, ...]) -> tuple[Renderer, ActionTokens]:
        """Parses up to an action named in ``ends`` ("": the end of the text). Returns the block and that action."""
        self.depth += 1
        if self.depth > MAX_DEPTH:
            raise TemplateError(f"more than {MAX_DEPTH} nested blocks")
        parts: list[Renderer] = []
        for segment in self.source:
            if segment.tokens is None:
                if segment.text:
                    parts.append(_compile_literal_text(segment.text))
                continue
            action = ActionTokens(segment.tokens)
            first = action.peek()
            if first is not None and first.kind == "word" and first.text in ends:
                action.take()
                self.depth -= 1
                return _compile_sequence(parts), action
            parts.append(self.parse_action(action))
        if "" not in ends:
            raise TemplateError("unexpected end of the template: an {{ end }} is missing")
        return _compile_sequence(parts), ActionTokens(())

    def parse_action(self, action: ActionTokens) -> Renderer:
        first = action.peek()
        keyword = first.text if first is not None and first.kind == "word" else ""
        match keyword:
            case "if" | "with":
                action.take()
                return self.parse_conditional(action, keyword)
            case "range":
                action.take()
                return self.parse_range(action)
            case "break" | "continue":
                return _compile_loop_exit(Break if keyword == "break" else Continue)
            case "define" | "block":
                return self.parse_definition(action)
            case "template":
                action.take()
                return self.compile_template_call(
                    self.parse_template_name(action),
                    self.parse_final_pipeline(action) if action.peek() else lambda scope: None,
                )
            case "end" | "else":
                raise TemplateError(f"unexpected {action}")
        variable = self.parse_assignment(action)
        value = self.parse_final_pipeline(action)
        if variable:
            return variable(value)
        return lambda scope: scope.write(format_value(value(scope)))

    # Actions

    def parse_conditional(self, action: ActionTokens, keyword: str) -> Renderer:
        """Parses an ``if`` or ``with`` block. ``with`` also sets the dot to the tested value."""
        variable = self.parse_assignment(action)
        value = self.parse_final_pipeline(action)
        then, end = self.parse_block(("else", "end"))
        otherwise = self.parse_else_branch(end)

        def run(scope: Scope) -> None:
            inner = scope.create_child(scope.dot)
            tested_value = value(inner)
            if variable:
                variable(lambda _: tested_value)(inner)
            if is_truthy(tested_value):
                inner.dot = tested_value if keyword == "with" else scope.dot
                then(inner)
            else:
                otherwise(inner)

        return run

    def parse_else_branch(self, end: ActionTokens) -> Renderer:
        """Parses the ``else``, ``else if`` or ``else with`` branch. After ``end`` the branch is empty."""
        if end.tokens[0].text == "end":
            return _compile_sequence([])
        follows = end.peek()
        if follows is not None:
            end.take()
            return self.parse_conditional(end, follows.text)
        return self.parse_block(("end",))[0]

    def parse_range(self, action: ActionTokens) -> Renderer:
        names = self.parse_range_variables(action)
        value = self.parse_final_pipeline(action)
        body, end = self.parse_block(("else", "end"))
        otherwise = self.parse_else_branch(end)

        def run(scope: Scope) -> None:
            entries = _list_range_entries(value(scope))
            scope.budget.count_steps(len(entries))
            for key, item in entries:
                inner = scope.create_child(item)
                inner.variables = dict(zip(names, (key, item) if len(names) == 2 else (item,), strict=False))
                try:
                    body(inner)
                except Continue:
                    continue
                except Break:
                    break
            if not entries:
                otherwise(scope.create_child(scope.dot))

        return run

    def parse_range_variables(self, action: ActionTokens) -> list[str]:
        """Parses the variables of a range: ``$value :=`` or ``$key, $value :=``."""
        names: list[str] = []
        begin = action.position
        while (token := action.peek()) is not None and token.kind == "variable":
            names.append(action.take().text)
            if action.take_if(":="):
                return names
            if not action.take_if(","):
                break
        action.position = begin
        return []

    def parse_definition(self, action: ActionTokens) -> Renderer:
        keyword, name = action.take().text, self.parse_template_name(action)
        value = self.parse_final_pipeline(action) if keyword == "block" else None
        self.templates[name] = self.parse_block(("end",))[0]
        return self.compile_template_call(name, value) if value else _compile_sequence([])

    def compile_template_call(self, name: str, value: Evaluator) -> Renderer:
        def run(scope: Scope) -> None:
            if name not in self.templates:
                raise TemplateError(f"template {name!r} not defined")
            if scope.depth > MAX_DEPTH:
                raise TemplateError(f"more than {MAX_DEPTH} nested templates")
            dot = value(scope)
            inner = Scope(dot, scope.out, scope.budget, None, scope.depth + 1)
            inner.variables["$"] = dot
            self.templates[name](inner)

        return run

    def parse_template_name(self, action: ActionTokens) -> str:
        token = action.take()
        if token.kind != "string":
            raise TemplateError(f"expected a name in quotes in {action}")
        return parse_string(token.text)

    def parse_assignment(self, action: ActionTokens) -> Callable[[Evaluator], Renderer] | None:
        """Parses ``$name :=`` or ``$name =`` at the start of an action."""
        first = action.peek()
        if first is None or first.kind != "variable":
            return None
        name, begin = first.text, action.position
        action.take()
        if action.take_if(":="):
            return lambda value: lambda scope: scope.variables.__setitem__(name, value(scope))
        if action.take_if("="):
            return lambda value: lambda scope: scope.find_defining_scope(name).variables.__setitem__(name, value(scope))
        action.position = begin
        return None

    # Pipelines

    def parse_final_pipeline(self, action: ActionTokens) -> Evaluator:
        """Parses the pipeline up to the end of the action."""
        pipeline = self.parse_pipeline(action)
        if action.peek() is not None:
            raise TemplateError(f"unexpected {action.take().text!r} in {action}")
        return pipeline

    def parse_pipeline(self, action: ActionTokens) -> Evaluator:
        evaluator = self.parse_command(action, None)
        while action.take_if("|"):
            evaluator = self.parse_command(action, evaluator)
        return evaluator

    def parse_command(self, action: ActionTokens, last: Evaluator | None) -> Evaluator:
        """Parses an operand or a function call. ``last``, the value piped in, becomes the call's last argument."""
        first = action.peek()
        has_field = any(token.kind == "field" and token.joined for token in action.tokens[action.position + 1 :][:1])
        if first is None or first.kind != "word" or first.text in CONSTANTS or has_field:
            value = self.parse_operand(action)
            follows = action.peek()
            if last is not None or (follows is not None and follows.text not in ("|", ")")):
                raise TemplateError(f"can't give an argument to a value in {action}")
            return value
        name = action.take().text
        arguments = []
        while (token := action.peek()) is not None and token.text not in ("|", ")"):
            arguments.append(self.parse_operand(action))
        return self.compile_function_call(name, [*arguments, last] if last else arguments)

    def compile_function_call(self, name: str, arguments: list[Evaluator]) -> Evaluator:
        if name in ("and", "or"):
            return _compile_short_circuit(arguments, stop_on=name == "or")
        function = self.functions.get(name)
        if function is None:
            raise TemplateError(f"function {name!r} not defined")

        def call(scope: Scope) -> Any:
            values = [argument(scope) for argument in arguments]
            try:
                result = function(*values)
            except (TypeError, AttributeError, LookupError, ValueError, OverflowError) as error:
                raise TemplateError(f"error calling {name}: {error}") from error
            scope.budget.count_steps(len(values))
            scope.budget.count_value(result)
            return result

        return call

    def parse_operand(self, action: ActionTokens) -> Evaluator:
        token = action.take()
        if token.text == "(" and token.kind == "mark":
            self.depth += 1
            if self.depth > MAX_DEPTH:
                raise TemplateError(f"more than {MAX_DEPTH} nested parentheses")
            evaluator = self.parse_pipeline(action)
            self.depth -= 1
            if not action.take_if(")"):
                raise TemplateError(f"unclosed parenthesis in {action}")
        else:
            evaluator = self.compile_simple_operand(token, action)
        while (coming := action.peek()) is not None and coming.kind == "field" and coming.joined:
            evaluator = _compile_field_access(evaluator, action.take().text[1:])
        return evaluator

    def compile_simple_operand(self, token: Token, action: ActionTokens) -> Evaluator:
        match token.kind:
            case "string":
                return _compile_constant(parse_string(token.text))
            case "char":
                return _compile_constant(parse_character(token.text))
            case "number":
                return _compile_constant(parse_number(token.text))
            case "variable":
                name = token.text
                return lambda scope: scope.find_defining_scope(name).variables[name]
            case "field":
                return _compile_field_access(lambda scope: scope.dot, token.text[1:])
            case "mark" if token.text == ".":
                return lambda scope: scope.dot
            case "word" if token.text in CONSTANTS:
                return _compile_constant(CONSTANTS[token.text])
            case "word":
                return self.compile_function_call(token.text, [])
        raise TemplateError(f"unexpected {token.text!r} in {action}")


CONSTANTS = {"true": True, "false": False, "nil": None}


def compile_template(source: str, functions: Functions) -> Renderer:
    """Compiles the text of a template to a function that renders it. Raises ``TemplateError``."""
    return TemplateParser(split_segments(source), functions).parse_block(("",))[0]


def _compile_sequence(parts: list[Renderer]) -> Renderer:
    def run(scope: Scope) -> None:
        scope.budget.count_steps(len(parts))
        for part in parts:
            part(scope)

    return run


def _compile_literal_text(literal: str) -> Renderer:
    return lambda scope: scope.write(literal)


def _compile_loop_exit(exception_type: type[Exception]) -> Renderer:
    def run(scope: Scope) -> None:
        raise exception_type

    return run


def _compile_constant(value: Any) -> Evaluator:
    return lambda scope: value


def _compile_field_access(base: Evaluator, name: str) -> Evaluator:
    return lambda scope: entry(base(scope), name)


def _compile_short_circuit(arguments: list[Evaluator], *, stop_on: bool) -> Evaluator:
    """Implements ``or`` (the first true argument) and ``and`` (the first false one), else the last argument."""

    def run(scope: Scope) -> Any:
        result = None
        for argument in arguments:
            result = argument(scope)
            if is_truthy(result) is stop_on:
                break
        return result

    return run


def _list_range_entries(value: Any) -> list[tuple[Any, Any]]:
    match value:
        case None:
            return []
        case dict():
            return [(key, value[key]) for key in sorted(value)]
        case list() | tuple():
            return list(enumerate(value))
        case int() if not isinstance(value, bool):
            return [(number, number) for number in range(check_length(value))]
    raise TemplateError(f"range can't iterate over {format_value(value)}")

"""Parses expressions. Macros such as ``all`` and ``map`` are expanded here.

Source: the grammar in google/cel-spec, doc/langdef.md.
"""

from collections.abc import Callable

from orchestrator.api.cel.diagnostics import NO_POSITION, Diagnostic, format_diagnostics
from orchestrator.api.cel.errors import CelError
from orchestrator.api.cel.macros import MACROS, MacroError, expand_bind
from orchestrator.api.cel.names import RESERVED
from orchestrator.api.cel.tokens import Token, parse_literal, tokenize
from orchestrator.api.cel.tree import (
    Call,
    ListLiteral,
    Literal,
    MapEntry,
    MapLiteral,
    Name,
    Node,
    Select,
    StructField,
    StructLiteral,
    format_dotted_name,
)

MAX_DEPTH = 250
"""The maximum nesting depth of expressions, and the maximum number of chained operators."""
MAX_CHARACTERS = 100_000

_LEVELS = {
    **dict.fromkeys(("<", "<=", ">=", ">", "==", "!=", "in"), 1),
    **dict.fromkeys(("+", "-"), 2),
    **dict.fromkeys(("*", "/", "%"), 3),
}
"""Binary operators by how strongly they bind."""
_LITERALS = frozenset({"string", "bytes", "int", "uint", "double"})
_CONSTANTS = {"true": True, "false": False, "null": None}
_OPERANDS = frozenset({*_LITERALS, *_CONSTANTS, "name", "[", "{", "(", ".", "-", "!"})
_OPERAND_NAMES = (
    "{'[', '{', '(', '.', '-', '!', 'true', 'false', 'null', NUM_FLOAT, NUM_INT, NUM_UINT, STRING, BYTES, IDENTIFIER}"
)


def parse(text: str, *, binds: bool = False) -> Node:
    """Parses an expression to a syntax tree. ``binds`` enables the macro ``cel.bind``. Raises CelError."""
    if len(text) > MAX_CHARACTERS:
        size = f"size: {len(text)}, limit {MAX_CHARACTERS}"
        raise CelError(
            format_diagnostics(text, [Diagnostic(NO_POSITION, f"expression code point size exceeds limit: {size}")])
        )
    return _Parser(text, binds).parse_all()


class _ParseAborted(Exception):
    """Aborts parsing, because the rest of the expression cannot be parsed."""


class _Parser:
    def __init__(self, text: str, binds: bool) -> None:
        self._text = text
        self._binds = binds
        self._tokens, invalid_spans = tokenize(text)
        self._position = 0
        self._depth = 0
        self._errors = [
            Diagnostic(at, f"Syntax error: token recognition error at: '{fragment}'") for at, fragment in invalid_spans
        ]

    def parse_all(self) -> Node:
        node = None
        try:
            node = self._parse_expression()
            self._expect_end()
        except _ParseAborted:
            pass
        if self._errors or node is None:
            raise CelError(format_diagnostics(self._text, self._errors))
        return node

    def _expect_end(self) -> None:
        token = self._tokens[self._position]
        if token.kind:
            adjective = "mismatched" if self._tokens[self._position + 1].kind else "extraneous"
            raise self._report_syntax_error(token, f"{adjective} input '{token.text}' expecting <EOF>")

    def _report_syntax_error(self, token: Token, message: str) -> _ParseAborted:
        self._errors.append(Diagnostic(token.at, f"Syntax error: {message}"))
        return _ParseAborted()

    def _expect_token(self, kind: str) -> Token:
        """The next token, which has to be of this kind."""
        token = self._tokens[self._position]
        if token.kind != kind:
            missing = kind != ":" or token.kind in _OPERANDS
            message = (
                f"missing '{kind}' at '{token.text}'" if missing else f"mismatched input '{token.text}' expecting ':'"
            )
            raise self._report_syntax_error(token, message)
        self._position += 1
        return token

    def _accept_token(self, kind: str) -> bool:
        """Skip the next token if it is of this kind."""
        if self._tokens[self._position].kind == kind:
            self._position += 1
            return True
        return False

    def _parse_expression(self) -> Node:
        self._depth += 1
        if self._depth > MAX_DEPTH:
            self._errors = [Diagnostic(NO_POSITION, f"expression recursion limit exceeded: {MAX_DEPTH}")]
            raise _ParseAborted
        node = self._parse_logical_or()
        token = self._tokens[self._position]
        if token.kind == "?":
            self._position += 1
            then_branch = self._parse_logical_or()
            self._expect_token(":")
            node = Call(token.at, "_?_:_", None, [node, then_branch, self._parse_expression()])
        self._depth -= 1
        return node

    def _parse_logical_or(self) -> Node:
        """Parses a chain of ``||`` operators, each of whose operands is a chain of ``&&`` operators."""
        alternatives: list[Node] = []
        operator_at = -1
        while True:
            conjuncts = [self._parse_binary(1)]
            token = self._tokens[self._position]
            while self._accept_token("&&"):
                conjuncts.append(self._parse_binary(1))
            alternatives.append(conjuncts[0] if len(conjuncts) == 1 else Call(token.at, "_&&_", None, conjuncts))
            token = self._tokens[self._position]
            if not self._accept_token("||"):
                return alternatives[0] if len(alternatives) == 1 else Call(operator_at, "_||_", None, alternatives)
            operator_at = token.at if operator_at < 0 else operator_at

    def _parse_binary(self, level: int) -> Node:
        node, count = self._parse_unary(), 0
        while True:
            token = self._tokens[self._position]
            precedence = _LEVELS.get(token.kind, 0)
            if precedence < level:
                return node
            count += 1
            if count > MAX_DEPTH:
                self._errors = [Diagnostic(NO_POSITION, "max recursion depth exceeded")]
                raise _ParseAborted
            self._position += 1
            right = self._parse_binary(precedence + 1)
            node = Call(token.at, "@in" if token.kind == "in" else f"_{token.kind}_", None, [node, right])

    def _parse_unary(self) -> Node:
        first = self._tokens[self._position]
        if first.kind not in ("!", "-"):
            return self._parse_member()
        if first.kind == "-" and self._tokens[self._position + 1].kind in ("int", "double"):
            return self._parse_member()
        start = self._position
        while self._accept_token(first.kind):
            pass
        even = (self._position - start) % 2 == 0
        node = self._parse_member()
        return node if even else Call(first.at, "!_" if first.kind == "!" else "-_", None, [node])

    def _parse_member(self) -> Node:
        node = self._parse_primary()
        links = 0
        while True:
            token = self._tokens[self._position]
            if token.kind == ".":
                self._position += 1
                node = self._parse_selection(node, token)
            elif token.kind == "[":
                self._position += 1
                function = "_[?_]" if self._accept_token("?") else "_[_]"
                node = Call(token.at, function, None, [node, self._parse_expression()])
                self._expect_token("]")
            elif token.kind == "{" and (name := format_dotted_name(node)):
                self._position += 1
                node = StructLiteral(token.at, name, self._parse_struct_fields())
            else:
                return node
            links += 1
            if links > MAX_DEPTH:
                self._errors = [Diagnostic(NO_POSITION, "max recursion depth exceeded")]
                raise _ParseAborted

    def _parse_selection(self, node: Node, dot: Token) -> Node:
        is_optional = self._accept_token("?")
        name = self._tokens[self._position]
        if name.kind in RESERVED:
            raise self._report_syntax_error(name, f"mismatched input '{name.text}' expecting IDENTIFIER")
        if name.kind not in ("name", "escaped"):
            raise self._report_syntax_error(name, f"no viable alternative at input '.{name.text if name.kind else ''}'")
        self._position += 1
        field = name.text.strip("`")
        if is_optional:
            return Call(dot.at, "_?._", None, [node, Literal(name.at, field)])
        opening = self._tokens[self._position]
        if opening.kind == "(" and name.kind == "name":
            self._position += 1
            return self._parse_call(opening, name.text, node)
        return Select(dot.at, node, field)

    def _parse_call(self, opening: Token, function: str, target: Node | None) -> Node:
        arguments = self._parse_comma_separated(")", self._parse_expression)
        macro = MACROS.get((function, len(arguments), target is not None))
        if self._binds and isinstance(target, Name) and (target.name, function, len(arguments)) == ("cel", "bind", 3):
            macro = expand_bind
        if macro is None:
            return Call(opening.at, function, target, arguments)
        try:
            return macro(opening.at, target, arguments)
        except MacroError as error:
            self._errors.append(Diagnostic(error.at, str(error)))
            return Literal(opening.at, None)

    def _parse_comma_separated[T](self, closing: str, parse_item: Callable[[], T]) -> list[T]:
        """Parses comma-separated items up to the closing bracket."""
        items: list[T] = []
        while self._tokens[self._position].kind != closing:
            items.append(parse_item())
            if not self._accept_token(","):
                break
            if closing == ")" and self._tokens[self._position].kind == ")":
                raise self._report_missing_operand(self._tokens[self._position])
            if closing != ")" and not self._tokens[self._position].kind:
                break  # a trailing comma is allowed, so the error to report is the missing bracket
        self._expect_token(closing)
        return items

    def _parse_primary(self) -> Node:
        token = self._tokens[self._position]
        kind = token.kind
        self._position += 1
        if kind == "name":
            return self._parse_identifier_or_call(token, "")
        if kind in _LITERALS:
            return self._parse_literal(token, "")
        if kind in _CONSTANTS:
            return Literal(token.at, _CONSTANTS[kind])
        if kind == "(":
            node = self._parse_expression()
            self._expect_token(")")
            return node
        if kind == "[":
            optional: set[int] = set()
            items: list[Node] = []

            def parse_list_item() -> None:
                if self._accept_token("?"):
                    optional.add(len(items))
                items.append(self._parse_expression())

            self._parse_comma_separated("]", parse_list_item)
            return ListLiteral(token.at, items, frozenset(optional))
        if kind == "{":
            return MapLiteral(token.at, self._parse_comma_separated("}", self._parse_map_entry))
        if kind == "-" and self._tokens[self._position].kind in ("int", "double"):
            self._position += 1
            return self._parse_literal(self._tokens[self._position - 1], "-", token.at)
        if kind == "." and self._tokens[self._position].kind == "name":
            self._position += 1
            return self._parse_identifier_or_call(self._tokens[self._position - 1], ".")
        raise self._report_missing_operand(token)

    def _report_missing_operand(self, token: Token) -> _ParseAborted:
        following = self._tokens[min(self._position, len(self._tokens) - 1)]
        adjective = "extraneous" if token.kind and following.kind in _OPERANDS else "mismatched"
        return self._report_syntax_error(token, f"{adjective} input '{token.text}' expecting {_OPERAND_NAMES}")

    def _parse_identifier_or_call(self, token: Token, dot: str) -> Node:
        if token.text in RESERVED:
            self._errors.append(Diagnostic(token.at, f"reserved identifier: {token.text}"))
        opening = self._tokens[self._position]
        if opening.kind == "(":
            self._position += 1
            return self._parse_call(opening, token.text, None)
        return Name(token.at, dot + token.text)

    def _parse_literal(self, token: Token, sign: str, at: int | None = None) -> Node:
        position = token.at if at is None else at
        try:
            return Literal(position, parse_literal(token, sign))
        except ValueError as error:
            self._errors.append(Diagnostic(position, str(error)))
            return Literal(position, None)

    def _parse_map_entry(self) -> MapEntry:
        optional = self._accept_token("?")
        key = self._parse_expression()
        colon = self._expect_token(":")
        return MapEntry(colon.at, key, self._parse_expression(), optional)

    def _parse_struct_fields(self) -> list[StructField]:
        def parse_field() -> StructField:
            optional = self._accept_token("?")
            name = self._tokens[self._position]
            if name.kind not in ("name", "escaped"):
                raise self._report_syntax_error(name, f"mismatched input '{name.text}' expecting {{'}}', IDENTIFIER}}")
            self._position += 1
            colon = self._expect_token(":")
            return StructField(colon.at, name.text.strip("`"), self._parse_expression(), optional)

        return self._parse_comma_separated("}", parse_field)

"""Parses expressions. Macros such as ``all`` and ``map`` are expanded here.

Source: the grammar in google/cel-spec, doc/langdef.md.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from orchestrator.api.cel.errors import CelError
from orchestrator.api.cel.faults import NOWHERE, Fault, shown
from orchestrator.api.cel.macros import MACROS, MacroError, bind_macro
from orchestrator.api.cel.names import RESERVED
from orchestrator.api.cel.tokens import Token, read, tokens
from orchestrator.api.cel.tree import Call, Entry, Field, Listing, Literal, Mapping, Name, Node, Select, Structure

T = TypeVar("T")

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
        raise CelError(shown(text, [Fault(NOWHERE, f"expression code point size exceeds limit: {size}")]))
    return _Parser(text, binds).whole()


class _SyntaxFault(Exception):
    """Aborts parsing, because the rest of the expression cannot be parsed."""


class _Parser:
    def __init__(self, text: str, binds: bool) -> None:
        self._text = text
        self._binds = binds
        self._tokens, wrong = tokens(text)
        self._place = 0
        self._depth = 0
        self._faults = [Fault(at, f"Syntax error: token recognition error at: '{piece}'") for at, piece in wrong]

    def whole(self) -> Node:
        node = None
        try:
            node = self._expression()
            self._end()
        except _SyntaxFault:
            pass
        if self._faults or node is None:
            raise CelError(shown(self._text, self._faults))
        return node

    def _end(self) -> None:
        token = self._tokens[self._place]
        if token.kind:
            what = "mismatched" if self._tokens[self._place + 1].kind else "extraneous"
            raise self._wrong(token, f"{what} input '{token.text}' expecting <EOF>")

    def _wrong(self, token: Token, message: str) -> _SyntaxFault:
        self._faults.append(Fault(token.at, f"Syntax error: {message}"))
        return _SyntaxFault()

    def _take(self, kind: str) -> Token:
        """The next token, which has to be of this kind."""
        token = self._tokens[self._place]
        if token.kind != kind:
            missing = kind != ":" or token.kind in _OPERANDS
            what = (
                f"missing '{kind}' at '{token.text}'" if missing else f"mismatched input '{token.text}' expecting ':'"
            )
            raise self._wrong(token, what)
        self._place += 1
        return token

    def _next(self, kind: str) -> bool:
        """Skip the next token if it is of this kind."""
        if self._tokens[self._place].kind == kind:
            self._place += 1
            return True
        return False

    def _expression(self) -> Node:
        self._depth += 1
        if self._depth > MAX_DEPTH:
            self._faults = [Fault(NOWHERE, f"expression recursion limit exceeded: {MAX_DEPTH}")]
            raise _SyntaxFault
        node = self._either()
        token = self._tokens[self._place]
        if token.kind == "?":
            self._place += 1
            yes = self._either()
            self._take(":")
            node = Call(token.at, "_?_:_", None, [node, yes, self._expression()])
        self._depth -= 1
        return node

    def _either(self) -> Node:
        """Parses a chain of ``||`` operators, each of whose operands is a chain of ``&&`` operators."""
        either: list[Node] = []
        sign = -1
        while True:
            both = [self._binary(1)]
            token = self._tokens[self._place]
            while self._next("&&"):
                both.append(self._binary(1))
            either.append(both[0] if len(both) == 1 else Call(token.at, "_&&_", None, both))
            token = self._tokens[self._place]
            if not self._next("||"):
                return either[0] if len(either) == 1 else Call(sign, "_||_", None, either)
            sign = token.at if sign < 0 else sign

    def _binary(self, level: int) -> Node:
        node, count = self._unary(), 0
        while True:
            token = self._tokens[self._place]
            found = _LEVELS.get(token.kind, 0)
            if found < level:
                return node
            count += 1
            if count > MAX_DEPTH:
                self._faults = [Fault(NOWHERE, "max recursion depth exceeded")]
                raise _SyntaxFault
            self._place += 1
            right = self._binary(found + 1)
            node = Call(token.at, "@in" if token.kind == "in" else f"_{token.kind}_", None, [node, right])

    def _unary(self) -> Node:
        first = self._tokens[self._place]
        if first.kind not in ("!", "-"):
            return self._member()
        if first.kind == "-" and self._tokens[self._place + 1].kind in ("int", "double"):
            return self._member()
        start = self._place
        while self._next(first.kind):
            pass
        even = (self._place - start) % 2 == 0
        node = self._member()
        return node if even else Call(first.at, "!_" if first.kind == "!" else "-_", None, [node])

    def _member(self) -> Node:
        node = self._primary()
        links = 0
        while True:
            token = self._tokens[self._place]
            if token.kind == ".":
                self._place += 1
                node = self._selected(node, token)
            elif token.kind == "[":
                self._place += 1
                function = "_[?_]" if self._next("?") else "_[_]"
                node = Call(token.at, function, None, [node, self._expression()])
                self._take("]")
            elif token.kind == "{" and (name := _qualified(node)):
                self._place += 1
                node = Structure(token.at, name, self._fields())
            else:
                return node
            links += 1
            if links > MAX_DEPTH:
                self._faults = [Fault(NOWHERE, "max recursion depth exceeded")]
                raise _SyntaxFault

    def _selected(self, node: Node, dot: Token) -> Node:
        maybe = self._next("?")
        name = self._tokens[self._place]
        if name.kind in RESERVED:
            raise self._wrong(name, f"mismatched input '{name.text}' expecting IDENTIFIER")
        if name.kind not in ("name", "escaped"):
            raise self._wrong(name, f"no viable alternative at input '.{name.text if name.kind else ''}'")
        self._place += 1
        field = name.text.strip("`")
        if maybe:
            return Call(dot.at, "_?._", None, [node, Literal(name.at, field)])
        opening = self._tokens[self._place]
        if opening.kind == "(" and name.kind == "name":
            self._place += 1
            return self._call(opening, name.text, node)
        return Select(dot.at, node, field)

    def _call(self, opening: Token, function: str, target: Node | None) -> Node:
        arguments = self._items(")", self._expression)
        macro = MACROS.get((function, len(arguments), target is not None))
        if self._binds and isinstance(target, Name) and (target.name, function, len(arguments)) == ("cel", "bind", 3):
            macro = bind_macro
        if macro is None:
            return Call(opening.at, function, target, arguments)
        try:
            return macro(opening.at, target, arguments)
        except MacroError as error:
            self._faults.append(Fault(error.at, str(error)))
            return Literal(opening.at, None)

    def _items(self, closing: str, item: Callable[[], T]) -> list[T]:
        """Parses comma-separated items up to the closing bracket."""
        found: list[T] = []
        while self._tokens[self._place].kind != closing:
            found.append(item())
            if not self._next(","):
                break
            if closing == ")" and self._tokens[self._place].kind == ")":
                raise self._operand_missing(self._tokens[self._place])
            if closing != ")" and not self._tokens[self._place].kind:
                break  # a trailing comma is allowed, so the error to report is the missing bracket
        self._take(closing)
        return found

    def _primary(self) -> Node:
        token = self._tokens[self._place]
        kind = token.kind
        self._place += 1
        if kind == "name":
            return self._named(token, "")
        if kind in _LITERALS:
            return self._literal(token, "")
        if kind in _CONSTANTS:
            return Literal(token.at, _CONSTANTS[kind])
        if kind == "(":
            node = self._expression()
            self._take(")")
            return node
        if kind == "[":
            optional: set[int] = set()
            items: list[Node] = []

            def item() -> None:
                if self._next("?"):
                    optional.add(len(items))
                items.append(self._expression())

            self._items("]", item)
            return Listing(token.at, items, frozenset(optional))
        if kind == "{":
            return Mapping(token.at, self._items("}", self._entry))
        if kind == "-" and self._tokens[self._place].kind in ("int", "double"):
            self._place += 1
            return self._literal(self._tokens[self._place - 1], "-", token.at)
        if kind == "." and self._tokens[self._place].kind == "name":
            self._place += 1
            return self._named(self._tokens[self._place - 1], ".")
        raise self._operand_missing(token)

    def _operand_missing(self, token: Token) -> _SyntaxFault:
        following = self._tokens[min(self._place, len(self._tokens) - 1)]
        what = "extraneous" if token.kind and following.kind in _OPERANDS else "mismatched"
        return self._wrong(token, f"{what} input '{token.text}' expecting {_OPERAND_NAMES}")

    def _named(self, token: Token, dot: str) -> Node:
        if token.text in RESERVED:
            self._faults.append(Fault(token.at, f"reserved identifier: {token.text}"))
        opening = self._tokens[self._place]
        if opening.kind == "(":
            self._place += 1
            return self._call(opening, token.text, None)
        return Name(token.at, dot + token.text)

    def _literal(self, token: Token, sign: str, at: int | None = None) -> Node:
        place = token.at if at is None else at
        try:
            return Literal(place, read(token, sign))
        except ValueError as error:
            self._faults.append(Fault(place, str(error)))
            return Literal(place, None)

    def _entry(self) -> Entry:
        optional = self._next("?")
        key = self._expression()
        colon = self._take(":")
        return Entry(colon.at, key, self._expression(), optional)

    def _fields(self) -> list[Field]:
        def field() -> Field:
            optional = self._next("?")
            name = self._tokens[self._place]
            if name.kind not in ("name", "escaped"):
                raise self._wrong(name, f"mismatched input '{name.text}' expecting {{'}}', IDENTIFIER}}")
            self._place += 1
            colon = self._take(":")
            return Field(colon.at, name.text.strip("`"), self._expression(), optional)

        return self._items("}", field)


def _qualified(node: Node) -> str:
    """The node as a dotted name such as ``a.b.c``; "" if it is not such a name."""
    parts: list[str] = []
    while isinstance(node, Select) and not node.tests:
        parts.append(node.field)
        node = node.operand
    return ".".join([node.name, *reversed(parts)]) if isinstance(node, Name) else ""

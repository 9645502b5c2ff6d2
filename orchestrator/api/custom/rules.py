"""The compiled CEL rules of a schema, as a tree that mirrors the schema. Pure.

They are apart from ``expressions``, because this module imports the whole language.
"""

from __future__ import annotations

from functools import cached_property
from typing import Any

from orchestrator.api.cel.checker import Environment
from orchestrator.api.cel.errors import CelError
from orchestrator.api.cel.program import Outcome, Program, compile_program
from orchestrator.api.cel.schemas import Declared, Read, declared, reader
from orchestrator.api.cel.types import BOOL, STRING, Type, optional
from orchestrator.api.cel.values import NOTHING, Optional
from orchestrator.api.custom.rule_fields import RULES, has_rules
from orchestrator.api.custom.rule_paths import normalized
from orchestrator.apimachinery.encoded import Object

_EMBEDDED = "x-kubernetes-embedded-resource"


class Rules:
    """The validation rules of one schema node and of its descendants.

    ``given`` has the rules, ``schema`` the types: a schema in ``allOf`` has none of its own.
    """

    def __init__(self, given: Object, schema: Object, *, root: bool = False) -> None:
        self.schema = schema
        self.root = root
        self.properties = {
            name: Rules(below, schema["properties"][name], root=bool(schema["properties"][name].get(_EMBEDDED)))
            for name, below in (given.get("properties") or {}).items()
            if name in (schema.get("properties") or {}) and has_rules(below)
        }
        self.rest = self._below(given, "additionalProperties")
        self.items = self._below(given, "items")
        self.all_of = [Rules(each, schema, root=root) for each in given.get("allOf") or () if has_rules(each)]
        self.rules = [Rule(each, self) for each in given.get(RULES) or () if (each.get("rule") or "").strip()]

    def _below(self, given: Object, name: str) -> Rules | None:
        inner, schema = given.get(name), self.schema.get(name)
        if not isinstance(inner, dict) or not isinstance(schema, dict) or not has_rules(inner):
            return None
        return Rules(inner, schema, root=bool(schema.get(_EMBEDDED)))

    @cached_property
    def declared(self) -> Declared | None:
        """The type of ``self``."""
        return declared(self.schema, root=self.root)

    @cached_property
    def readers(self) -> tuple[Read | None, Read | None]:
        """Two functions that convert JSON to ``self``: one for most rules, one for rules that compare whole objects."""
        return reader(self.schema, exact=False), reader(self.schema, exact=True)


class Rule:
    """One rule at one place in a schema."""

    def __init__(self, given: Object, place: Rules) -> None:
        self.given = given
        self._place = place
        self.optional = bool(given.get("optionalOldSelf"))
        self.text = ((given.get("message") or "").strip()) or given["rule"].strip()
        """The name of the rule in error messages."""
        self.path = _path(given.get("fieldPath") or "", place.schema)

    @cached_property
    def _compiled(self) -> tuple[Program | None, str]:
        try:
            return self.compile(self.given["rule"], BOOL, "cel expression must evaluate to a bool"), ""
        except CelError as error:
            return None, str(error)

    @cached_property
    def _message(self) -> Program | None:
        try:
            return self.compile(self.given["messageExpression"], STRING, "messageExpression must evaluate to a string")
        except CelError:
            return None

    def compile(self, text: str, wanted: Type, otherwise: str) -> Program:
        """Raises CelError with ``otherwise`` if the expression gives another type than ``wanted``."""
        found = self._place.declared
        if found is None:
            raise CelError("failed to convert to declType for CEL validation rules")
        old = optional(found.type) if self.optional else found.type
        try:
            program = compile_program(text, Environment({"self": found.type, "oldSelf": old}, found.objects()))
        except CelError as error:
            raise CelError(explained(error)) from error
        if program.type != wanted:
            raise CelError(otherwise)
        return program

    @property
    def error(self) -> str:
        """Why the rule does not compile."""
        return self._compiled[1]

    @property
    def compares(self) -> bool:
        """Whether the rule uses ``oldSelf``."""
        program = self._compiled[0]
        return program is not None and "oldSelf" in program.used

    def evaluate(self, new: Any, old: Any) -> Outcome:
        program = self._compiled[0]
        assert program is not None
        return self._run(program, new, old)

    def message(self, new: Any, old: Any) -> Outcome:
        """The result of ``messageExpression``."""
        program = self._message
        return Outcome(None, "", 0) if program is None else self._run(program, new, old)

    def _run(self, program: Program, new: Any, old: Any) -> Outcome:
        read = self._place.readers[program.compares]
        if read is not None:
            new = read(new)
            old = read(old) if "oldSelf" in program.used else None
        if self.optional:
            old = NOTHING if old is None else Optional(old)
        return program.evaluate(new, old)


def _path(text: str, schema: Object) -> str:
    try:
        return normalized(text, schema)
    except ValueError:
        return ""


def explained(error: CelError) -> str:
    """The error as validation shows it."""
    text = str(error)
    return f"compilation failed: {text}" if text.startswith("ERROR: ") else text

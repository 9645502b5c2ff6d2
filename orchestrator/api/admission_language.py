"""Compiles and evaluates the expressions of admission. Pure."""

from __future__ import annotations

from functools import lru_cache
from typing import Any

from orchestrator.api.admission_terms import (
    BUDGET,
    CONFIGURATION,
    PATCH,
    TEXT,
    Decide,
    OutOfBudget,
    Returns,
    Scope,
)
from orchestrator.api.cel.checker import Environment
from orchestrator.api.cel.errors import CelError, CostExceeded, EvaluationError
from orchestrator.api.cel.library import PATCHING
from orchestrator.api.cel.library.authorizer import Authorizer, ResourceCheck
from orchestrator.api.cel.plain import plain
from orchestrator.api.cel.program import TOO_EXPENSIVE, Program, compile_program
from orchestrator.api.cel.types import AUTHORIZER, DYN, RESOURCE_CHECK, VARIABLES, Type, object_type, parse_type
from orchestrator.apimachinery.encoded import Object

MAX_LANGUAGES = 512
MAX_PROGRAMS = 1024
"""The most compiled expressions that are cached for one policy. Validation and evaluation need the same ones."""

_KIND, _RESOURCE = object_type("kubernetes.GroupVersionKind"), object_type("kubernetes.GroupVersionResource")
_USER, _REQUEST = object_type("kubernetes.UserInfo"), object_type("kubernetes.AdmissionRequest")
_NAMESPACE, _METADATA = object_type("kubernetes.Namespace"), object_type("kubernetes.NamespaceMetadata")
_SPEC, _STATUS = object_type("kubernetes.NamespaceSpec"), object_type("kubernetes.NamespaceStatus")
_CONDITION = object_type("kubernetes.NamespaceCondition")


def _fields(type: str, *names: str) -> dict[str, Type]:
    return dict.fromkeys(names, parse_type(type))


OBJECTS = {
    _KIND.name: _fields("string", "group", "version", "kind"),
    _RESOURCE.name: _fields("string", "group", "version", "resource"),
    _USER.name: {
        **_fields("string", "username", "uid"),
        **_fields("list(string)", "groups"),
        **_fields("map(string,list(string))", "extra"),
    },
    _REQUEST.name: {
        **_fields("string", "subResource", "requestSubResource", "name", "namespace", "operation"),
        **dict.fromkeys(("kind", "requestKind"), _KIND),
        **dict.fromkeys(("resource", "requestResource"), _RESOURCE),
        **_fields("bool", "dryRun"),
        "userInfo": _USER,
        "options": DYN,
    },
    _NAMESPACE.name: {"metadata": _METADATA, "spec": _SPEC, "status": _STATUS},
    _METADATA.name: {
        **_fields("string", "name", "generateName", "namespace", "UID", "resourceVersion"),
        **_fields("map(string,string)", "labels", "annotations"),
        **_fields("timestamp", "creationTimestamp", "deletionTimestamp"),
        **_fields("int", "deletionGracePeriodSeconds", "generation"),
        **_fields("list(string)", "finalizers"),
    },
    _SPEC.name: _fields("list(string)", "finalizers"),
    _STATUS.name: {**_fields("string", "phase"), "conditions": Type("list", "list", (_CONDITION,))},
    _CONDITION.name: {
        **_fields("string", "status", "type", "message", "reason"),
        **_fields("timestamp", "lastTransitionTime"),
    },
}
"""The fields of each Kubernetes object type that admission expressions can access."""
_SEEN = {"object": DYN, "oldObject": DYN, "namespaceObject": _NAMESPACE, "request": _REQUEST}
_CHECKS = {"authorizer": AUTHORIZER, "authorizer.requestResource": RESOURCE_CHECK}
_DECLARED = frozenset({"bool", "int", "uint", "double", "string", "bytes", "timestamp", "duration", "null"})


@lru_cache(MAX_LANGUAGES)
def language(scope: Scope | None) -> Language:
    made = Language(None if scope is None else scope.params)
    for name, text in () if scope is None else scope.variables:
        made.declare(name, text)
    return made


class Language:
    """The CEL environment (variables, types and functions) of one policy, or of all webhooks."""

    def __init__(self, params: bool | None, types: dict[str, Type] | None = None, objects: Any = None) -> None:
        """``params`` says whether the variable ``params`` exists; if it is None, ``variables`` does not exist either.
        ``types`` maps variables to their known types, and ``objects`` maps object types to their fields."""
        self._types = {**_SEEN, **({"params": DYN} if params else {}), **(types or {})}
        if params is not None:
            self._types["variables"] = VARIABLES
        self._variables: dict[str, Type] = {}
        self._objects = {**OBJECTS, **(objects or {}), VARIABLES.name: self._variables}
        self._programs: dict[str, Program | str] = {}
        self._compiled: dict[tuple[str, Returns], Program | str] = {}
        """The program of each compiled expression, or its error message."""

    def declare(self, name: str, text: str) -> None:
        """Add a variable. If its expression does not compile, the expressions that use the variable fail when they are
        evaluated."""
        try:
            program = self.compile(text, ())
        except CelError as error:
            self._programs[name], self._variables[name] = str(error), DYN
            return
        self._programs[name], self._variables[name] = program, _declared(program.type)

    def compile(self, text: str, returns: Returns) -> Program:
        """Raises CelError, also if the expression gives a value of another type than ``returns``."""
        key = text, returns
        found = self._compiled.get(key)
        if found is None:
            if len(self._compiled) >= MAX_PROGRAMS:
                self._compiled.clear()
            try:
                found = self._made(text, returns)
            except CelError as error:
                found = str(error)
            self._compiled[key] = found
        if isinstance(found, str):
            raise CelError(found)
        return found

    def _made(self, text: str, returns: Returns) -> Program:
        patches = returns in (CONFIGURATION, PATCH)
        types = self._types if returns == TEXT else {**self._types, **_CHECKS}
        environment = Environment(types, self._objects, PATCHING if patches else {}, patches)
        try:
            program = compile_program(text, environment)
        except CelError as error:
            message = str(error)
            raise CelError(f"compilation failed: {message}" if message.startswith("ERROR: ") else message) from error
        found = program.type.full_name
        if returns and found not in returns:
            wanted = returns[0] if len(returns) == 1 else f"one of [{' '.join(returns)}]"
            raise CelError(f"must evaluate to {wanted} but got {found}")
        return program

    def variable(self, name: str) -> Program:
        """Raises EvaluationError."""
        found = self._programs[name]
        if isinstance(found, str):
            raise EvaluationError(f'composited variable "{name}" fails to compile: {found}')
        return found


def _declared(type: Type) -> Type:
    """The type that a variable has for the expressions that use it."""
    if type.kind in _DECLARED:
        return type
    if type.kind in ("list", "map"):
        return Type(type.kind, type.name, tuple(map(_declared, type.parameters)))
    return DYN


class Activation:
    """The variables of one request. ``left`` is the remaining cost budget of its expressions."""

    def __init__(self, language: Language, values: Object, decide: Decide) -> None:
        self._language = language
        self.left = BUDGET
        self._evaluating: set[str] = set()
        self._values = _Values(values)
        self._values.activation, self._values.decide = self, decide

    def evaluate(self, text: str, returns: Returns) -> tuple[Any, str]:
        """Returns the expression's value and an error message ("" on success). Raises OutOfBudget."""
        try:
            program = self._language.compile(text, returns)
        except CelError as error:
            return None, f"compilation error: {error}"
        value, problem = self.run(program)
        if not problem and returns in (CONFIGURATION, PATCH):
            try:
                value = plain(value)
            except CostExceeded:
                problem = TOO_EXPENSIVE
        return value, f"expression '{text}' resulted in error: {problem}" if problem else ""

    def run(self, program: Program) -> tuple[Any, str]:
        values = self._values
        value, problem, cost = program.evaluate(*[values[name] for name in program.needed])
        if cost > self.left:
            raise OutOfBudget(
                "validation failed due to running out of cost budget, no further validation rules will be run"
            )
        self.left -= cost
        return value, problem

    def variable(self, name: str) -> Any:
        """Raises EvaluationError."""
        if name in self._evaluating:  # The last of two variables with one name holds, and it can refer to that name.
            raise EvaluationError(f'composited variable "{name}" depends on itself')
        self._evaluating.add(name)
        try:
            value, problem = self.run(self._language.variable(name))
        finally:
            self._evaluating.remove(name)
        if problem:
            raise EvaluationError(f'composited variable "{name}" fails to evaluate: {problem}')
        return value


class _Values(dict[str, Any]):
    """The variables of a request. Those that few expressions use are computed at their first use."""

    activation: Activation
    decide: Decide

    def __missing__(self, name: str) -> Any:
        made: Any = None  # placeholder for a variable that the expression does not use
        if name == "variables":
            made = _Variables(self.activation)
        elif name == "authorizer":
            made = Authorizer(self.decide)
        elif name == "authorizer.requestResource":
            made = ResourceCheck(self.decide, _requested(self["request"]))
        self[name] = made
        return made


class _Variables(dict[str, Any]):
    """The variables of a policy. Each is evaluated when it is first needed."""

    def __init__(self, activation: Activation) -> None:
        super().__init__()
        self._activation = activation

    def __missing__(self, name: str) -> Any:
        value = self[name] = self._activation.variable(name)
        return value


def _requested(request: Object) -> dict[str, str]:
    """What ``authorizer.requestResource`` checks: the object of the request itself."""
    resource = request.get("requestResource") or {}
    return {
        "group": resource.get("group", ""),
        "version": resource.get("version", ""),
        "resource": resource.get("resource", ""),
        "subresource": request.get("requestSubResource", ""),
        "namespace": request.get("namespace", ""),
        "name": request.get("name", ""),
    }

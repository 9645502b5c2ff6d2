"""Reads the document of a Stage. The older forms become the newer ones, as in KWOK."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.gotemplate import Template, TemplateError
from orchestrator.controllers.stages.errors import StageError
from orchestrator.controllers.stages.functions import Functions

OPERATORS = ("In", "NotIn", "Exists", "DoesNotExist")
PATCHES = ("json", "merge", "strategic")
APPLIES = ("apply", "merge", "strategic")


class Expression(msgspec.Struct, frozen=True):
    """``text`` in the language ``jq`` or ``cel``."""

    language: str
    text: str


class Requirement(msgspec.Struct, frozen=True):
    """An entry of a Stage's ``matchExpressions``: ``operator`` compares the expression's results with ``values``.

    ``operator`` is "" for a CEL expression, whose result is already true or false.
    """

    expression: Expression
    operator: str = ""
    values: tuple[str, ...] = ()


class Amount(msgspec.Struct, frozen=True):
    """A default ``value``, and an optional expression that reads an overriding value from the object."""

    value: float | None = None
    source: Expression | None = None


class Emit(msgspec.Struct, frozen=True):
    type: str
    reason: str
    message: str


class Finalizers(msgspec.Struct, frozen=True):
    add: tuple[str, ...]
    remove: tuple[str, ...]
    empty: bool


class Change(msgspec.Struct, frozen=True):
    """A patch of the selected object or, with ``applies``, of the object that the template describes."""

    template: Template
    type: str = "strategic"
    root: str = ""
    subresource: str = ""
    applies: bool = False


class Remove(msgspec.Struct, frozen=True):
    """Delete the object."""


Step = Emit | Finalizers | Change | Remove


class Stage(msgspec.Struct, frozen=True):
    name: str
    labels: Mapping[str, str]
    annotations: Mapping[str, str]
    requirements: tuple[Requirement, ...]
    weight: Amount
    delay: Amount
    jitter: Amount
    steps: tuple[Step, ...]


def read(document: Object, functions: Functions) -> Stage | None:
    """Parses a Stage; returns None if it has no selector. Raises ``StageError``."""
    spec = _map(document, "spec")
    selector = spec.get("selector")
    if selector is None:
        return None
    delay = _map(spec, "delay")
    return Stage(
        name=document["metadata"]["name"],
        labels=_map(selector, "matchLabels"),
        annotations=_map(selector, "matchAnnotations"),
        requirements=tuple(map(_requirement, _list(selector, "matchExpressions"))),
        weight=Amount(spec.get("weight", 0), _source(spec.get("weightFrom"))),
        delay=_seconds(delay, "duration") if delay else Amount(),
        jitter=_seconds(delay, "jitterDuration"),
        steps=tuple(_steps(_list(spec, "steps") or _next(_map(spec, "next")), functions)),
    )


def _map(of: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    found = of.get(name) or {}
    if not isinstance(found, dict):
        raise StageError(f"{name}: expected an object, found {found!r}")
    return found


def _list(of: Mapping[str, Any], name: str) -> Sequence[Mapping[str, Any]]:
    found = of.get(name) or []
    if not isinstance(found, list) or not all(isinstance(one, dict) for one in found):
        raise StageError(f"{name}: expected a list of objects, found {found!r}")
    return found


def _requirement(given: Mapping[str, Any]) -> Requirement:
    if "cel" in given:
        return Requirement(Expression("cel", str(_map(given, "cel").get("expression", ""))))
    query = _map(given, "jq") or given
    operator, values = query.get("operator", ""), tuple(query.get("values") or ())
    if operator not in OPERATORS:
        raise StageError(f"operator: expected one of {', '.join(OPERATORS)}, found {operator!r}")
    if bool(values) is not operator.endswith("In"):
        raise StageError(f"values: In and NotIn need some, Exists and DoesNotExist have none; found {list(values)}")
    return Requirement(Expression("jq", str(query.get("key", ""))), operator, values)


def _source(given: Mapping[str, Any] | None) -> Expression | None:
    if not given:
        return None
    for language in ("cel", "jq"):
        if language in given:
            return Expression(language, str(_map(given, language).get("expression", "")))
    return Expression("jq", str(given.get("expressionFrom", "")))


def _seconds(delay: Mapping[str, Any], name: str) -> Amount:
    fixed = delay.get(f"{name}Milliseconds")
    if fixed is None and name == "duration":
        fixed = 0
    return Amount(None if fixed is None else fixed / 1000, _source(delay.get(f"{name}From")))


def _next(given: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """The steps of the older field ``next``."""
    steps: list[Mapping[str, Any]] = [{name: given[name]} for name in ("event", "finalizers") if given.get(name)]
    if given.get("patches"):
        steps += [{"patch": patch} for patch in _list(given, "patches")]
    elif given.get("statusTemplate"):
        place = given.get("statusSubresource", "status")
        steps.append({"patch": {"subresource": place, "root": "status", "template": given["statusTemplate"]}})
    return [*steps, {"delete": True}] if given.get("delete") else steps


def _steps(given: Sequence[Mapping[str, Any]], functions: Functions) -> list[Step]:
    steps: list[Step] = []
    for one in given:
        if event := _map(one, "event"):
            steps.append(Emit(*(str(event.get(name, "")) for name in ("type", "reason", "message"))))
        if change := _map(one, "finalizers"):
            names = [tuple(str(item.get("value", "")) for item in _list(change, key)) for key in ("add", "remove")]
            steps.append(Finalizers(names[0], names[1], bool(change.get("empty"))))
        if one.get("delete"):
            steps.append(Remove())
        elif patch := _map(one, "patch"):
            steps.append(_change(patch, "strategic", PATCHES, functions))
        elif apply := _map(one, "apply"):
            steps.append(msgspec.structs.replace(_change(apply, "apply", APPLIES, functions), applies=True))
    return steps


def _change(given: Mapping[str, Any], standard: str, types: tuple[str, ...], functions: Functions) -> Change:
    type = given.get("type") or standard
    if type not in types:
        raise StageError(f"type: expected one of {', '.join(types)}, found {type!r}")
    try:
        template = Template(str(given.get("template", "")).strip(), functions)
    except TemplateError as error:
        raise StageError(f"template: {error}") from error
    return Change(template, type, given.get("root", ""), given.get("subresource", ""))

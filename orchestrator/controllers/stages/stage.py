"""Reads the document of a Stage. The older forms become the newer ones, as in KWOK."""

from collections.abc import Mapping, Sequence
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.gotemplate import Template, TemplateError
from orchestrator.controllers.stages.errors import StageError
from orchestrator.controllers.stages.functions import TemplateFunctions

OPERATORS = ("In", "NotIn", "Exists", "DoesNotExist")
PATCH_STEP_TYPES = ("json", "merge", "strategic")
APPLY_STEP_TYPES = ("apply", "merge", "strategic")


class StageExpression(msgspec.Struct, frozen=True):
    """An expression of a Stage: ``text`` in the language ``jq`` or ``cel``."""

    language: str
    text: str


class StageRequirement(msgspec.Struct, frozen=True):
    """An entry of a Stage's ``matchExpressions``: ``operator`` compares the expression's results with ``values``.

    ``operator`` is "" for a CEL expression, whose result is already true or false.
    """

    expression: StageExpression
    operator: str = ""
    values: tuple[str, ...] = ()


class OverridableValue(msgspec.Struct, frozen=True):
    """A default ``value``, and an optional expression that reads an overriding value from the object."""

    value: float | None = None
    source: StageExpression | None = None


class EventStep(msgspec.Struct, frozen=True):
    type: str
    reason: str
    message: str


class FinalizersStep(msgspec.Struct, frozen=True):
    add: tuple[str, ...]
    remove: tuple[str, ...]
    empty: bool


class PatchStep(msgspec.Struct, frozen=True):
    """A patch of the selected object or, with ``applies``, of the object that the template describes."""

    template: Template
    type: str = "strategic"
    root: str = ""
    subresource: str = ""
    applies: bool = False


class DeleteStep(msgspec.Struct, frozen=True):
    """Delete the object."""


StageStep = EventStep | FinalizersStep | PatchStep | DeleteStep


class Stage(msgspec.Struct, frozen=True):
    name: str
    labels: Mapping[str, str]
    annotations: Mapping[str, str]
    requirements: tuple[StageRequirement, ...]
    weight: OverridableValue
    delay: OverridableValue
    jitter: OverridableValue
    steps: tuple[StageStep, ...]


def parse_stage(document: Object, functions: TemplateFunctions) -> Stage | None:
    """Parses a Stage; returns None if it has no selector. Raises ``StageError``."""
    spec = _get_object_field(document, "spec")
    selector = spec.get("selector")
    if selector is None:
        return None
    delay = _get_object_field(spec, "delay")
    return Stage(
        name=document["metadata"]["name"],
        labels=_get_object_field(selector, "matchLabels"),
        annotations=_get_object_field(selector, "matchAnnotations"),
        requirements=tuple(map(_parse_requirement, _get_list_field(selector, "matchExpressions"))),
        weight=OverridableValue(spec.get("weight", 0), _parse_value_source(spec.get("weightFrom"))),
        delay=_parse_duration(delay, "duration") if delay else OverridableValue(),
        jitter=_parse_duration(delay, "jitterDuration"),
        steps=tuple(
            _parse_steps(
                _get_list_field(spec, "steps") or _convert_legacy_next(_get_object_field(spec, "next")), functions
            )
        ),
    )


def _get_object_field(parent: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    value = parent.get(name) or {}
    if not isinstance(value, dict):
        raise StageError(f"{name}: expected an object, found {value!r}")
    return value


def _get_list_field(parent: Mapping[str, Any], name: str) -> Sequence[Mapping[str, Any]]:
    value = parent.get(name) or []
    if not isinstance(value, list) or not all(isinstance(item, dict) for item in value):
        raise StageError(f"{name}: expected a list of objects, found {value!r}")
    return value


def _parse_requirement(document: Mapping[str, Any]) -> StageRequirement:
    if "cel" in document:
        return StageRequirement(StageExpression("cel", str(_get_object_field(document, "cel").get("expression", ""))))
    query = _get_object_field(document, "jq") or document
    operator, values = query.get("operator", ""), tuple(query.get("values") or ())
    if operator not in OPERATORS:
        raise StageError(f"operator: expected one of {', '.join(OPERATORS)}, found {operator!r}")
    if bool(values) is not operator.endswith("In"):
        raise StageError(f"values: In and NotIn need some, Exists and DoesNotExist have none; found {list(values)}")
    return StageRequirement(StageExpression("jq", str(query.get("key", ""))), operator, values)


def _parse_value_source(document: Mapping[str, Any] | None) -> StageExpression | None:
    if not document:
        return None
    for language in ("cel", "jq"):
        if language in document:
            return StageExpression(language, str(_get_object_field(document, language).get("expression", "")))
    return StageExpression("jq", str(document.get("expressionFrom", "")))


def _parse_duration(delay: Mapping[str, Any], name: str) -> OverridableValue:
    fixed = delay.get(f"{name}Milliseconds")
    if fixed is None and name == "duration":
        fixed = 0
    return OverridableValue(None if fixed is None else fixed / 1000, _parse_value_source(delay.get(f"{name}From")))


def _convert_legacy_next(document: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """The steps of the older field ``next``."""
    steps: list[Mapping[str, Any]] = [{name: document[name]} for name in ("event", "finalizers") if document.get(name)]
    if document.get("patches"):
        steps += [{"patch": patch} for patch in _get_list_field(document, "patches")]
    elif document.get("statusTemplate"):
        subresource = document.get("statusSubresource", "status")
        steps.append({"patch": {"subresource": subresource, "root": "status", "template": document["statusTemplate"]}})
    return [*steps, {"delete": True}] if document.get("delete") else steps


def _parse_steps(documents: Sequence[Mapping[str, Any]], functions: TemplateFunctions) -> list[StageStep]:
    steps: list[StageStep] = []
    for document in documents:
        if event := _get_object_field(document, "event"):
            steps.append(EventStep(*(str(event.get(name, "")) for name in ("type", "reason", "message"))))
        if change := _get_object_field(document, "finalizers"):
            names = [
                tuple(str(item.get("value", "")) for item in _get_list_field(change, key)) for key in ("add", "remove")
            ]
            steps.append(FinalizersStep(names[0], names[1], bool(change.get("empty"))))
        if document.get("delete"):
            steps.append(DeleteStep())
        elif patch := _get_object_field(document, "patch"):
            steps.append(_parse_patch_step(patch, "strategic", PATCH_STEP_TYPES, functions))
        elif apply := _get_object_field(document, "apply"):
            steps.append(
                msgspec.structs.replace(_parse_patch_step(apply, "apply", APPLY_STEP_TYPES, functions), applies=True)
            )
    return steps


def _parse_patch_step(
    document: Mapping[str, Any], default_type: str, types: tuple[str, ...], functions: TemplateFunctions
) -> PatchStep:
    patch_type = document.get("type") or default_type
    if patch_type not in types:
        raise StageError(f"type: expected one of {', '.join(types)}, found {patch_type!r}")
    try:
        template = Template(str(document.get("template", "")).strip(), functions)
    except TemplateError as error:
        raise StageError(f"template: {error}") from error
    return PatchStep(template, patch_type, document.get("root", ""), document.get("subresource", ""))

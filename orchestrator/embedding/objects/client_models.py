"""Converts the models of client libraries to the dicts of the API, without importing these libraries."""

import re
from collections.abc import Mapping
from datetime import UTC, datetime
from types import NoneType
from typing import Any, Protocol, runtime_checkable

from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.encoded import Object
from orchestrator.embedding.fields import Fields, get_original

MODEL_NAME = re.compile(r"(?P<group>[A-Za-z]*?)(?P<version>V\d+(?:(?:alpha|beta)\d+)?)(?P<kind>\w+?)(?P<list>List)?")
"""The class names of the official client, such as ``V1Pod``, ``V1PodList`` and ``EventsV1Event``."""
_SCALARS = str, int, float, NoneType


@runtime_checkable
class Model(Protocol):
    """An object of kubernetes, kubernetes_asyncio, lightkube or kr8s."""

    def to_dict(self) -> Any: ...


def convert_object(obj: Mapping[str, Any] | Model) -> Object:
    """The dict for a whole object. A model of the official client may omit its apiVersion and kind."""
    if isinstance(obj, Fields) and get_original(obj) is not None:
        return obj  # ``apply_object`` needs this very object, and converts the models in it.
    identity = _infer_identity(type(obj).__name__) if hasattr(type(obj), "attribute_map") else {}
    return identity | dict(convert_models(obj))


def convert_models(value: Any) -> Any:
    """A copy of ``value`` with a dict in place of each model, and text in place of each time."""
    if isinstance(value, _SCALARS):
        return value
    if isinstance(value, (dict, Mapping)):
        return {name: convert_models(child) for name, child in value.items()}
    if isinstance(value, (list, tuple)):
        return [convert_models(child) for child in value]
    if isinstance(value, datetime):
        return value.astimezone(UTC).isoformat().replace("+00:00", "Z")
    if names := getattr(type(value), "attribute_map", None):  # The official ``to_dict`` has Python's names.
        children = {name: getattr(value, attribute) for attribute, name in names.items()}
        return {name: convert_models(child) for name, child in children.items() if child is not None}
    return convert_models(value.to_dict()) if isinstance(value, Model) else value


def _infer_identity(class_name: str) -> Object:
    if (parts := MODEL_NAME.fullmatch(class_name)) is None:
        return {}
    for resource in load_schema().resources:
        is_in_group = (resource.group or "core").startswith(parts["group"].lower())
        if is_in_group and (resource.version, resource.kind) == (parts["version"].lower(), parts["kind"]):
            return {"apiVersion": resource.api_version, "kind": resource.kind + (parts["list"] or "")}
    return {}

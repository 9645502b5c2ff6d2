"""Works out the requests of a Stage's steps. Pure."""

from __future__ import annotations

from typing import Any

import yaml

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.gotemplate import TemplateError
from orchestrator.client import requests
from orchestrator.client.kinds import Kind, kind_for
from orchestrator.client.protocol import Options, PatchType, Request, Want
from orchestrator.client.view import View
from orchestrator.controllers.stages.errors import StageError
from orchestrator.controllers.stages.stage import Change, Finalizers, Remove

MANAGER = "kwok"
PATCH_TYPES = {"json": PatchType.JSON, "merge": PatchType.MERGE, "strategic": PatchType.STRATEGIC}


class _Loader(getattr(yaml, "CSafeLoader", yaml.SafeLoader)):  # type: ignore[misc]
    """A YAML loader that leaves timestamps as strings, as they are in JSON."""


_Loader.yaml_implicit_resolvers = {
    first: [(tag, pattern) for tag, pattern in held if tag != "tag:yaml.org,2002:timestamp"]
    for first, held in yaml.SafeLoader.yaml_implicit_resolvers.items()
}


def request(kind: Kind, view: View, obj: Object, step: Finalizers | Change | Remove) -> Request | None:
    """The API request for one step; None if there is nothing to change.

    ``obj`` is the decoded object of ``view``. Raises ``StageError``.
    """
    match step:
        case Remove():
            return requests.delete(kind, view.name, view.namespace, uid=view.uid, grace_seconds=0)
        case Finalizers():
            return _finalizers(kind, view, step)
    document = render(step, obj)
    if step.applies:
        return _apply(view, document, step)
    if step.root:
        document = _below(step, document)
    if not document:
        return None
    return requests.patch(
        kind, view.name, view.namespace, document,
        patch_type=PATCH_TYPES[step.type], subresource=step.subresource, options=Options(field_manager=MANAGER),
        want=Want.REVISION,
    )  # fmt: skip


def render(change: Change, obj: Object) -> Any:
    try:
        text = change.template.render(obj)
        return yaml.load(text, Loader=_Loader)
    except TemplateError as error:
        raise StageError(f"template: {error}") from error
    except yaml.YAMLError as error:
        raise StageError(f"the text of the template is not YAML: {' '.join(str(error).split())}") from error


def _below(change: Change, document: Any) -> Any:
    if change.type != "json":
        return {change.root: document}
    if not isinstance(document, list):
        raise StageError(f"expected a list of operations, found {type(document).__name__}")
    return [{**operation, "path": f"/{change.root}{operation.get('path', '')}"} for operation in document]


def _finalizers(kind: Kind, view: View, step: Finalizers) -> Request | None:
    held = list(view.meta.finalizers)
    left = [] if step.empty else [name for name in held if name not in step.remove]
    wanted = [*left, *(name for name in step.add if name not in left)]
    if wanted == held:
        return None
    change = {"metadata": {"finalizers": wanted or None, "uid": view.uid}}
    return requests.patch(kind, view.name, view.namespace, change, want=Want.REVISION)


def _apply(view: View, document: Any, step: Change) -> Request:
    """Server-side apply, or a patch, of the object that the template describes. It is in the same namespace if none is
    named."""
    if not isinstance(document, dict) or not isinstance(document.get("metadata"), dict):
        raise StageError("apply: expected the text of an object with metadata")
    kind = kind_for(str(document.get("apiVersion")), str(document.get("kind")))
    if kind is None:
        raise StageError(f"apply: unknown kind {document.get('kind')} in {document.get('apiVersion')}")
    meta = document["metadata"]
    if kind.namespaced:
        document["metadata"] = meta = {"namespace": view.namespace or "default", **meta}
    if step.type == "apply":
        return requests.apply(kind, document, manager=MANAGER, force=True, subresource=step.subresource)
    name, namespace = str(meta.get("name")), str(meta.get("namespace", ""))
    return requests.patch(
        kind, name, namespace, document, patch_type=PATCH_TYPES[step.type], subresource=step.subresource
    )

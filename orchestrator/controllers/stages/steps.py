"""Works out the requests of a Stage's steps. Pure."""

from typing import Any

import yaml

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.gotemplate import TemplateError
from orchestrator.client import requests
from orchestrator.client.kinds import Kind, find_kind
from orchestrator.client.protocol import Options, PatchType, Request, ResponseDetail
from orchestrator.client.view import View
from orchestrator.controllers.stages.errors import StageError
from orchestrator.controllers.stages.stage import DeleteStep, FinalizersStep, PatchStep

MANAGER = "kwok"
PATCH_TYPES = {"json": PatchType.JSON, "merge": PatchType.MERGE, "strategic": PatchType.STRATEGIC}


class _StringTimestampLoader(getattr(yaml, "CSafeLoader", yaml.SafeLoader)):  # type: ignore[misc]
    """A YAML loader that leaves timestamps as strings, as they are in JSON."""


_StringTimestampLoader.yaml_implicit_resolvers = {
    first: [(tag, pattern) for tag, pattern in resolvers if tag != "tag:yaml.org,2002:timestamp"]
    for first, resolvers in yaml.SafeLoader.yaml_implicit_resolvers.items()
}


def build_step_request(
    kind: Kind, view: View, obj: Object, step: FinalizersStep | PatchStep | DeleteStep
) -> Request | None:
    """The API request for one step; None if there is nothing to change.

    ``obj`` is the decoded object of ``view``. Raises ``StageError``.
    """
    match step:
        case DeleteStep():
            return requests.delete(kind, view.name, view.namespace, uid=view.uid, grace_seconds=0)
        case FinalizersStep():
            return _build_finalizers_patch(kind, view, step)
    document = render_template(step, obj)
    if step.applies:
        return _build_apply_request(view, document, step)
    if step.root:
        document = _nest_under_root(step, document)
    if not document:
        return None
    return requests.patch(
        kind, view.name, view.namespace, document,
        patch_type=PATCH_TYPES[step.type], subresource=step.subresource, options=Options(field_manager=MANAGER),
        want=ResponseDetail.REVISION,
    )  # fmt: skip


def render_template(change: PatchStep, obj: Object) -> Any:
    try:
        text = change.template.render(obj)
        return yaml.load(text, Loader=_StringTimestampLoader)
    except TemplateError as error:
        raise StageError(f"template: {error}") from error
    except yaml.YAMLError as error:
        raise StageError(f"the text of the template is not YAML: {' '.join(str(error).split())}") from error


def _nest_under_root(change: PatchStep, document: Any) -> Any:
    if change.type != "json":
        return {change.root: document}
    if not isinstance(document, list):
        raise StageError(f"expected a list of operations, found {type(document).__name__}")
    return [{**operation, "path": f"/{change.root}{operation.get('path', '')}"} for operation in document]


def _build_finalizers_patch(kind: Kind, view: View, step: FinalizersStep) -> Request | None:
    current = list(view.meta.finalizers)
    remaining = [] if step.empty else [name for name in current if name not in step.remove]
    desired = [*remaining, *(name for name in step.add if name not in remaining)]
    if desired == current:
        return None
    metadata: Object = {"uid": view.uid, "$deleteFromPrimitiveList/finalizers": sorted({*current} - {*desired})}
    if step.add:
        metadata |= {
            "finalizers": [name for name in desired if name in step.add],
            "$setElementOrder/finalizers": desired,
        }
    return requests.patch(kind, view.name, view.namespace, {"metadata": metadata}, patch_type=PatchType.STRATEGIC)


def _build_apply_request(view: View, document: Any, step: PatchStep) -> Request:
    """Server-side apply, or a patch, of the object that the template describes. It is in the same namespace if none is
    named."""
    if not isinstance(document, dict) or not isinstance(document.get("metadata"), dict):
        raise StageError("apply: expected the text of an object with metadata")
    kind = find_kind(str(document.get("apiVersion")), str(document.get("kind")))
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

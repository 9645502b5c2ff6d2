"""Finds in the source what the stories must call, so that a new write or runtime method cannot escape the sweep."""

import ast
import inspect
from pathlib import Path

import orchestrator
from orchestrator.client import kinds
from orchestrator.kubelet.runtime.runtime import ResizableRuntime, Runtime

COMPONENTS = ("controllers", "scheduler", "kubelet", "network")
VERBS = {
    **{verb: verb for verb in ("create", "update", "patch", "delete")},
    "create_sub": "create",
    "update_status": "update",
    "apply": "patch",
    "patch_status": "patch",
    "delete_collection": "deletecollection",
}
"""The verb of each function that builds or sends a write."""
RUNTIME_METHODS = [
    name
    for interface in (Runtime, ResizableRuntime)
    for name, _ in inspect.getmembers(interface, inspect.isfunction)
    if not name.startswith("_")
]
REAL_TIME_WRITES = {
    "ingress": ["patch ingresses/status"],
    "gateway": ["patch services", "patch endpointslices", "patch gateways/status"],
    "csi": ["create csinodes", "patch csinodes"],
    "dra": ["deletecollection resourceslices"],
    "certificate": ["create podcertificaterequests"],
}
"""The writes that ``test_real_time.py`` fails."""


def find_writes():
    """The file of each write, such as "update deployments/status", whose kind the source names."""
    root = Path(orchestrator.__file__).parent
    return {
        write: str(path.relative_to(root))
        for component in COMPONENTS
        for path in sorted((root / component).rglob("*.py"))
        for write in iter_writes(ast.parse(path.read_text()))
    }


def iter_writes(module):
    for statement in module.body:
        own_kind = _find_keyword(statement, "kind") if isinstance(statement, ast.ClassDef) else None
        for call in ast.walk(statement):
            if not isinstance(call, ast.Call) or not call.args or (function := _get_name(call.func)) not in VERBS:
                continue
            kind_name = _get_name(own_kind if ast.unparse(call.args[0]) == "self.kind" else call.args[0])
            if isinstance(kind := getattr(kinds, kind_name, None), kinds.Kind):
                argument = call.args[3] if function == "create_sub" else _find_keyword(call, "subresource")
                subresource = "status" if function.endswith("_status") else getattr(argument, "value", "")
                yield f"{VERBS[function]} {kind.resource}/{subresource}".rstrip("/")


def _get_name(node):
    return getattr(node, "id", "") or getattr(node, "attr", "")


def _find_keyword(node, name):
    return next((keyword.value for keyword in node.keywords if keyword.arg == name), None)

"""Applies and updates a Deployment as different field managers."""

from typing import Any

from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.managed_fields.apply import apply, update_managed_fields

TYPE = load_schema().type("apps", "v1", "Deployment")
NOW = 1_767_323_045.0


def deployment(**spec: Any) -> dict[str, Any]:
    template = {"spec": {"containers": [{"name": "c", "image": "busybox"}]}}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "x", "namespace": "d"},
        "spec": {"template": template, **spec},
    }


def apply_as(live: Any, body: Any, manager: str, force: bool = False, now: float = NOW) -> Any:
    return apply(live, body, TYPE, manager, force=force, version="apps/v1", now=now)


def update_as(live: Any, new: Any, manager: str, **options: Any) -> Any:
    entries = update_managed_fields(live, new, TYPE, manager, version="apps/v1", now=NOW, **options)
    return {**new, "metadata": {**new["metadata"], "managedFields": entries}}


def fields_by_manager(obj: Any) -> dict[str, Any]:
    return {entry["manager"]: entry["fieldsV1"] for entry in obj["metadata"]["managedFields"]}

"""Keeps the specs of the FlowSchemas and priority levels that the API server depends on."""

from orchestrator.api.table_cells import name_of
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.field import invalid
from orchestrator.apiserver.bootstrap.flow_control import build_flow_control_objects
from orchestrator.apiserver.writes.write import Write

MANDATORY_NAMES = ("exempt", "catch-all")


def check_mandatory_spec(write: Write) -> None:
    """Raises Invalid if the write gives a mandatory object another spec. Only ``spec.exempt`` is free."""
    assert write.new is not None
    resource, name, spec = write.resource, name_of(write.new), write.new.get("spec") or {}
    if name not in MANDATORY_NAMES or (write.old is not None and write.old.get("spec") == spec):
        return
    fixed = next(obj for obj in build_flow_control_objects() if (obj["kind"], name_of(obj)) == (resource.kind, name))
    if spec | {"exempt": None} != fixed["spec"] | {"exempt": None}:
        error = invalid("spec", spec, f"spec of '{name}' must equal the fixed value")
        raise errors.invalid(resource.group, resource.kind, name, [error])

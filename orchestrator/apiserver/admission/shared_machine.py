"""Warns of pods that were written for the separate nodes of kind, but share the network of the user's machine."""

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.features.fields import EMBEDDED_SPECS, POD_SPEC
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.writes.write import Operation, Write

SPEC_PATHS = EMBEDDED_SPECS[POD_SPEC]
WARNING = (
    "all nodes share this machine's network, so only one pod can listen on each port; "
    "`podium node-image` builds separate nodes for the real kind"
)


def may_reach_machine(operation: Operation, resource: Resource, subresource: str) -> bool:
    is_write = operation in (Operation.CREATE, Operation.UPDATE) and not subresource
    return is_write and resource.kind in SPEC_PATHS and not isinstance(resource, CustomResource)


def warn_of_sharing(write: Write) -> None:
    """An update gets the warning only if the stored object lacks the field."""
    field = SPEC_PATHS[write.resource.kind]
    if _uses_host_network(write.new or {}, field) and not _uses_host_network(write.old or {}, field):
        write.call.warnings.append(f"{field}.hostNetwork: {WARNING}")


def _uses_host_network(obj: Object, field: str) -> bool:
    for key in field.split("."):
        obj = obj.get(key) or {}
    return bool(obj.get("hostNetwork"))

"""Warns of what the cluster stores without effect: the fields in ``api.features.gaps``, and NetworkPolicies."""

from collections.abc import Callable

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.features.gaps import RESIZE, FieldGaps
from orchestrator.api.schema import Resource
from orchestrator.apiserver.writes.write import Operation, Write


class GapWarnings:
    def __init__(self, gates: frozenset[str], runtime: str) -> None:
        self._gaps = FieldGaps(gates, runtime)

    def handles(self, operation: Operation, resource: Resource, subresource: str) -> bool:
        if operation not in (Operation.CREATE, Operation.UPDATE) or isinstance(resource, CustomResource):
            return False
        return subresource in ("", RESIZE) and self._gaps.has_gaps(subresource or resource.kind)

    def warn(self, write: Write) -> None:
        """An update of metadata alone, such as the removal of a finalizer, gets no warning."""
        new, old = write.new, write.old
        assert new is not None
        if old is None or any(value != old.get(key) for key, value in new.items() if key != "metadata"):
            write.call.warnings.extend(self._gaps.list_warnings(write.call.subresource or write.resource.kind, new))


def warn_of_unenforced_policy(find_gap: Callable[[], str], write: Write) -> None:
    if reason := find_gap():
        write.call.warnings.append(f"this NetworkPolicy is stored, but not enforced: {reason}")

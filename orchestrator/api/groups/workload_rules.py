"""The rules of the kinds that hold a pod spec or scale one."""

from __future__ import annotations

from dataclasses import dataclass

from orchestrator.api.strategy import Rules
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError


def inherit_template_labels(new: Object, old: Object) -> None:
    """A Job or ReplicationController whose labels a status write removes gets those of its template, its default."""
    labels = ((old["spec"].get("template") or {}).get("metadata") or {}).get("labels")
    if labels and not new["metadata"].get("labels"):
        new["metadata"]["labels"] = labels


@dataclass(frozen=True, slots=True, kw_only=True)
class WorkloadRules(Rules):
    def validate_update(self, new: Object, old: Object) -> list[FieldError]:
        """An update may keep the errors of the stored object, which an earlier version of Podium accepted."""
        errors = Rules.validate_update(self, new, old)
        stored = self.check(old) if errors else []
        return [error for error in errors if error not in stored]

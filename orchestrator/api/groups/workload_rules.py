"""The rules of the kinds that hold a pod spec or scale one."""

from dataclasses import dataclass

from orchestrator.api.strategy import Rules
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError

INHERITS_TEMPLATE_LABELS = ("Job", "ReplicationController")


def inherit_template_labels(new: Object, source: Object) -> None:
    """Give a Job or ReplicationController without labels its default, the labels of the template in ``source``."""
    labels = ((source.get("spec", {}).get("template") or {}).get("metadata") or {}).get("labels")
    if labels and not new["metadata"].get("labels"):
        new["metadata"]["labels"] = labels


def default_stored_labels(new: Object, old: Object) -> None:
    """Kubernetes sets defaults again when it reads an object back, unless the write has removed the object."""
    if "deletionTimestamp" not in new["metadata"] or new["metadata"].get("finalizers"):
        inherit_template_labels(new, old)


@dataclass(frozen=True, slots=True, kw_only=True)
class WorkloadRules(Rules):
    def validate_update(self, new: Object, old: Object) -> list[FieldError]:
        """An update may keep the errors of the stored object, which an earlier version of Podium accepted."""
        errors = Rules.validate_update(self, new, old)
        stored = self.check(old) if errors else []
        return [error for error in errors if error not in stored]

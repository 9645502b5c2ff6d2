"""``pods/ephemeralcontainers``: containers for debugging, which can be added to a pod but not removed."""

from orchestrator.api.pod.validation import validate_changed_pod
from orchestrator.api.strategy import restore_user_metadata
from orchestrator.apimachinery.differences import format_refused_changes
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, forbidden
from orchestrator.apimachinery.meta import MIRROR

FIELD = "ephemeralContainers"
PATH = Path("spec").child(FIELD)


def keep_only_ephemeral_changes(obj: Object, old: Object) -> None:
    """Reset metadata and spec of ``obj`` to those of ``old``, except for the ephemeral containers."""
    restore_user_metadata(obj, old)
    sent = (obj.get("spec") or {}).get(FIELD)
    spec = {key: value for key, value in old["spec"].items() if key != FIELD}
    obj["spec"] = spec | ({FIELD: sent} if sent else {})


def validate_ephemeral(obj: Object, old: Object) -> list[FieldError]:
    if MIRROR in (old["metadata"].get("annotations") or {}):
        return [forbidden("[]", "static pods do not support ephemeral containers")]
    field_errors = validate_changed_pod(obj, old)
    after = {entry.get("name"): entry for entry in obj["spec"].get(FIELD) or ()}
    for position, container in enumerate(old["spec"].get(FIELD) or ()):
        name = container["name"]
        if name not in after:
            field_errors.append(forbidden(PATH, f'existing ephemeral containers "{name}" may not be removed\n'))
        elif after[name] != container:
            changes = format_refused_changes(container, after[name], PATH.index(position))
            field_errors.append(forbidden(PATH, f'existing ephemeral containers "{name}" may not be changed{changes}'))
    return field_errors

"""Priority: resolves a pod's PriorityClass, or the default one, to its priority."""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import Mirror
from orchestrator.apiserver.writes.write import Write

GROUP = "scheduling.k8s.io"


def set_priority(mirror: Mirror, write: Write) -> None:
    obj = write.new
    assert obj is not None
    spec = obj["spec"]
    if write.old is not None:
        _keep(spec, write.old["spec"])
        return
    name = spec.get("priorityClassName", "")
    chosen = _named(mirror, write, name) if name else _default(mirror)
    value, policy = 0, "PreemptLowerPriority"
    if chosen is not None:
        spec["priorityClassName"] = chosen["metadata"]["name"]
        value, policy = chosen.get("value", 0), chosen.get("preemptionPolicy", policy)
    _agree(write, "priority", spec.get("priority"), value)
    spec["priority"] = value
    _agree(write, "preemptionPolicy", spec.get("preemptionPolicy"), policy)
    spec["preemptionPolicy"] = policy


def _keep(spec: Object, old: Object) -> None:
    """Restore the fields that this plugin set on creation, if an update omits them."""
    for field in ("priority", "preemptionPolicy"):
        if spec.get(field) is None and old.get(field) is not None:
            spec[field] = old[field]


def _named(mirror: Mirror, write: Write, name: str) -> Object:
    found = mirror.get(object_key(GROUP, "priorityclasses", "", name))
    if found is None:
        raise write.forbidden(f"no PriorityClass with name {name} was found")
    return found


def _default(mirror: Mirror) -> Object | None:
    """The default class. If a race created two, the one with the lower value counts, as upstream."""
    defaults = [one for one in mirror.items(GROUP, "priorityclasses") if one.get("globalDefault")]
    return min(defaults, key=lambda one: one.get("value", 0), default=None)


def _agree(write: Write, field: str, found: object, computed: object) -> None:
    """Raises Forbidden when the pod names another value than its class gives."""
    if found is None or found == computed:
        return
    what = "integer value of priority" if field == "priority" else "string value of PreemptionPolicy"
    raise write.forbidden(
        f"the {what} ({found}) must not be provided in pod spec; "
        f"priority admission controller computed {computed} from the given PriorityClass name"
    )

"""Priority: resolves a pod's PriorityClass, or the default one, to its priority."""

from orchestrator.api.reason import Reason
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Write

GROUP = "scheduling.k8s.io"


def set_priority(mirror: ObjectMirror, write: Write) -> None:
    obj = write.new
    assert obj is not None
    spec = obj["spec"]
    if write.old is not None:
        _restore_priority_fields(spec, write.old["spec"])
        return
    name = spec.get("priorityClassName", "")
    priority_class = _get_priority_class(mirror, write, name) if name else _find_default_class(mirror)
    value, policy = 0, "PreemptLowerPriority"
    if priority_class is not None:
        spec["priorityClassName"] = priority_class["metadata"]["name"]
        value, policy = priority_class.get("value", 0), priority_class.get("preemptionPolicy", policy)
    _require_computed_value(write, "priority", spec.get("priority"), value)
    spec["priority"] = value
    _require_computed_value(write, "preemptionPolicy", spec.get("preemptionPolicy"), policy)
    spec["preemptionPolicy"] = policy


def check_single_default(mirror: ObjectMirror, write: Write) -> None:
    """Check that a PriorityClass does not become a second global default. Raises Forbidden."""
    assert write.new is not None
    default_class = _find_default_class(mirror) if write.new.get("globalDefault") else None
    if default_class is None:
        return
    name = default_class["metadata"]["name"]
    if write.old is None or name != write.name:
        raise write.forbidden(f"PriorityClass {name} is already marked as default. Only one default can exist")


def _restore_priority_fields(spec: Object, old: Object) -> None:
    """Restore the fields that this plugin set on creation, if an update omits them."""
    for field in ("priority", "preemptionPolicy"):
        if spec.get(field) is None and old.get(field) is not None:
            spec[field] = old[field]


def _get_priority_class(mirror: ObjectMirror, write: Write, name: str) -> Object:
    priority_class = mirror.get(object_key(GROUP, "priorityclasses", "", name))
    if priority_class is None:
        remedy = f"Create priorityclass/{name}, or correct the name."
        decision = Reason("the pod names that class", "spec.priorityClassName", remedy=remedy)
        raise write.forbidden(f"no PriorityClass with name {name} was found", decision)
    return priority_class


def _find_default_class(mirror: ObjectMirror) -> Object | None:
    """The default class. If a race created two, the one with the lower value counts, as upstream."""
    defaults = [
        priority_class
        for priority_class in mirror.items(GROUP, "priorityclasses")
        if priority_class.get("globalDefault")
    ]
    return min(defaults, key=lambda priority_class: priority_class.get("value", 0), default=None)


def _require_computed_value(write: Write, field: str, specified: object, computed: object) -> None:
    """Checks that the pod does not name another value than its class gives. Raises Forbidden otherwise."""
    if specified is None or specified == computed:
        return
    description = "integer value of priority" if field == "priority" else "string value of PreemptionPolicy"
    raise write.forbidden(
        f"the {description} ({specified}) must not be provided in pod spec; "
        f"priority admission controller computed {computed} from the given PriorityClass name"
    )

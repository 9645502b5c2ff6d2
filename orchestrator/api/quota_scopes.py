"""Whether the scopes of a ResourceQuota include an object: pods and claims have scopes, other kinds have none. Pure."""

from collections.abc import Collection, Iterator

from orchestrator.api.pod.qos import qos_class
from orchestrator.apimachinery.encoded import Object


def is_in_quota_scope(quota: Object, kind: str, spec: Object, status: Object) -> bool:
    """Whether the scopes of a quota include an object.

    ``quota`` is the quota's spec; ``kind``, ``spec`` and ``status`` are those of the object.
    """
    terms = list((quota.get("scopeSelector") or {}).get("matchExpressions") or ())
    terms += [{"scopeName": scope, "operator": "Exists"} for scope in quota.get("scopes") or ()]
    if kind == "Pod":
        return all(_includes_pod(term, spec) for term in terms)
    if kind == "PersistentVolumeClaim":
        return all(_includes_claim(term, spec, status) for term in terms)
    return not terms


def _includes_pod(term: Object, spec: Object) -> bool:
    match term["scopeName"]:
        case "Terminating":
            return spec.get("activeDeadlineSeconds") is not None
        case "NotTerminating":
            return spec.get("activeDeadlineSeconds") is None
        case "BestEffort":
            return qos_class(spec) == "BestEffort"
        case "NotBestEffort":
            return qos_class(spec) != "BestEffort"
        case "PriorityClass":
            return _term_matches_names(term, {spec["priorityClassName"]} if spec.get("priorityClassName") else set())
        case "CrossNamespacePodAffinity":
            return any(
                affinity_term.get("namespaces") or affinity_term.get("namespaceSelector") is not None
                for affinity_term in _iter_pod_affinity_terms(spec)
            )
    return False


def _includes_claim(term: Object, spec: Object, status: Object) -> bool:
    return term["scopeName"] == "VolumeAttributesClass" and _term_matches_names(
        term, collect_attributes_classes(spec, status)
    )


def collect_attributes_classes(spec: Object, status: Object) -> set[str]:
    """The VolumeAttributesClasses of a claim: the wanted one, the current one, and the one it is changed to."""
    changing = (status.get("modifyVolumeStatus") or {}).get("targetVolumeAttributesClassName")
    names = (spec.get("volumeAttributesClassName"), status.get("currentVolumeAttributesClassName"), changing)
    return {name for name in names if name}


def _term_matches_names(term: Object, names: Collection[str]) -> bool:
    values = term.get("values") or ()
    match term["operator"]:
        case "In":
            return any(name in values for name in names)
        case "NotIn":
            return not names or any(name not in values for name in names)
        case "DoesNotExist":
            return not names
    return bool(names)


def _iter_pod_affinity_terms(spec: Object) -> Iterator[Object]:
    affinity = spec.get("affinity") or {}
    for kind in ("podAffinity", "podAntiAffinity"):
        terms = affinity.get(kind) or {}
        yield from terms.get("requiredDuringSchedulingIgnoredDuringExecution") or ()
        for weighted in terms.get("preferredDuringSchedulingIgnoredDuringExecution") or ():
            yield weighted["podAffinityTerm"]

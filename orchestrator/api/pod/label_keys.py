"""Merges ``matchLabelKeys`` of a new pod into its selectors, so that the scheduler needs to read only selectors."""

from collections.abc import Iterator

from orchestrator.apimachinery.encoded import Object

_REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
_PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"


def merge_label_keys(pod: Object) -> None:
    """Changes affinity terms and spread constraints in place, with the values of the pod's own labels."""
    spec, labels = pod["spec"], pod["metadata"].get("labels") or {}
    for term in _iter_affinity_terms(spec.get("affinity") or {}):
        _merge_keys_into_selector(term, "matchLabelKeys", "In", labels)
        _merge_keys_into_selector(term, "mismatchLabelKeys", "NotIn", labels)
    for constraint in spec.get("topologySpreadConstraints") or ():
        _merge_keys_into_selector(constraint, "matchLabelKeys", "In", labels)


def _iter_affinity_terms(affinity: Object) -> Iterator[Object]:
    for key in ("podAffinity", "podAntiAffinity"):
        part = affinity.get(key) or {}
        yield from part.get(_REQUIRED) or ()
        for weighted in part.get(_PREFERRED) or ():
            if weighted.get("podAffinityTerm"):
                yield weighted["podAffinityTerm"]


def _merge_keys_into_selector(holder: Object, field: str, operator: str, labels: Object) -> None:
    keys = holder.get(field)
    selector = holder.get("labelSelector")
    if not keys or selector is None:
        return
    requirements = [{"key": key, "operator": operator, "values": [labels[key]]} for key in keys if key in labels]
    if requirements:
        selector["matchExpressions"] = [*(selector.get("matchExpressions") or ()), *requirements]

"""Terms that select other pods: inter-pod affinity and topology spread constraints.

Each term has a ``key``, a canonical string: pods with equal terms share the counts that are kept for them.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

import orjson

from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import Selector, from_label_selector

SELECTOR_CACHE = 4096
"""The most parsed label selectors that are cached."""

HOSTNAME = "kubernetes.io/hostname"
ZONE = "topology.kubernetes.io/zone"

Labels = Mapping[str, str]
NamespaceLabels = Callable[[str], Labels]


@dataclass(frozen=True, slots=True)
class PodSelector:
    """Selects pods by namespace and labels. ``key`` identifies the selector."""

    key: str
    namespaces: frozenset[str]
    namespace_selector: Selector | None = field(compare=False)
    selector: Selector | None = field(compare=False)
    """A term whose selector is None matches no pod."""

    @property
    def only_namespace(self) -> str | None:
        """The namespace of all matching pods; None if there can be several."""
        return next(iter(self.namespaces)) if len(self.namespaces) == 1 and self.namespace_selector is None else None

    def matches(self, namespace: str, labels: Labels, namespace_labels: NamespaceLabels) -> bool:
        if self.selector is None or not self.selector.matches(labels):
            return False
        if namespace in self.namespaces:
            return True
        return self.namespace_selector is not None and self.namespace_selector.matches(namespace_labels(namespace))


@dataclass(frozen=True, slots=True)
class PodTerm:
    """One (anti-)affinity term: pods that ``pods`` selects, in the same domain of ``topology``. Required terms have
    weight 0."""

    pods: PodSelector
    topology: str
    weight: int = 0


@dataclass(frozen=True, slots=True)
class SpreadRule:
    """One topology spread constraint. It counts pods in the pod's own namespace."""

    pods: PodSelector
    topology: str
    max_skew: int
    hard: bool
    min_domains: int
    honor_affinity: bool
    honor_taints: bool
    self_matching: bool
    """Whether the selector matches the pod itself."""
    counting: bool
    """False for an empty selector: it matches the pod itself but counts no other (upstream's
    ``countPodsMatchSelector``)."""


@dataclass(frozen=True, slots=True)
class PodTerms:
    """The inter-pod affinity terms of one pod."""

    affinity: tuple[PodTerm, ...] = ()
    anti_affinity: tuple[PodTerm, ...] = ()
    preferred: tuple[PodTerm, ...] = ()
    """Anti-affinity terms have a negative weight."""

    def __bool__(self) -> bool:
        return bool(self.affinity or self.anti_affinity or self.preferred)


def read_affinity_terms(spec: Object, namespace: str, labels: Labels) -> PodTerms:
    affinity = spec.get("affinity") or {}
    pod_affinity, anti_affinity = affinity.get("podAffinity") or {}, affinity.get("podAntiAffinity") or {}
    if not pod_affinity and not anti_affinity:
        return _NO_TERMS

    def parse_required(section: Object) -> tuple[PodTerm, ...]:
        items = section.get("requiredDuringSchedulingIgnoredDuringExecution") or ()
        return tuple(_parse_affinity_term(item, namespace, labels, 0) for item in items)

    def parse_preferred(section: Object, sign: int) -> Iterable[PodTerm]:
        for item in section.get("preferredDuringSchedulingIgnoredDuringExecution") or ():
            yield _parse_affinity_term(item["podAffinityTerm"], namespace, labels, sign * item["weight"])

    return PodTerms(
        parse_required(pod_affinity),
        parse_required(anti_affinity),
        (*parse_preferred(pod_affinity, 1), *parse_preferred(anti_affinity, -1)),
    )


_NO_TERMS = PodTerms()


def _parse_affinity_term(obj: Object, namespace: str, labels: Labels, weight: int) -> PodTerm:
    names = obj.get("namespaces") or ()
    namespace_selector = obj.get("namespaceSelector")
    if not names and namespace_selector is None:
        names = (namespace,)
    selector = _add_label_keys(
        obj.get("labelSelector"), labels, obj.get("matchLabelKeys") or (), obj.get("mismatchLabelKeys") or ()
    )
    return PodTerm(build_pod_selector(names, namespace_selector, selector), obj["topologyKey"], weight)


def read_spread_rules(spec: Object, namespace: str, labels: Labels) -> tuple[SpreadRule, ...]:
    return tuple(_parse_spread_rule(item, namespace, labels) for item in spec.get("topologySpreadConstraints") or ())


def _parse_spread_rule(item: Object, namespace: str, labels: Labels) -> SpreadRule:
    selector = _add_label_keys(item.get("labelSelector"), labels, item.get("matchLabelKeys") or (), ())
    pods = build_pod_selector((namespace,), None, selector)
    return SpreadRule(
        pods=pods,
        topology=item["topologyKey"],
        max_skew=item["maxSkew"],
        hard=item["whenUnsatisfiable"] == "DoNotSchedule",
        min_domains=item.get("minDomains") or 1,
        honor_affinity=item.get("nodeAffinityPolicy", "Honor") == "Honor",
        honor_taints=item.get("nodeTaintsPolicy", "Ignore") == "Honor",
        self_matching=pods.selector is not None and pods.selector.matches(labels),
        counting=bool(selector and (selector.get("matchLabels") or selector.get("matchExpressions"))),
    )


@dataclass(frozen=True, slots=True)
class DefaultSpreading:
    """Constraints for pods that have none of their own and are selected by a Service or workload (KEP-1258)."""

    constraints: tuple[Object, ...]
    system: bool = False
    """These are the system defaults: nodes without a zone label also take part."""

    def spreads(self, selector: Object, namespace: str, labels: Labels) -> tuple[SpreadRule, ...]:
        items = [{**constraint, "labelSelector": selector} for constraint in self.constraints]
        return read_spread_rules({"topologySpreadConstraints": items}, namespace, labels)


_SOFT = {"whenUnsatisfiable": "ScheduleAnyway"}
SYSTEM_SPREADING = DefaultSpreading(
    ({"topologyKey": HOSTNAME, "maxSkew": 3, **_SOFT}, {"topologyKey": ZONE, "maxSkew": 5, **_SOFT}), system=True
)


def _add_label_keys(
    selector: Object | None, labels: Labels, match_keys: Iterable[str], mismatch_keys: Iterable[str]
) -> Object | None:
    """The selector, extended by ``matchLabelKeys`` and ``mismatchLabelKeys`` (KEP-3633) with the pod's label values."""
    extra: list[dict[str, Any]] = [
        {"key": key, "operator": operator, "values": [labels[key]]}
        for keys, operator in ((match_keys, "In"), (mismatch_keys, "NotIn"))
        for key in keys
        if key in labels
    ]
    if selector is None or not extra:
        return selector
    return {**selector, "matchExpressions": [*(selector.get("matchExpressions") or ()), *extra]}


def build_pod_selector(
    namespaces: Iterable[str], namespace_selector: Object | None, selector: Object | None
) -> PodSelector:
    names = frozenset(namespaces)
    texts = [orjson.dumps(obj, option=orjson.OPT_SORT_KEYS).decode() for obj in (namespace_selector, selector)]
    key = "\n".join([",".join(sorted(names)), *texts])
    return PodSelector(key, names, _parse_selector(texts[0]), _parse_selector(texts[1]))


@bounded_cache(SELECTOR_CACHE)
def _parse_selector(text: str) -> Selector | None:
    obj = orjson.loads(text)
    return None if obj is None else from_label_selector(obj)

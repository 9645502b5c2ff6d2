"""The number of placed pods on each node that match the selector of some term, updated as pods come and go.

Pods with equal namespace and labels form a class. A counter has a selector and an array of counts by node. Placing a
pod updates only the counters that match its class. The least recently used counters are dropped, and are recomputed
from the classes when they are needed again.
"""

from collections import OrderedDict
from collections.abc import Sequence
from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray

from orchestrator.apimachinery.label_indexes import LabelIndex, SelectorIndex
from orchestrator.apimachinery.selectors import NOTHING, Selector
from orchestrator.scheduler.constraints.terms import Labels, NamespaceLabels, PodSelector, PodTerm, PodTerms

MAX_COUNTERS = 512
"""The most counters that are kept up to date. Each takes 4 bytes for each node."""

Counts = NDArray[np.int32]
ClassKey = tuple[str, frozenset[tuple[str, str]]]


@dataclass(slots=True, eq=False)
class PodClass:
    """The placed pods with one namespace and one set of labels, by column. ``terminating`` ones are counted
    separately."""

    namespace: str
    labels: Labels
    columns: dict[int, int] = field(default_factory=dict)
    terminating: dict[int, int] = field(default_factory=dict)
    counters: list[SelectorCounter] = field(default_factory=list)
    version: int = -1


@dataclass(slots=True, eq=False)
class SelectorCounter:
    """The pods on each node that match all ``selectors``. Topology spread ignores terminating pods, affinity counts
    them."""

    selectors: tuple[PodSelector, ...]
    terminating: bool
    counts: Counts

    def matches(self, namespace: str, labels: Labels, namespace_labels: NamespaceLabels) -> bool:
        return all(selector.matches(namespace, labels, namespace_labels) for selector in self.selectors)


@dataclass(slots=True, eq=False)
class ExistingTerm:
    """An affinity term of placed pods, with the number of these pods on each node. Such terms also apply to new
    pods."""

    term: PodTerm
    role: str
    counts: Counts
    total: int = 0


TermKey = tuple[str, str, str, int]
"""(role, selector key, topology key, weight)"""
ANTI_AFFINITY, AFFINITY, PREFERRED = "anti", "affinity", "preferred"


class PodCounters:
    """All counters and all terms of placed pods in one snapshot."""

    def __init__(self, capacity: int, namespace_labels: NamespaceLabels) -> None:
        self._capacity = capacity
        self._namespace_labels = namespace_labels
        self._classes: dict[ClassKey, PodClass] = {}
        self._counters: OrderedDict[tuple[str, ...], SelectorCounter] = OrderedDict()
        self._version = 0
        self._terms: dict[TermKey, ExistingTerm] = {}
        self._terms_version = 0
        self._class_index: LabelIndex[PodClass] = LabelIndex()
        self._counter_index: SelectorIndex[SelectorCounter] = SelectorIndex()
        self._counters_with_namespace_selector: set[SelectorCounter] = set()
        self._term_index: SelectorIndex[ExistingTerm] = SelectorIndex()
        self._term_matches: dict[ClassKey, tuple[int, tuple[tuple[str, ExistingTerm], ...]]] = {}

    def grow(self, capacity: int) -> None:
        extra = capacity - self._capacity
        self._capacity = capacity
        for counter in self._counters.values():
            counter.counts = np.concatenate([counter.counts, np.zeros(extra, np.int32)])
        for existing in self._terms.values():
            existing.counts = np.concatenate([existing.counts, np.zeros(extra, np.int32)])

    def class_of(self, namespace: str, labels: Labels) -> PodClass:
        key = (namespace, frozenset(labels.items()))
        pod_class = self._classes.get(key)
        if pod_class is None:
            pod_class = self._classes[key] = PodClass(namespace, labels)
            self._class_index.put(pod_class, labels, namespace)
        return pod_class

    def add(self, pods: PodClass, column: int, terms: PodTerms, *, terminating: bool, count: int = 1) -> None:
        """Adds ``count`` pods of the class to the node; a negative count removes them."""
        tally = pods.terminating if terminating else pods.columns
        tally[column] = tally.get(column, 0) + count
        if not tally[column]:
            del tally[column]
        for counter in self._matching_counters(pods):
            if counter.terminating or not terminating:
                counter.counts[column] += count
        if terms:
            self._count_terms(terms, column, count)
        if not pods.columns and not pods.terminating:
            empty_class = self._classes.pop((pods.namespace, frozenset(pods.labels.items())), None)
            if empty_class is not None:
                self._class_index.discard(empty_class)

    def terminate(self, pods: PodClass, column: int) -> None:
        """Counts one pod of the class on the node as terminating from now on."""
        for counter in self._matching_counters(pods):
            if not counter.terminating:
                counter.counts[column] -= 1
        pods.terminating[column] = pods.terminating.get(column, 0) + 1
        pods.columns[column] -= 1
        if not pods.columns[column]:
            del pods.columns[column]

    def _matching_counters(self, pod_class: PodClass) -> list[SelectorCounter]:
        if pod_class.version != self._version:
            pod_class.counters = [
                counter
                for counter in self._counter_index.find_selecting(pod_class.labels, pod_class.namespace)
                if counter.matches(pod_class.namespace, pod_class.labels, self._namespace_labels)
            ]
            pod_class.version = self._version
        return pod_class.counters

    def counts(self, selectors: Sequence[PodSelector], *, terminating: bool) -> Counts:
        """The number of pods on each node that match all selectors. This is the live array: do not write to it."""
        key = (str(terminating), *(selector.key for selector in selectors))
        counter = self._counters.get(key)
        if counter is None:
            counter = SelectorCounter(tuple(selectors), terminating, np.zeros(self._capacity, np.int32))
            self._counter_index.put(counter, *_build_index_query(selectors))
            self._recount_pods(counter)
            self._counters[key] = counter
            if any(selector.namespace_selector is not None for selector in selectors):
                self._counters_with_namespace_selector.add(counter)
            self._version += 1
            if len(self._counters) > MAX_COUNTERS:
                _, oldest = self._counters.popitem(last=False)
                self._counter_index.discard(oldest)
                self._counters_with_namespace_selector.discard(oldest)
        else:
            self._counters.move_to_end(key)
        return counter.counts

    def _recount_pods(self, counter: SelectorCounter) -> None:
        counter.counts[:] = 0
        for pod_class in self._class_index.select(*_build_index_query(counter.selectors)):
            if counter.matches(pod_class.namespace, pod_class.labels, self._namespace_labels):
                for tally in (
                    (pod_class.columns, pod_class.terminating) if counter.terminating else (pod_class.columns,)
                ):
                    for column, count in tally.items():
                        counter.counts[column] += count

    def _count_terms(self, terms: PodTerms, column: int, count: int) -> None:
        for role, items in (
            (ANTI_AFFINITY, terms.anti_affinity),
            (AFFINITY, terms.affinity),
            (PREFERRED, terms.preferred),
        ):
            for term in items:
                key = (role, term.pods.key, term.topology, term.weight)
                existing = self._terms.get(key)
                if existing is None:
                    existing = self._terms[key] = ExistingTerm(term, role, np.zeros(self._capacity, np.int32))
                    self._term_index.put(existing, *_build_index_query([term.pods]))
                    self._terms_version += 1
                existing.counts[column] += count
                existing.total += count
                if not existing.total:
                    del self._terms[key]
                    self._term_index.discard(existing)
                    self._terms_version += 1

    def existing_terms(self, namespace: str, labels: Labels) -> tuple[tuple[str, ExistingTerm], ...]:
        """(role, term) for all terms of placed pods that select a pod with this namespace and these labels."""
        if not self._terms:
            return ()
        key = (namespace, frozenset(labels.items()))
        cached = self._term_matches.get(key)
        if cached is None or cached[0] != self._terms_version:
            if len(self._term_matches) > MAX_COUNTERS:
                self._term_matches.clear()
            matching = tuple(
                (existing.role, existing)
                for existing in self._term_index.find_selecting(labels, namespace)
                if existing.term.pods.matches(namespace, labels, self._namespace_labels)
            )
            cached = self._term_matches[key] = (self._terms_version, matching)
        return cached[1]

    def namespace_changed(self) -> None:
        """Recounts everything that depends on a namespace selector, after the labels of a namespace changed."""
        self._version += 1
        self._terms_version += 1
        for counter in self._counters_with_namespace_selector:
            self._recount_pods(counter)


def _build_index_query(selectors: Sequence[PodSelector]) -> tuple[Selector, str | None]:
    """A label selector and a namespace (None: any) that cover all pods which match every selector."""
    return selectors[0].selector or NOTHING, selectors[0].only_namespace


def sum_by_domain(
    counts: NDArray[np.int32] | NDArray[np.int64], domains: NDArray[np.int64], where: NDArray[np.bool_] | None = None
) -> NDArray[np.int64]:
    """The sum of ``counts`` for each domain. Domain 0 stands for nodes without the label: its sum is 0."""
    if where is not None:
        counts, domains = counts[where], domains[where]
    summed = np.bincount(domains, weights=counts).astype(np.int64) if len(domains) else np.zeros(1, np.int64)
    summed[0] = 0
    return summed

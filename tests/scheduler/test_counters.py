"""The indexed counters agree with a count over all pods, and their work does not grow with other workloads."""

from collections import Counter
from random import Random

from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.scheduler.constraints import counters
from orchestrator.scheduler.constraints.counters import PodCounters
from orchestrator.scheduler.constraints.terms import PodSelector, PodTerm, PodTerms


def build_selector(selector, namespaces=("x",), any_namespace=False):
    scope = from_label_selector({}) if any_namespace else None
    key = repr((selector, namespaces, any_namespace))
    return PodSelector(key, frozenset(namespaces), scope, None if selector is None else from_label_selector(selector))


def draw_labels(random):
    return {name: random.choice("12") for name in "ab" if random.random() < 0.7}


def draw_selector(random):
    requirement = {"key": "a", "operator": random.choice(["In", "NotIn"]), "values": random.choice([["1"], ["1", "2"]])}
    selector = random.choice([None, {"matchExpressions": [requirement]}, *[{"matchLabels": draw_labels(random)}] * 3])
    return build_selector(selector, random.choice([(), ("x",), ("y",), ("x", "y")]), random.random() < 0.2)


def test_generated_pods_are_counted_by_every_selector_and_term_that_matches(monkeypatch):
    monkeypatch.setattr(counters, "MAX_COUNTERS", 8)
    random, get_labels = Random(1), lambda namespace: {}
    pod_counters, pods = PodCounters(1, get_labels), []
    selectors = [draw_selector(random) for _ in range(14)]
    for _ in range(400):
        if pods and random.random() < 0.48:
            pod_class, term = pods.pop(random.randrange(len(pods)))
            pod_counters.add(pod_class, 0, PodTerms(affinity=(term,)), terminating=False, count=-1)
        else:
            pod_class = pod_counters.class_of(random.choice("xy"), draw_labels(random))
            pods.append((pod_class, term := PodTerm(random.choice(selectors), "zone")))
            pod_counters.add(pod_class, 0, PodTerms(affinity=(term,)), terminating=False)
        selector, labels = random.choice(selectors), draw_labels(random)
        matching = sum(selector.matches(pod.namespace, pod.labels, get_labels) for pod, _ in pods)
        assert pod_counters.counts([selector], terminating=False)[0] == matching
        totals = {existing.term.pods.key: existing.total for _, existing in pod_counters.existing_terms("x", labels)}
        assert totals == Counter(term.pods.key for _, term in pods if term.pods.matches("x", labels, get_labels))


def test_placing_a_workload_compares_it_with_no_other_workload(monkeypatch):
    comparisons, matches = [], PodSelector.matches
    monkeypatch.setattr(PodSelector, "matches", lambda *arguments: comparisons.append(1) or matches(*arguments))
    pod_counters = PodCounters(1, lambda namespace: {})
    for number in range(100):
        labels = {"component": "web", "name": f"app-{number}"}
        selector = build_selector({"matchLabels": labels})
        pod_counters.counts([selector], terminating=False)
        pod_counters.existing_terms("x", labels)
        terms = PodTerms(anti_affinity=(PodTerm(selector, "zone"),))
        pod_counters.add(pod_counters.class_of("x", labels), 0, terms, terminating=False)
    assert len(comparisons) < 5 * 100

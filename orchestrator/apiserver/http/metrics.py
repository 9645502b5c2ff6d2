"""Prometheus metrics: HTTP requests under Kubernetes' metric names, and actor statistics summed by kind."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping

from actors import Node
from orchestrator.apiserver.config import ServerKeys
from orchestrator.apiserver.exposition import HistogramFamily, MetricFamily, Row

BUCKET_SECONDS = (0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1.0, 1.5, 2.0, 3.0, 5.0, 10.0, 30.0, 60.0)
MAX_SERIES = 2000
"""Maximum number of label sets. Requests with further ones count as ``other``."""

Key = tuple[str, str, str, str, str, int]
"""Verb, group, version, resource, subresource and status code."""
OTHER: Key = ("other", "", "", "", "", 0)
REQUESTS = "apiserver_request_total"
SECONDS = "apiserver_request_duration_seconds"
REQUEST_LABELS = ("verb", "group", "version", "resource", "subresource")
ACTOR_METRICS = (
    ("podium_actors", "Number of actors."),
    ("podium_mailbox_messages", "Number of messages that wait in mailboxes."),
    ("podium_handled_messages_total", "Number of messages that the current actors have handled."),
    ("podium_restarts_total", "Number of restarts of the current actors."),
)


class RequestMetrics:
    """Counts requests and their durations. Costs one dict lookup and two additions per request."""

    def __init__(self) -> None:
        self._series: dict[Key, list[float]] = {}

    def observe(self, key: Key, seconds: float) -> None:
        counts = self._series.get(key)
        if counts is None:
            key = key if len(self._series) < MAX_SERIES else OTHER
            counts = self._series.setdefault(key, [0.0] * (len(BUCKET_SECONDS) + 2))
        counts[bisect_left(BUCKET_SECONDS, seconds)] += 1
        counts[-1] += seconds

    def collect_metrics(self) -> tuple[MetricFamily, HistogramFamily]:
        """A snapshot of the request counts by status code, and of the durations summed over all status codes."""
        request_counts: list[Row] = []
        durations: dict[tuple[str, ...], list[float]] = {}
        for (verb, group, version, resource, subresource, code), counts in self._series.items():
            labels = verb.upper(), group, version, resource, subresource
            request_counts.append(((*labels, str(code)), sum(counts[:-1])))
            totals = durations.get(labels) or [0.0] * len(counts)
            durations[labels] = [total + count for total, count in zip(totals, counts, strict=True)]
        histograms = [(labels, totals[:-1], round(totals[-1], 6)) for labels, totals in durations.items()]
        return (
            MetricFamily(REQUESTS, "Number of API requests.", (*REQUEST_LABELS, "code"), request_counts),
            HistogramFamily(
                SECONDS, "Duration of API requests in seconds.", REQUEST_LABELS, BUCKET_SECONDS, histograms
            ),
        )


def collect_actor_metrics(tree: Node) -> Iterator[MetricFamily]:
    """The ``ACTOR_METRICS``, each summed by actor kind to keep the output short."""
    totals_by_kind: dict[str, list[int]] = {}
    for node in _walk_actor_tree((tree,)):
        totals = totals_by_kind.setdefault(node.kind, [0] * len(ACTOR_METRICS))
        statistics = node.statistics
        for position, value in enumerate((1, statistics.mailbox, statistics.handled, statistics.restarts)):
            totals[position] += value
    for position, (name, description) in enumerate(ACTOR_METRICS):
        rows = [((kind,), totals[position]) for kind, totals in sorted(totals_by_kind.items())]
        yield MetricFamily(name, description, ("kind",), rows)


def collect_flow_control_metrics(levels: Mapping[str, Mapping[str, int]]) -> Iterator[MetricFamily]:
    """The metrics of each priority level, under the names of Kubernetes."""
    for name in next(iter(levels.values()), {}):
        rows = [((level,), values[name]) for level, values in levels.items()]
        description = f"API Priority and Fairness: {name.replace('_', ' ')}."
        yield MetricFamily(f"apiserver_flowcontrol_{name}", description, ("priority_level",), rows)


def collect_certificate_metrics(keys: ServerKeys | None) -> Iterator[MetricFamily]:
    if keys is not None and keys.expiries:
        rows = [((name,), expiry) for name, expiry in keys.expiries.items()]
        description = "The Unix time at which a certificate of this server expires."
        yield MetricFamily("podium_certificate_expiration_timestamp_seconds", description, ("name",), rows)


def _walk_actor_tree(nodes: Iterable[Node]) -> Iterator[Node]:
    for node in nodes:
        yield node
        yield from _walk_actor_tree(node.children)

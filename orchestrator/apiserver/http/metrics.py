"""The families of ``/metrics``: components, actors summed by kind, priority levels, certificates, degradations."""

import hashlib
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence

import orjson

from actors import Node
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.config import ServerIdentity, ServerKeys
from orchestrator.apiserver.flowcontrol.levels import FlowSample
from orchestrator.apiserver.frontend_messages import Authorize
from orchestrator.apiserver.http.deadline import REQUEST_SECONDS
from orchestrator.apiserver.http.routing import Exchange
from orchestrator.client.metrics.components import ComponentMetrics, Histogram, Metric, Sample
from orchestrator.client.metrics.exposition import HistogramFamily, MetricFamily

COMPONENT_CPU = Metric("podium_component_cpu_seconds_total", "CPU time of a controller or the scheduler.", ("name",))
BACKLOG_AGE = Metric("podium_component_backlog_age_seconds", "Age of the oldest waiting key or pod.", ("name",))
ACTOR_METRICS = (
    ("podium_actors", "Number of actors."),
    ("podium_mailbox_messages", "Number of messages that wait in mailboxes."),
    ("podium_handled_messages_total", "Number of messages that the current actors have handled."),
    ("podium_restarts_total", "Number of restarts of the current actors."),
)
REPORT_PATH = "/podium/v1/status"
"""Serves the output of ``podium status``, to callers with access to this path. Not part of the Kubernetes API."""
COUNT_DESCRIPTION = "Number of things that do not work, by their source. podium status shows the causes and remedies."
INFO_DESCRIPTION = "The problem and the remedy with which a source of degradations was first seen."

FetchDegradations = Callable[[], Awaitable[Mapping[str, Sequence[tuple[str, str]]]]]
"""Returns the problem and the remedy of each degradation, by the name of its source."""


class DegradationMetrics:
    """Each source has one series in each family, whose labels stay the same until the source has recovered.

    Causes can name files and hosts, so only the callers who may read the status report get them.
    """

    def __init__(self, fetch_degradations: FetchDegradations | None) -> None:
        self._fetch_degradations = fetch_degradations
        self._first_seen: dict[str, tuple[str, str]] = {}

    async def collect_families(self, exchange: Exchange) -> list[MetricFamily]:
        by_name = {} if self._fetch_degradations is None else await self._fetch_degradations()
        self._first_seen = {name: self._first_seen.get(name, entries[0]) for name, entries in by_name.items()}
        if not by_name:
            return []
        counts = [((name,), len(entries)) for name, entries in by_name.items()]
        texts = [((name, *entry), 1) for name, entry in self._first_seen.items()]
        families = [MetricFamily("podium_degradations", COUNT_DESCRIPTION, ("name",), counts)]
        if (
            await exchange.server.api.ask(Authorize(exchange.user, "get", REPORT_PATH), REQUEST_SECONDS)
        ).status is None:
            labels = ("name", "problem", "remedy")
            families.append(MetricFamily("podium_degradation_info", INFO_DESCRIPTION, labels, texts))
        return families


def group_samples(samples: Iterable[Sample]) -> Iterator[MetricFamily | HistogramFamily]:
    """One family for each metric. Of several samples with the same labels, the last one is kept."""
    values_by_metric: dict[Metric, dict[tuple[str, ...], float | Histogram]] = {}
    for sample in samples:
        values_by_metric.setdefault(sample.metric, {})[sample.label_values] = sample.value
    for metric, values in values_by_metric.items():
        histograms = {labels: value for labels, value in values.items() if isinstance(value, Histogram)}
        if histograms:
            series = [(labels, value.copy()) for labels, value in histograms.items()]  # A thread encodes them.
            yield HistogramFamily(metric.name, metric.description, metric.labels, series)
        else:
            rows = [(labels, value) for labels, value in values.items() if not isinstance(value, Histogram)]
            yield MetricFamily(metric.name, metric.description, metric.labels, rows)


def list_component_samples(components: Iterable[ComponentMetrics]) -> Iterator[Sample]:
    """The samples of the controllers and the scheduler, with their CPU time and the age of their backlog."""
    for component in components:
        yield from component.samples
        if component.path:
            name = (component.path.rpartition("/")[2],)
            yield Sample(COMPONENT_CPU, name, component.workload.cpu_seconds)
            yield Sample(BACKLOG_AGE, name, component.workload.oldest_seconds)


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


def list_flow_control_samples(levels: Mapping[str, Iterable[FlowSample]]) -> Iterator[Sample]:
    """The samples of all priority levels, with the names and labels of Kubernetes."""
    for samples in levels.values():
        for name, labels, value in samples:
            description = f"API Priority and Fairness: {name.replace('_', ' ')}."
            metric = Metric(f"apiserver_flowcontrol_{name}", description, tuple(labels))
            yield Sample(metric, tuple(labels.values()), value)


def collect_certificate_metrics(keys: ServerKeys | None) -> Iterator[MetricFamily]:
    if keys is not None and keys.expiries:
        rows = [((name,), expiry) for name, expiry in keys.expiries.items()]
        description = "The Unix time at which a certificate of this server expires."
        yield MetricFamily("podium_certificate_expiration_timestamp_seconds", description, ("name",), rows)


def collect_issuer_metrics(issuers: Sequence[Object], identity: ServerIdentity | None) -> Iterator[MetricFamily]:
    """The metrics of the key fetches from OpenID Connect issuers, under the names of Kubernetes."""
    from orchestrator.apiserver.bootstrap.identity_lease import compute_lease_name

    server = _hash_label(compute_lease_name(identity).encode()) if identity else ""
    prefix, labels = "apiserver_authentication_jwt_authenticator_jwks_fetch", ("jwt_issuer_hash", "apiserver_id_hash")
    fetches, key_sets = [], []
    for issuer in issuers:
        source = _hash_label(issuer["url"].encode()), server
        fetches += [((result, *source), timestamp) for result, timestamp in issuer["times"].items()]
        if "success" in issuer["times"]:
            key_sets.append(((*source, _hash_label(orjson.dumps(issuer["keys"]))), 1))
    description = "The Unix time of the last successful or failed fetch of an issuer's keys."
    yield MetricFamily(f"{prefix}_last_timestamp_seconds", description, ("result", *labels), fetches)
    yield MetricFamily(f"{prefix}_last_key_set_info", "The hash of an issuer's keys.", (*labels, "hash"), key_sets)


def _hash_label(value: bytes) -> str:
    return f"sha256:{hashlib.sha256(value).hexdigest()}"


def _walk_actor_tree(nodes: Iterable[Node]) -> Iterator[Node]:
    for node in nodes:
        yield node
        yield from _walk_actor_tree(node.children)

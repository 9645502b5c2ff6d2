"""A custom collector for prometheus-client, which is imported only when metrics are first requested."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from prometheus_client import Metric

    from orchestrator.client.metrics.components import Histogram

METRICS_TEXT = "text/plain; version=0.0.4; charset=utf-8"
TEXT_HEADERS = {"Content-Type": METRICS_TEXT}
NANO = 1e9
INODES = "container_fs_inodes_total"
"""This metric is a gauge, although its name ends with ``_total``."""

Row = tuple[Sequence[str], float]


class MetricFamily(NamedTuple):
    """The samples of one metric. ``taken_at`` None: now."""

    name: str
    description: str
    labels: Sequence[str]
    rows: Iterable[Row]
    taken_at: float | None = None


class HistogramFamily(NamedTuple):
    """The samples of one histogram."""

    name: str
    description: str
    labels: Sequence[str]
    rows: Iterable[tuple[Sequence[str], Histogram]]


def is_counter(name: str) -> bool:
    return name.endswith("_total") and name != INODES


def list_process_families() -> list[MetricFamily]:
    """The counters and gauges that prometheus-client has about this process."""
    from prometheus_client import REGISTRY

    return [
        MetricFamily(
            first.name,
            metric.documentation,
            tuple(first.labels),
            [(tuple(sample.labels.values()), sample.value) for sample in metric.samples if sample.name == first.name],
        )
        for metric in REGISTRY.collect()
        if metric.type in ("counter", "gauge")
        for first in metric.samples[:1]
    ]


def encode_metrics(families: Iterable[MetricFamily | HistogramFamily]) -> bytes:
    """Encode the metrics. A name that ends with ``_total`` denotes a counter. Families without samples are left out."""
    from prometheus_client import generate_latest  # deferred: the import takes 25 ms

    return generate_latest(_FamilyCollector(families))


class _FamilyCollector:
    """A minimal stand-in for a ``prometheus_client`` registry: it has only ``collect``."""

    def __init__(self, families: Iterable[MetricFamily | HistogramFamily]) -> None:
        self._families = families

    def collect(self) -> Iterator[Metric]:
        for family in self._families:
            metric = (
                _build_histogram(family) if isinstance(family, HistogramFamily) else _build_counter_or_gauge(family)
            )
            if metric.samples:
                yield metric


def _build_counter_or_gauge(family: MetricFamily) -> Metric:
    from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily

    metric = (CounterMetricFamily if is_counter(family.name) else GaugeMetricFamily)(
        family.name, family.description, labels=family.labels
    )
    for labels, value in family.rows:
        metric.add_metric(labels, value, timestamp=family.taken_at)
    return metric


def _build_histogram(family: HistogramFamily) -> Metric:
    from prometheus_client.core import HistogramMetricFamily

    metric = HistogramMetricFamily(family.name, family.description, labels=family.labels)
    for labels, histogram in family.rows:
        buckets = zip([*map(str, histogram.upper_bounds), "+Inf"], accumulate(histogram.counts), strict=True)
        metric.add_metric(labels, list(buckets), round(histogram.total, 9))
    return metric

"""Writes metrics in the text format of Prometheus."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, NamedTuple

NANO = 1e9
INODES = "container_fs_inodes_total"
"""This metric is a gauge, although its name ends with ``_total``."""

Row = tuple[Sequence[str], float]


class Family(NamedTuple):
    """The samples of one metric. ``taken_at`` None: now."""

    name: str
    text: str
    labels: Sequence[str]
    rows: Iterable[Row]
    taken_at: float | None = None


def expose(families: Iterable[Family]) -> bytes:
    """Encode the metrics. A name that ends with ``_total`` denotes a counter. Families without samples are left out."""
    from prometheus_client import generate_latest  # deferred: the import takes 25 ms

    return generate_latest(_Collected(families))


class _Collected:
    """A minimal stand-in for a ``prometheus_client`` registry: it has only ``collect``."""

    def __init__(self, families: Iterable[Family]) -> None:
        self._families = families

    def collect(self) -> Iterator[Any]:
        from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily

        for family in self._families:
            is_counter = family.name.endswith("_total") and family.name != INODES
            kind = CounterMetricFamily if is_counter else GaugeMetricFamily
            made: Any = kind(family.name, family.text, labels=family.labels)
            for labels, value in family.rows:
                made.add_metric(labels, value, timestamp=family.taken_at)
            if made.samples:
                yield made

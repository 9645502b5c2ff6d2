"""Encodes metrics in the protobuf format of Prometheus, the only format that carries native histograms.

The field numbers are those of ``io.prometheus.client`` in ``metrics.proto``. prometheus-client cannot write the format.
"""

import struct
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import accumulate, pairwise

from orchestrator.api.codec.wire import encode_delimited_field, encode_string_field, encode_varint
from orchestrator.apiserver.http.encoding.negotiation import parse_accept
from orchestrator.client.metrics.components import NATIVE_SCHEMA, ZERO_THRESHOLD, Histogram
from orchestrator.client.metrics.exposition import HistogramFamily, MetricFamily, is_counter

MEDIA_TYPE = "application/vnd.google.protobuf"
PARAMETERS = {"proto": "io.prometheus.client.MetricFamily", "encoding": "delimited"}
METRICS_PROTOBUF = "; ".join((MEDIA_TYPE, *(f"{name}={value}" for name, value in PARAMETERS.items())))
MAX_NATIVE_BUCKETS = 160
"""A histogram with more buckets is reported with a lower resolution, as in Kubernetes."""
COUNTER, GAUGE, HISTOGRAM = 0, 1, 4
"""The values of ``MetricType``."""
VALUE_FIELDS = {GAUGE: 2, COUNTER: 3, HISTOGRAM: 7}
"""The field of ``Metric`` that holds a value of each type."""
FIXED_64 = 1


def prefers_protobuf(accept: str) -> bool:
    """Whether an ``Accept`` header ranks the protobuf format above the text format."""
    for clause in parse_accept(accept):
        if clause.type == MEDIA_TYPE and PARAMETERS.items() <= clause.parameters.items():
            return True
        if clause.type == "text/plain":
            return False
    return False


def encode_protobuf_metrics(families: Iterable[MetricFamily | HistogramFamily], has_native_buckets: bool) -> bytes:
    """The ``MetricFamily`` messages, each after its length. Families without samples are left out."""
    messages = filter(None, (_encode_family(family, has_native_buckets) for family in families))
    return b"".join(encode_varint(len(message)) + message for message in messages)


def _encode_family(family: MetricFamily | HistogramFamily, has_native_buckets: bool) -> bytes:
    if isinstance(family, HistogramFamily):
        kind = HISTOGRAM
        rows = [(labels, _encode_histogram(histogram, has_native_buckets)) for labels, histogram in family.rows]
    else:
        kind = COUNTER if is_counter(family.name) else GAUGE
        rows = [(labels, _encode_double(1, value)) for labels, value in family.rows]
    if not rows:
        return b""
    head = encode_string_field(1, family.name) + encode_string_field(2, family.description) + _encode_unsigned(3, kind)
    metrics = (
        _encode_labels(family.labels, labels) + encode_delimited_field(VALUE_FIELDS[kind], value)
        for labels, value in rows
    )
    return head + b"".join(encode_delimited_field(4, metric) for metric in metrics)


def _encode_labels(names: Sequence[str], values: Sequence[str]) -> bytes:
    return b"".join(
        encode_delimited_field(1, encode_string_field(1, name) + encode_string_field(2, value))
        for name, value in sorted(zip(names, values, strict=True))
    )


def _encode_histogram(histogram: Histogram, has_native_buckets: bool) -> bytes:
    fields = [_encode_unsigned(1, sum(histogram.counts)), _encode_double(2, histogram.total)]
    for bound, count in zip(histogram.upper_bounds, accumulate(histogram.counts), strict=False):
        fields.append(encode_delimited_field(3, _encode_unsigned(1, count) + _encode_double(2, bound)))
    if has_native_buckets:
        fields += _encode_native_buckets(histogram)
    return b"".join(fields)


def _encode_native_buckets(histogram: Histogram) -> Iterator[bytes]:
    schema, counts = NATIVE_SCHEMA, histogram.native_counts
    while len(counts) > MAX_NATIVE_BUCKETS:
        schema, counts = schema - 1, _halve_resolution(counts)
    yield _encode_signed(5, schema)
    yield _encode_double(6, ZERO_THRESHOLD)
    yield _encode_unsigned(7, sum(histogram.counts) - sum(counts.values()))
    indexes = sorted(counts)
    for offset, length in _list_spans(indexes):
        yield encode_delimited_field(12, _encode_signed(1, offset) + _encode_unsigned(2, length))
    for previous, count in pairwise([0, *(counts[index] for index in indexes)]):
        yield _encode_signed(13, count - previous)


def _halve_resolution(counts: Mapping[int, int]) -> dict[int, int]:
    merged: Counter[int] = Counter()
    for index, count in counts.items():
        merged[(index + 1) // 2] += count
    return merged


def _list_spans(indexes: Sequence[int]) -> list[tuple[int, int]]:
    """For each run of consecutive indexes: its distance from the end of the previous run or from 0, and its length."""
    spans: list[tuple[int, int]] = []
    end = 0
    for index in indexes:
        if spans and index == end:
            spans[-1] = spans[-1][0], spans[-1][1] + 1
        else:
            spans.append((index - end, 1))
        end = index + 1
    return spans


def _encode_unsigned(number: int, value: int) -> bytes:
    return encode_varint(number << 3) + encode_varint(value)


def _encode_signed(number: int, value: int) -> bytes:
    """A field of type ``sint32`` or ``sint64``, in zigzag encoding."""
    return _encode_unsigned(number, 2 * value if value >= 0 else -2 * value - 1)


def _encode_double(number: int, value: float) -> bytes:
    return encode_varint(number << 3 | FIXED_64) + struct.pack("<d", value)

"""``/metrics`` in the protobuf format of Prometheus, read with Google's parser."""

import io
import struct
from collections import defaultdict
from itertools import accumulate

import pytest
from google.protobuf import empty_pb2, proto
from google.protobuf.unknown_fields import UnknownFieldSet

from orchestrator.apiserver.http.encoding.metrics_protobuf import (
    MAX_NATIVE_BUCKETS,
    METRICS_PROTOBUF,
    encode_protobuf_metrics,
    prefers_protobuf,
)
from orchestrator.client.metrics.components import Histogram
from orchestrator.client.metrics.exposition import HistogramFamily
from tests.apiserver.http.harness import open_http_session


def read_fields(message):
    fields = defaultdict(list)
    for field in UnknownFieldSet(empty_pb2.Empty.FromString(message)):
        fields[field.field_number].append(field.data)
    return fields


def read_families(body):
    stream, families = io.BytesIO(body), {}
    while (message := proto.parse_length_prefixed(empty_pb2.Empty, stream)) is not None:
        fields = read_fields(message.SerializeToString())
        families[fields[1][0].decode()] = fields
    return families


def read_signed(value):
    return value >> 1 ^ -(value & 1)


def encode_observations(values, has_native_buckets=True):
    histogram, merged = Histogram((1.0,), [0, 0]), Histogram((1.0,), [0, 0])
    for value in values:
        histogram.observe(value)
    merged.add(histogram.copy())
    body = encode_protobuf_metrics([HistogramFamily("h", "", ("a",), [(("b",), merged)])], has_native_buckets)
    return read_fields(read_fields(read_families(body)["h"][4][0])[7][0])


def read_native_buckets(histogram):
    indexes, position = [], 0
    for span in map(read_fields, histogram[12]):
        position += read_signed(span[1][0])
        indexes += range(position, position + span[2][0])
        position += span[2][0]
    return dict(zip(indexes, accumulate(map(read_signed, histogram[13])), strict=True))


def test_a_histogram_has_classic_and_native_buckets():
    histogram = encode_observations([0, 0.25, 0.25, 1, 1.05, 4])
    assert (histogram[1], struct.unpack("<d", struct.pack("<Q", *histogram[2]))) == ([6], (6.55,))
    assert [read_fields(bucket)[1] for bucket in histogram[3]] == [[4]]
    assert (read_signed(histogram[5][0]), histogram[7]) == (3, [1])
    assert read_native_buckets(histogram) == {-16: 2, 0: 1, 1: 1, 16: 1}


def test_native_buckets_can_be_left_out():
    assert sorted(encode_observations([1], has_native_buckets=False)) == [1, 2, 3]


def test_too_many_native_buckets_are_merged():
    values = [2 ** ((index - 0.5) / 8) for index in range(-MAX_NATIVE_BUCKETS + 1, 3)]
    histogram = encode_observations(values)
    assert read_signed(histogram[5][0]) == 2
    assert read_native_buckets(histogram) == dict.fromkeys(range(-MAX_NATIVE_BUCKETS // 2 + 1, 2), 2)


@pytest.mark.parametrize(
    ("accept", "expected"),
    [
        (f"{METRICS_PROTOBUF};q=0.5,text/plain;version=0.0.4;q=0.2", True),
        (f"{METRICS_PROTOBUF};q=0.1,text/plain", False),
        ("application/vnd.google.protobuf", False),
        ("*/*", False),
    ],
)
def test_protobuf_must_be_preferred(accept, expected):
    assert prefers_protobuf(accept) is expected


@pytest.mark.real_loop
async def test_both_formats_have_the_same_families():
    async with open_http_session() as session:
        await (await session.get("/metrics")).read()
        text = await (await session.get("/metrics")).text()
        async with session.get("/metrics", headers={"Accept": METRICS_PROTOBUF}) as response:
            assert response.headers["Content-Type"] == METRICS_PROTOBUF
            families = read_families(await response.read())
    types = dict(line.split()[2:] for line in text.splitlines() if line.startswith("# TYPE"))
    assert {
        name: {0: "counter", 1: "gauge", 4: "histogram"}[fields[3][0]] for name, fields in families.items()
    } == types
    assert read_fields(read_fields(families["apiserver_request_duration_seconds"][4][0])[7][0])[12]

"""Each fast path gives the same response as the conversion of fully decoded objects. The objects are generated."""

import gzip
import random
import zlib

import orjson
import pytest

from actors import LoopClock
from orchestrator.api.codec import protobuf_writer
from orchestrator.api.codec.wire import encode_delimited_field
from orchestrator.api.custom.definition import build_served_resources
from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.display.tables import partial_object_metadata
from orchestrator.apimachinery.encoded import encode
from orchestrator.apiserver.http.encoding import gzip_stream, object_cache
from orchestrator.apiserver.http.encoding.forms import Form, select_form
from orchestrator.apiserver.http.encoding.json_cache import to_json
from orchestrator.apiserver.http.encoding.negotiation import JSON, PROTOBUF, negotiate_media_type
from orchestrator.apiserver.http.encoding.object_cache import RUN_LENGTH, ObjectCache
from orchestrator.apiserver.http.encoding.protobuf import has_protobuf
from orchestrator.apiserver.http.encoding.responses import ResponseFormat, build_http_response
from orchestrator.apiserver.http.watching import WatchEventEncoder
from orchestrator.apiserver.objects import rules_of
from orchestrator.apiserver.offloading import Offloader
from orchestrator.client.protocol import Response
from tests.api.custom.definitions import definition
from tests.apiserver.http.encoding.response_body import read_body

NOW = 1_800_000_000.0
METADATA, TABLE = (f";as={kind};g=meta.k8s.io;v=v1" for kind in ("PartialObjectMetadataList", "Table"))
PODS = load_schema().resource("", "v1", "pods")
WHOLE_PODS = Form("v1", "Pod", is_partial=False)
RESOURCES = [
    resource
    for resource in load_schema().served
    if "list" in resource.verbs and has_protobuf(resource, negotiate_media_type(PROTOBUF))
]
SCALARS = {
    "string": ["", "a", "Always", "True", "Failed", '<ü&"\n\u2028', "x" * 127, "x" * 128],
    "boolean": [False, True],
    "int32": [0, 1, -1, 128, 16384],
    "int64": [0, 16383, -(2**63), 2**63 - 1],
    "number": [0, 1.5],
    "bytes": ["", "AAH/"],
    "quantity": ["0", "100m"],
    "int_or_string": [0, -1, "50%"],
    "time": [None, "1960-01-01T00:00:00Z", "2026-01-01T00:00:00Z"],
    "micro_time": [None, "2026-01-01T00:00:00.000007Z"],
    "fields": [{}, {"f:b": {}, "f:<": {}}, {'k:{"port":100}': {}, 'k:{"port":20}': {}}],
    "schema_or_bool": [False, {"type": "a"}],
}


def generate_value(source, type, depth=0):
    if type.kind == "object":
        fields = [field for field in type.fields.values() if field.name in type.required or source.random() > depth / 5]
        source.shuffle(fields)
        return {field.name: generate_value(source, field.type, depth + 1) for field in fields}
    if type.kind in ("list", "map"):
        values = {key: generate_value(source, type.items, depth) for key in source.sample("abü", source.randrange(3))}
        return values if type.kind == "map" else list(values.values())
    return source.choice(type.enum or SCALARS.get(type.kind, [{}, {"type": "<"}]))


def generate_objects(resource, count):
    source, type = random.Random(resource.kind), load_schema().type(resource.group, resource.version, resource.kind)
    type_meta = {"kind": resource.kind, "apiVersion": resource.api_version}
    return [encode(generate_value(source, type) | type_meta, RUN_LENGTH - 1 + number) for number in range(count)]


async def encode_list(resource, items, accept, cache, **options):
    view = ResponseFormat(negotiate_media_type(accept), **options)
    response = Response(200, 7, items=items)
    return read_body(await build_http_response(response, view, resource, cache, NOW, Offloader(LoopClock())))


async def encode_watch(resource, items, accept, cache):
    """The objects as initial events, which must equal live events."""
    view = ResponseFormat(negotiate_media_type(accept))
    form = select_form(resource, view.media, view.minor)
    encoder = WatchEventEncoder(resource, view, form, cache, lambda: NOW, Offloader(LoopClock()), None)
    initial = b"".join([data async for data in encoder.encode_initial_events(Response(200, items=items))])
    assert initial == b"".join([data async for data in encoder.encode_events((b"ADDED", item) for item in items)])
    return initial


def frame_object(obj):
    event = b"\x0a\x05ADDED" + encode_delimited_field(2, encode_delimited_field(1, protobuf_writer.encode(obj)))
    return len(event).to_bytes(4) + event


@pytest.mark.parametrize("resource", RESOURCES, ids=lambda resource: f"{resource.api_version}/{resource.plural}")
async def test_lists_and_watches_have_the_stored_objects_in_every_form(resource):
    items, cache = generate_objects(resource, 4), ObjectCache()
    for view, select in [("", dict), (METADATA, partial_object_metadata)] * 2:
        expected = [select(item.decode()) for item in items]
        listed = orjson.loads(await encode_list(resource, items, JSON + view, cache))
        assert [
            {"kind": resource.kind, "apiVersion": resource.api_version} | obj for obj in listed["items"]
        ] == expected
        assert await encode_list(resource, items, PROTOBUF + view, cache) == protobuf_writer.encode(listed)
        lines = (await encode_watch(resource, items, JSON + view, cache)).splitlines()
        watched = [orjson.loads(line)["object"] for line in lines]
        assert watched == expected
        assert await encode_watch(resource, items, PROTOBUF + view, cache) == b"".join(map(frame_object, watched))


@pytest.mark.parametrize("resource", RESOURCES, ids=lambda resource: f"{resource.api_version}/{resource.plural}")
async def test_table_rows_equal_those_of_fully_decoded_objects(resource):
    items, rules = generate_objects(resource, 200 if resource is PODS else 10), rules_of(resource)
    rows = orjson.loads(await encode_list(resource, items, JSON + TABLE, ObjectCache()))["rows"]
    for row, obj in zip(rows, (item.decode() for item in items), strict=True):
        assert row["cells"] == rules.row(obj, NOW)
        assert row.get("conditions", []) == (rules.row_conditions(obj) if rules.row_conditions else [])
        assert resource.kind == "DaemonSet" or row["object"] == partial_object_metadata(obj)


@pytest.mark.parametrize("path", [".spec.owner", ".metadata.managedFields[0].manager", "..manager"])
async def test_a_printer_column_can_show_managed_fields(path):
    custom = definition()
    custom["spec"]["versions"][0]["additionalPrinterColumns"] = [{"name": "Owner", "type": "string", "jsonPath": path}]
    item = encode({"metadata": {"name": "a", "managedFields": [{"manager": "me"}]}, "spec": {"owner": "me"}}, 7)
    table = await encode_list(build_served_resources(custom)[0], [item], JSON + TABLE, ObjectCache())
    assert orjson.loads(table)["rows"][0]["cells"] == ["a", "me"]


def build_pods(count, text=""):
    return [
        encode({"metadata": {"name": f"p{number}"}, "spec": {"hostname": text}}, number + 1) for number in range(count)
    ]


@pytest.mark.parametrize("library", [zlib, gzip_stream.load_zlib()], ids=["zlib", "default"])
@pytest.mark.parametrize("accept", [JSON, PROTOBUF])
async def test_only_a_large_list_is_compressed(monkeypatch, library, accept):
    monkeypatch.setattr(gzip_stream, "load_zlib", lambda: library)
    for count, decompress in ((0, bytes), (1, bytes), (20, gzip.decompress)):
        arguments = PODS, build_pods(count, "x" * 100_000), accept, ObjectCache()
        assert decompress(await encode_list(*arguments, gzip=True)) == await encode_list(*arguments)


@pytest.fixture
def encoded_items(monkeypatch):
    """The objects that have missed the cache."""
    items, encode_objects = [], Form.encode_objects
    monkeypatch.setattr(Form, "encode_objects", lambda form, run: items.extend(run) or encode_objects(form, run))
    return items


@pytest.mark.parametrize("method", [ObjectCache.encode_objects, ObjectCache.encode_slice])
def test_objects_of_one_revision_are_told_apart_by_their_content(method):
    """A dry run, or a new schema of a custom kind, changes an object but not its revision."""
    cache = ObjectCache()
    for items in (build_pods(3, "stored"), build_pods(3, "tried")):
        assert method(cache, WHOLE_PODS, items) == list(map(to_json, items))


def test_a_deletion_leaves_the_other_runs_cached(encoded_items):
    cache, items = ObjectCache(), build_pods(100)
    cache.encode_slice(WHOLE_PODS, items)
    assert cache.encode_slice(WHOLE_PODS, items[1:]) == list(map(to_json, items[1:]))
    assert encoded_items == items + items[1:RUN_LENGTH]


@pytest.mark.parametrize("method", [ObjectCache.encode_objects, ObjectCache.encode_slice])
def test_a_full_cache_keeps_only_the_entries_that_are_used(monkeypatch, encoded_items, method):
    for limit in ("MAX_OBJECT_BYTES", "MAX_RUN_BYTES"):
        monkeypatch.setattr(object_cache, limit, 10_000)
    cache, (used, unused, *others) = ObjectCache(), build_pods(100)
    for item in (unused, *others, unused):
        method(cache, WHOLE_PODS, [used])
        method(cache, WHOLE_PODS, [item])
    assert (encoded_items.count(used), encoded_items.count(unused)) == (1, 2)


def test_metadata_in_v1beta1_has_no_message_and_is_sent_as_json():
    assert negotiate_media_type(f"{PROTOBUF}{METADATA}beta1,{JSON}{METADATA}beta1").type == JSON

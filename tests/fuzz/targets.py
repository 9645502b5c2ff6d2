"""One function for each parser. A target takes any bytes, and raises only if the parser has a bug."""

from collections.abc import Callable
from contextlib import contextmanager, suppress
from functools import cache, partial
from types import SimpleNamespace
from typing import NamedTuple

import msgspec
import orjson

from orchestrator.api.cel.dynamic import compile_dynamic
from orchestrator.api.cel.errors import CelError
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.schema import load_schema
from orchestrator.apimachinery import jsonpath
from orchestrator.apimachinery.encoded import encode
from orchestrator.apimachinery.errors import StatusError, invalid
from orchestrator.apimachinery.field_selectors import parse_field_selector
from orchestrator.apimachinery.gotemplate.errors import TemplateError
from orchestrator.apimachinery.gotemplate.template import Template
from orchestrator.apimachinery.selectors import SelectorError, parse_label_selector
from orchestrator.apiserver.call import Call, error_response
from orchestrator.apiserver.http.encoding.bodies import body_to_msgpack, patch_to_msgpack
from orchestrator.apiserver.http.encoding.conversion import json_to_protobuf
from orchestrator.apiserver.http.encoding.json_cache import to_json
from orchestrator.apiserver.http.encoding.negotiation import JSON, PROTOBUF, YAML
from orchestrator.apiserver.objects import rules_of
from orchestrator.apiserver.writes.create import build_new_object
from orchestrator.apiserver.writes.patch import build_patched_object
from orchestrator.client.protocol import Identity, Options, PatchType, Request, Target, Verb
from orchestrator.http.grpc_client import GrpcCall, GrpcConnection, HeaderCodec, _take_messages
from orchestrator.http.spdy import SpdyConnection, SpdyError
from orchestrator.store.etcd_backend import messages
from orchestrator.store.etcd_backend.wire import decode_response
from tests.fuzz import seeds

KINDS = ResourceCatalog(load_schema())
RESOURCES = {obj["kind"]: KINDS.kind(*obj["apiVersion"].rpartition("/")[::2], obj["kind"]) for obj in seeds.OBJECTS}


class FuzzTarget(NamedTuple):
    run: Callable[[bytes], None]
    seeds: list[bytes]


@contextmanager
def allow_client_errors():
    """Suppress an error for the client, if the error is a 4xx that the server can encode."""
    try:
        yield
    except StatusError as error:
        if error.code >= 500:
            raise
        error_response(error)


def build_call(verb, resource, body, patch_type=None):
    name = "" if verb is Verb.CREATE else "web"
    target = Target(resource.group, resource.version, resource.plural, "default" if resource.namespaced else "", name)
    options = Options(field_manager="fuzzer", force=patch_type is PatchType.APPLY)
    request = Request(verb, target, body.encoded, patch_type, options, problems=body[1], order=body[2])
    return Call(Identity("fuzzer"), request, resource, 0.0)


def encode_if_valid(resource, obj, field_errors):
    """Raise Invalid for an object with errors. Encode a valid object as the responses do."""
    if field_errors:
        raise invalid(resource.group, resource.kind, "web", field_errors)
    json_to_protobuf(to_json(encode(obj, 7)))


def create_object(data, media_type):
    """Pass a body through the stages of a create that depend only on the body."""
    resource = next((resource for kind, resource in RESOURCES.items() if kind.encode() in data), RESOURCES["Pod"])
    call = build_call(Verb.CREATE, resource, body_to_msgpack(data, media_type, resource.kind))
    obj, rules = build_new_object(call, None, KINDS), rules_of(resource)
    obj["metadata"] |= {"uid": "1", "creationTimestamp": "2026-01-01T00:00:00Z"}
    rules.prepare_create(obj)
    encode_if_valid(resource, obj, rules.validate(obj))
    return obj


@cache
def build_stored_deployment():
    return encode(create_object(orjson.dumps(seeds.DEPLOYMENT), JSON), 7)


def fuzz_bodies(data):
    with allow_client_errors():
        create_object(data, JSON if data.startswith(b"{") else YAML)


def fuzz_protobuf(data):
    with allow_client_errors():
        create_object(data, PROTOBUF)


def fuzz_patches(data):
    resource = RESOURCES["Deployment"]
    rules, stored = rules_of(resource), build_stored_deployment()
    old = stored.decode()
    for patch_type in PatchType:
        with allow_client_errors():
            call = build_call(Verb.PATCH, resource, patch_to_msgpack(data, patch_type), patch_type)
            new = build_patched_object(call, old, KINDS)
            rules.prepare_update(new, old)
            encode_if_valid(resource, new, rules.validate_update(new, old))
    assert old == stored.decode(), "a patch changed the current object"


def fuzz_cel(data):
    with suppress(CelError):
        compile_dynamic(data.decode(errors="replace"), "self").evaluate(seeds.DEPLOYMENT)


def fuzz_selectors(data):
    text = data.decode(errors="replace")
    with suppress(SelectorError):
        parse_field_selector(text).matches({"a.b": "c"})
    try:
        selector = parse_label_selector(text)
    except SelectorError:
        return
    selector.matches({"app": "web", "m": "1"})
    assert parse_label_selector(str(selector)) == selector


def fuzz_spdy(data):
    """The events do not depend on how the bytes are split into reads."""

    def receive(chunks):
        connection = SpdyConnection()
        with suppress(SpdyError):
            return [event for chunk in chunks for event in connection.receive(chunk)]

    assert receive([data]) == receive([data[start : start + 13] for start in range(0, len(data), 13)])


def fuzz_grpc(data):
    """Every call ends exactly once, and a message of etcd decodes to the declared types or is refused."""
    ended, connection = [], GrpcConnection(HeaderCodec("http", "etcd"))
    connection.connection_made(SimpleNamespace(is_closing=lambda: False, abort=lambda: None, write=len))
    calls = [GrpcCall("/Watch", "", b"watch", lambda: None, is_streaming=True)]
    calls += [GrpcCall("/Txn", "token", bytes(size), partial(ended.append, size)) for size in (9, 70_000, 10)]
    connection._unsent_calls += calls
    for start in range(0, len(data), 13):
        connection.data_received(data[start : start + 13])
    connection.connection_lost(None)
    assert sorted(ended) == [9, 10, 70_000]
    assert calls[0].status is not None
    for message in (data, calls[1].response, *_take_messages(bytearray(calls[0].received))):
        with suppress(messages.MalformedMessage):
            assert isinstance(decode_response(messages.TXN.response, message)["header"]["revision"], int)
        with suppress(messages.MalformedMessage):
            assert isinstance(messages.decode_write_revision(message), int | None)
        with suppress(messages.MalformedMessage):
            response = messages.decode_watch_responses([message])
            assert msgspec.convert(msgspec.to_builtins(response), messages.WatchResponse) == response


def fuzz_templates(data):
    with suppress(TemplateError):
        Template(data.decode(errors="replace"), {}).render(seeds.DEPLOYMENT)


def fuzz_jsonpath(data):
    for evaluate in (jsonpath.render, jsonpath.find):
        with suppress(jsonpath.PathError):
            evaluate(data.decode(errors="replace"), seeds.DEPLOYMENT)


TARGETS = {
    "bodies": FuzzTarget(fuzz_bodies, seeds.BODIES),
    "protobuf": FuzzTarget(fuzz_protobuf, seeds.MESSAGES),
    "patches": FuzzTarget(fuzz_patches, seeds.PATCHES),
    "cel": FuzzTarget(fuzz_cel, seeds.EXPRESSIONS),
    "selectors": FuzzTarget(fuzz_selectors, seeds.SELECTORS),
    "spdy": FuzzTarget(fuzz_spdy, seeds.FRAMES),
    "grpc": FuzzTarget(fuzz_grpc, seeds.GRPC_INPUTS),
    "templates": FuzzTarget(fuzz_templates, seeds.TEMPLATES),
    "jsonpath": FuzzTarget(fuzz_jsonpath, seeds.PATHS),
}

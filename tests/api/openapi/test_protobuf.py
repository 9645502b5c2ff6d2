"""The protobuf form of OpenAPI version 2 has the content of the JSON form, in gnostic's messages."""

from functools import cache
from typing import Any

import pytest

from orchestrator.api.openapi.documents import build_openapi_v2
from orchestrator.api.openapi.protobuf import encode_document
from orchestrator.api.schema import load_schema


@cache
def swagger() -> dict[str, Any]:
    return build_openapi_v2(load_schema().resources)


@cache
def encoded_swagger() -> bytes:
    return encode_document(swagger())


def decode_fields(message: bytes) -> dict[int, list[Any]]:
    """Decodes a message without a schema: field number -> values in order."""
    values_by_number: dict[int, list[Any]] = {}
    offset = 0
    while offset < len(message):
        key, offset = _read_varint(message, offset)
        value, offset = _read_varint(message, offset)
        if key & 7 == 2:
            content = message[offset : offset + value]
            offset += value
            values_by_number.setdefault(key >> 3, []).append(content)
        else:
            assert key & 7 == 0, f"wire type {key & 7} at {offset}"
            values_by_number.setdefault(key >> 3, []).append(value)
    return values_by_number


def _read_varint(message: bytes, offset: int) -> tuple[int, int]:
    value = shift = 0
    while True:
        byte = message[offset]
        offset += 1
        value |= (byte & 0x7F) << shift
        shift += 7
        if byte < 0x80:
            return value, offset


def decode_named_pairs(content: bytes) -> dict[str, dict[int, list[Any]]]:
    return {pair[1][0].decode(): decode_fields(pair[2][0]) for pair in map(decode_fields, decode_fields(content)[1])}


def decode_definitions() -> dict[str, dict[int, list[Any]]]:
    return decode_named_pairs(decode_fields(encoded_swagger())[9][0])


def decode_paths() -> dict[str, dict[int, list[Any]]]:
    listed = decode_fields(decode_fields(encoded_swagger())[8][0])[2]
    return {pair[1][0].decode(): decode_fields(pair[2][0]) for pair in map(decode_fields, listed)}


def test_every_definition_and_path_is_there_under_its_name() -> None:
    assert list(decode_definitions()) == list(swagger()["definitions"])
    assert list(decode_paths()) == list(swagger()["paths"])
    assert decode_fields(encoded_swagger())[1] == [b"2.0"]


def test_a_list_says_what_its_items_are_and_which_kind_it_is() -> None:
    pod_list = decode_definitions()["io.k8s.api.core.v1.PodList"]
    items = decode_named_pairs(pod_list[25][0])["items"]
    assert decode_fields(items[22][0])[1] == [b"array"]
    reference = decode_fields(decode_fields(items[23][0])[1][0])
    assert reference[1] == [b"#/definitions/io.k8s.api.core.v1.Pod"]
    extension = decode_fields(pod_list[31][0])
    assert extension[1] == [b"x-kubernetes-group-version-kind"]
    assert decode_fields(extension[2][0])[2] == [b'[{"group":"","version":"v1","kind":"PodList"}]']


def test_an_operation_says_its_parameters_where_they_are() -> None:
    path = decode_paths()["/api/v1/namespaces/{namespace}/pods/{name}"]
    patch = decode_fields(path[8][0])
    assert patch[5] == [b"patchCoreV1NamespacedPod"]
    parameters = [decode_fields(decode_fields(parameter)[1][0]) for parameter in patch[8]]
    assert decode_fields(parameters[0][1][0])[2] == [b"body"]
    query = decode_fields(decode_fields(parameters[1][2][0])[3][0])
    assert (query[2], query[4]) == ([b"query"], [b"dryRun"])


def test_a_field_that_no_message_has_is_an_error_and_not_dropped() -> None:
    with pytest.raises(KeyError, match="surprise"):
        encode_document({"swagger": "2.0", "surprise": 1})

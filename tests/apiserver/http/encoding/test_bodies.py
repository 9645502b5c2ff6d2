"""The limits of a decoded body, and what the error for a malformed body quotes."""

import json

import pytest

from orchestrator.api.codec import protobuf_writer
from orchestrator.api.codec.yamltext import ALIAS_LIMIT
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.limits import MAX_BYTES, MAX_DEPTH, MAX_VALUES
from orchestrator.apimachinery.quoting import MAX_QUOTED_BYTES
from orchestrator.apiserver.http.encoding.bodies import body_to_msgpack, patch_to_msgpack
from orchestrator.apiserver.http.encoding.negotiation import JSON, PROTOBUF, YAML
from orchestrator.client.protocol import PatchType
from tests.apiserver.http.encoding.nesting import nest

FORMATS = [JSON, YAML, PROTOBUF, *PatchType]


def decode(body, body_format):
    """The status code for a body of a media type or a patch type: 200 if the body is accepted."""
    try:
        if isinstance(body_format, PatchType):
            patch_to_msgpack(body, body_format)
        else:
            body_to_msgpack(body, body_format, "ControllerRevision")
    except StatusError as error:
        return error.code
    return 200


def encode_revision(data, body_format):
    """An object of five values and one level, besides ``data``."""
    obj = {"apiVersion": "apps/v1", "kind": "ControllerRevision", "metadata": {}, "revision": 1, "data": data}
    return protobuf_writer.encode(obj) if body_format == PROTOBUF else json.dumps(obj).encode()


@pytest.mark.parametrize("body_format", FORMATS)
def test_nesting_is_limited(body_format):
    assert decode(encode_revision(nest(MAX_DEPTH - 1), body_format), body_format) == 200
    assert decode(encode_revision(nest(MAX_DEPTH), body_format), body_format) == 400


@pytest.mark.parametrize("body_format", [JSON, YAML, *PatchType])
@pytest.mark.parametrize("depth", [300, 1000, 100_000])
def test_nesting_beyond_the_stack_is_a_bad_request(body_format, depth):
    assert decode(b'{"a":' * depth + b"1" + b"}" * depth, body_format) == 400


def test_aliases_cannot_nest_beyond_the_limit():
    def chain(length):
        return "a0: &a0 []\n" + "".join(f"a{level}: &a{level} [*a{level - 1}]\n" for level in range(1, length))

    assert decode(chain(MAX_DEPTH - 1).encode(), YAML) == 200
    assert decode(chain(MAX_DEPTH).encode(), YAML) == 400


@pytest.mark.slow
@pytest.mark.parametrize("body_format", [JSON, YAML, PROTOBUF])
def test_the_number_of_values_is_limited(body_format):
    items = ['\\",[{', [], {}] + [0] * (MAX_VALUES - 9)
    assert decode(encode_revision(items, body_format), body_format) == 200
    assert decode(encode_revision([*items, 0], body_format), body_format) == 413


@pytest.mark.parametrize("reference", ["*a", "{<<: *a}"])
def test_the_bytes_that_aliases_and_merge_keys_repeat_are_limited(reference):
    def repeat(size):
        return f"a: &a {{k: {'x' * (size - 1)}}}\nb: [{', '.join([reference] * 1024)}]".encode()

    assert decode(repeat(MAX_BYTES // 1024), YAML) == 200
    assert decode(repeat(MAX_BYTES // 1024 + 1), YAML) == 400


def test_the_values_that_aliases_repeat_are_limited():
    body = f"z: &z 0\na: &a [{'0,' * 999}]\nb: [{'*a,' * (ALIAS_LIMIT // 1000)}]\n".encode()
    assert decode(body, YAML) == 200
    assert decode(body + b"c: *z", YAML) == 400


@pytest.mark.parametrize(
    ("body", "media_type"),
    [
        (b'{"stringData": {"password": "tiger-lily-42"},}', JSON),
        (b'[{"stringData": {"password": "tiger-lily-42"}}]', JSON),
        (b"stringData:\n  the-password: 'tiger-lily-42\n", YAML),
        (b"stringData:\n  ? [a-long-list-as-a-key, tiger-lily-42]\n", YAML),
        (b"stringData: {the-password: *a-password-that-begins-with-a-star-tiger-lily-42}", YAML),
        (b'{"stringData": {"password": "tiger-lily-42"}}', PROTOBUF),
    ],
)
def test_an_error_quotes_only_the_beginning_of_a_body(body, media_type):
    with pytest.raises(StatusError) as raised:
        body_to_msgpack(body, media_type, "Secret")
    message, start = raised.value.message, body[:MAX_QUOTED_BYTES]
    assert message.endswith((f"({start.decode()} ...)", f"({start.hex()} ...)"))
    assert "tiger" not in message


def test_a_short_body_is_quoted_whole():
    with pytest.raises(StatusError, match=r"\(\{ {29}\)$"):
        body_to_msgpack(b"{".ljust(MAX_QUOTED_BYTES), JSON, "Secret")

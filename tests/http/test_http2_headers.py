"""The coding of HTTP/2 headers is compared with that of the library hpack."""

import random

import hpack
import pytest

from orchestrator.http.http2.header_coding import MAX_FIELDS, LiteralEncoder, TupleDecoder
from orchestrator.http.http2.request_head import parse_request_head

GET = [(b":method", b"GET"), (b":scheme", b"https"), (b":authority", b"a"), (b":path", b"/")]


def draw_fields(rng):
    sizes = [0] * 40 + [1, 126, 127, 128, 300]
    return [*GET, *((b"%d" % rng.randrange(90), rng.randbytes(rng.choice(sizes))) for _ in range(12))]


@pytest.mark.parametrize(
    ("make_encoder", "make_decoder"), [(hpack.Encoder, TupleDecoder), (LiteralEncoder, hpack.Decoder)]
)
def test_headers_arrive_unchanged_while_the_table_is_resized(make_encoder, make_decoder):
    rng, encoder, decoder = random.Random(1), make_encoder(), make_decoder()
    for size in (4096, 0, 200, 4096):
        encoder.header_table_size = decoder.max_allowed_table_size = size
        for _ in range(25):
            fields = draw_fields(rng)
            assert decoder.decode(encoder.encode(fields, huffman=rng.random() < 0.5), raw=True) == fields


def test_damaged_blocks_are_decoded_or_refused_as_by_hpack():
    def decode(decoder, block):
        try:
            return decoder.decode(block, raw=True)
        except hpack.HPACKError:
            return None

    rng = random.Random(2)
    intact = hpack.Encoder().encode([*GET, (b"a", b"bcd"), hpack.NeverIndexedHeaderTuple(b"cookie", b"c")])
    for _ in range(1000):
        block = bytearray(intact[: rng.randint(1, len(intact))])
        block[rng.randrange(len(block))] = rng.randrange(256)
        assert decode(TupleDecoder(), bytes(block)) == decode(hpack.Decoder(), bytes(block))


def test_a_long_block_is_refused_before_it_is_decoded():
    with pytest.raises(hpack.OversizedHeaderListError, match="block is too long"):
        TupleDecoder(100).decode(hpack.Encoder().encode([(b"a", b"b" * 200)]))


def test_the_number_of_fields_is_limited():
    assert len(TupleDecoder(1 << 20).decode(b"\x82" * MAX_FIELDS)) == MAX_FIELDS
    with pytest.raises(hpack.OversizedHeaderListError):
        TupleDecoder(1 << 20).decode(b"\x82" * (MAX_FIELDS + 1))


@pytest.mark.parametrize(
    "fields",
    [
        *([*GET[:missing], *GET[missing + 1 :]] for missing in range(4)),
        *([*GET, (name, b"b")] for name in (b"", b"A", b"a b", b"\xff", b":path", b":status", b"host", b"te")),
        *([*GET, (b"a", value)] for value in (b"b\nc", b"b\rc", b"\0")),
        [*GET, (b"transfer-encoding", b"chunked")],
        [*GET, (b"upgrade", b"websocket")],
        [(b"a", b"b"), *GET],
        [*GET[:3], (b":path", b"/a b")],
    ],
)
def test_a_malformed_request_is_refused(fields):
    assert parse_request_head(fields) is None


def test_cookies_are_joined_and_other_headers_stay_apart():
    message = parse_request_head([*GET, *((name, value) for name in (b"cookie", b"x") for value in (b"1", b"2 "))])
    assert list(message.headers.items()) == [("cookie", "1; 2"), ("x", "1"), ("x", "2"), ("Host", "a")]

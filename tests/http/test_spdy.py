import struct
import zlib

import pytest

from orchestrator.http.spdy import DICTIONARY, DataReceived, PingReceived, SpdyConnection, SpdyError, StreamOpened
from tests.http.spdy_frames import syn_stream


def test_the_dictionary_is_that_of_the_protocol() -> None:
    assert (len(DICTIONARY), zlib.adler32(DICTIONARY)) == (1423, 0xE3C6A7C2)


def test_streams_open_with_their_headers_one_compression_for_all() -> None:
    deflate, connection = zlib.compressobj(zdict=DICTIONARY), SpdyConnection()
    first = connection.receive(syn_stream(1, {"streamType": "error", "port": "80"}, deflate))
    second = connection.receive(syn_stream(3, {"streamType": "data", "port": "80"}, deflate))
    assert first == [StreamOpened(1, {"streamtype": "error", "port": "80"}, False)]
    assert second == [StreamOpened(3, {"streamtype": "data", "port": "80"}, False)]


def test_a_client_opens_streams_and_reads_the_replies() -> None:
    client, server = SpdyConnection(), SpdyConnection()
    for stream in (1, 3):
        opened = server.receive(client.syn_stream_frame(stream, {"streamtype": f"channel {stream}"}))
        assert opened == [StreamOpened(stream, {"streamtype": f"channel {stream}"}, False)]
        assert client.receive(server.syn_reply_frame(stream) + server.data_frame(stream, b"hello")) == [
            DataReceived(stream, b"hello", False)
        ]


def test_a_frame_may_come_byte_by_byte() -> None:
    connection = SpdyConnection()
    frame = SpdyConnection().data_frame(5, b"hello", last=True)
    events = [event for byte in frame for event in connection.receive(bytes((byte,)))]
    assert events == [DataReceived(5, b"hello", True)]


def test_a_ping_is_given_back_whole() -> None:
    ping = struct.pack(">HH", 0x8003, 6) + b"\0\0\0\4\0\0\0\7"
    assert SpdyConnection().receive(ping) == [PingReceived(ping)]


def test_another_version_is_refused() -> None:
    with pytest.raises(SpdyError, match="expected SPDY version 3, found 2"):
        SpdyConnection().receive(struct.pack(">HH", 0x8002, 6) + b"\0\0\0\4\0\0\0\7")


def test_headers_that_are_no_zlib_are_refused() -> None:
    payload = struct.pack(">IIH", 1, 0, 0) + b"nonsense"
    with pytest.raises(SpdyError):
        SpdyConnection().receive(struct.pack(">HH", 0x8003, 1) + b"\0" + len(payload).to_bytes(3, "big") + payload)

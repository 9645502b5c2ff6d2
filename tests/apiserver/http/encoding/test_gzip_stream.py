"""The gzip stream of a watch."""

import zlib

import pytest

from orchestrator.apiserver.http.encoding.gzip_stream import GZIP_WBITS, GzipStream


class DecompressingClient:
    def __init__(self):
        self.decompressor = zlib.decompressobj(GZIP_WBITS)
        self.received = b""

    async def write(self, data):
        self.received += self.decompressor.decompress(data)


@pytest.mark.parametrize("compressed_writes", range(5))
async def test_a_client_can_read_each_write_before_the_next_write(compressed_writes):
    client, sent = DecompressingClient(), b""
    stream = GzipStream(client)
    for number, data in enumerate([b"pod" * 50_000, b"", b"bookmark", b"event" * 20_000]):
        if number == compressed_writes:
            stream.end_compression()
        await stream.write(data)
        sent += data
        assert client.received == sent
    await stream.finish()
    assert client.decompressor.eof

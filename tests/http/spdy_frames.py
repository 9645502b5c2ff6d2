"""Builds SPDY frames."""

import struct
import zlib
from typing import Any


def syn_stream(stream: int, headers: dict[str, str], deflate: Any) -> bytes:
    text = struct.pack(">I", len(headers))
    for name, value in headers.items():
        text += struct.pack(">I", len(name)) + name.encode() + struct.pack(">I", len(value)) + value.encode()
    block: bytes = deflate.compress(text) + deflate.flush(zlib.Z_SYNC_FLUSH)
    payload = struct.pack(">IIH", stream, 0, 0) + block
    return struct.pack(">HH", 0x8003, 1) + b"\0" + len(payload).to_bytes(3, "big") + payload

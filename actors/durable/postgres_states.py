"""Moves large states to and from PostgreSQL in pieces.

asyncpg copies an argument or a column several times, and holds the event loop meanwhile.
"""

import asyncio
import struct
from collections.abc import AsyncIterator
from typing import Any

PIECE_BYTES = 1 << 20
SELECT_PIECES = f"""SELECT key, -1 - start AS number, substring(state FROM start + 1 FOR {PIECE_BYTES})
    FROM (SELECT key, state || ''::bytea AS state FROM {{0}}.states WHERE key = ANY($1::text[]) OFFSET 0) whole,
    generate_series(0, length(state) - 1, {PIECE_BYTES}) start"""
"""Rows whose numbers are negative, and descend. The concatenation decompresses a state once for all its pieces."""
_USE_LZ4 = """SELECT set_config(name, 'lz4', true) FROM pg_settings
    WHERE name = 'default_toast_compression' AND 'lz4' = ANY(enumvals)"""
"""The default method needs seconds for 70 MB, during which the transaction holds up the renewal of the lease."""
_COPY_HEAD, _COPY_END = b"PGCOPY\n\xff\r\n\0" + bytes(8), b"\xff\xff"


async def join_pieces(pieces: dict[int, bytes]) -> bytes:
    """The state in the rows of ``SELECT_PIECES``, by their numbers."""
    ordered = [pieces[number] for number in sorted(pieces, reverse=True)]
    return ordered[0] if len(ordered) == 1 else await asyncio.to_thread(b"".join, ordered)


async def insert_large_state(connection: Any, schema: str, row: tuple[str, bytes], seconds: float) -> None:
    """Insert a key and its state within ``seconds``, as part of a transaction."""
    key, state = row[0].encode(), memoryview(row[1])

    async def stream_row() -> AsyncIterator[bytes | memoryview]:
        yield _COPY_HEAD + struct.pack(">hi", 2, len(key)) + key + struct.pack(">i", len(state))
        for start in range(0, len(state), PIECE_BYTES):
            yield state[start : start + PIECE_BYTES]
            await asyncio.sleep(0)
        yield _COPY_END

    await connection.execute(_USE_LZ4)
    await connection.copy_to_table("states", schema_name=schema, source=stream_row(), format="binary", timeout=seconds)

import pytest

from orchestrator.kubelet.runtime.process.logs import CHUNK_BYTES, read_log
from orchestrator.kubelet.runtime.runtime import LogOptions


@pytest.mark.real_loop
async def test_a_long_log_is_read_in_chunks_even_across_a_rotation(tmp_path):
    lines = [b"%01000d\n" % number for number in range(2000)]
    log, rotated = tmp_path / "0.log", tmp_path / "0.log.1"
    for path, part in (rotated, lines[:1000]), (log, lines[1000:]):
        path.write_bytes(b"".join(b"2026-01-01T00:00:00Z stdout F " + line for line in part))
    reader = read_log(log, LogOptions(), lambda: False)
    chunks = [await anext(reader)]
    log.rename(rotated)
    chunks += [chunk async for chunk in reader]
    assert b"".join(chunks) == b"".join(lines)
    assert max(map(len, chunks)) <= CHUNK_BYTES

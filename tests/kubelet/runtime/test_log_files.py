import os
import subprocess
import sys

import pytest

from orchestrator.kubelet.runtime.process.logs import CHUNK_BYTES, read_log
from orchestrator.kubelet.runtime.process.shim_log import LogWriter, rotate_log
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


@pytest.mark.real_loop
async def test_a_followed_log_loses_nothing_in_several_rotations(tmp_path):
    writer = LogWriter(str(tmp_path / "log"), 100, 12)
    lines = [b"%d\n" % number for number in range(24)]
    writer.write(1, lines[0])
    reader = read_log(tmp_path / "log", LogOptions(follow=True), lambda: False)
    chunks = [await anext(reader)]
    for line in lines[1:]:
        writer.write(1, line)
    os.close(writer.file)
    assert b"".join(chunks + [chunk async for chunk in reader]) == b"".join(lines)
    assert (tmp_path / "log.11").exists()


def test_a_rotation_deletes_the_files_beyond_a_lowered_limit(tmp_path):
    for name in ("log", "log.1", "log.2", "log.4"):
        (tmp_path / name).write_text(name)
    rotate_log(str(tmp_path / "log"), 3)
    assert {path.name: path.read_text() for path in tmp_path.iterdir()} == {"log.1": "log", "log.2": "log.1"}


def test_a_burst_of_output_is_spread_over_files_of_the_configured_size(tmp_path):
    writer = LogWriter(str(tmp_path / "log"), 100, 9)
    writer.write(1, b"a\n" * 4 + b"b" * 200 + b"\nc\n")
    os.close(writer.file)
    assert [path.stat().st_size for path in sorted(tmp_path.iterdir())] == [42, 241, 84, 84]


def test_a_log_says_how_many_lines_a_full_disk_has_cost(tmp_path):
    program = """if True:
        import resource, sys
        from orchestrator.kubelet.runtime.process.shim_log import LogWriter
        writer = LogWriter(sys.argv[1], 1000, 2)
        for limit, text in ((100, b"a\\n"), (100, b"b\\nc\\nd\\n"), (100, b"e\\n"), (-1, b"f\\n")):
            resource.setrlimit(resource.RLIMIT_FSIZE, (limit, -1))
            writer.write(1, text)
    """
    subprocess.run([sys.executable, "-B", "-c", program, tmp_path / "log"], check=True)
    lines = [line.split(" ", 3)[3] for line in (tmp_path / "log").read_text().splitlines()]
    assert lines == ["a", "b", "podium: this log lacks 3 lines: File too large", "f"]

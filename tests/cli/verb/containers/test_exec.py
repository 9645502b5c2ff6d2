import io
import os
from pathlib import Path
from types import SimpleNamespace
from typing import IO

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.verb.containers.exec import parse_exit_code, read_input, receive_output


def test_exec_returns_the_exit_code_of_the_command() -> None:
    causes = [{"reason": "ExitCode", "message": "3"}]
    assert parse_exit_code({"status": "Success"}) == 0
    assert parse_exit_code({"status": "Failure", "reason": "NonZeroExitCode", "details": {"causes": causes}}) == 3


def test_a_command_that_could_not_be_run_is_an_error() -> None:
    with pytest.raises(CommandError, match="no such program"):
        parse_exit_code({"status": "Failure", "message": "no such program"})


@pytest.mark.real_loop
async def test_input_is_read_from_files_pipes_and_devices(tmp_path: Path) -> None:
    async def read(source: IO[bytes]) -> bytes:
        return b"".join([chunk async for chunk in read_input(source)])

    (tmp_path / "file").write_bytes(b"a\n" * 40_000)
    with (tmp_path / "file").open("rb") as file:
        assert await read(file) == b"a\n" * 40_000
    with os.fdopen(os.open("/dev/null", os.O_RDONLY), "rb") as null:
        assert await read(null) == b""
    read_end, write_end = os.pipe()
    os.write(write_end, b"piped")
    os.close(write_end)
    assert await read(os.fdopen(read_end, "rb")) == b"piped"


async def test_output_without_a_final_status_is_written_and_then_fails():
    async def iter_messages():
        for data in (b"", b"\1", b"\3", b"\1out", b"\4other", b"\2error"):
            yield SimpleNamespace(data=data)

    output, errors = io.BytesIO(), io.BytesIO()
    with pytest.raises(CommandError, match="its exit code is unknown"):
        await receive_output(iter_messages(), output, errors)
    assert (output.getvalue(), errors.getvalue()) == (b"out", b"error")

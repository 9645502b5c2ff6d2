import asyncio
from pathlib import Path

import pytest

from orchestrator.kubelet.runtime.process.shim_client import ShimClient, pack_frame, read_frame

pytestmark = pytest.mark.real_loop


async def test_an_exit_right_after_the_start_is_the_final_state(tmp_path: Path) -> None:
    """The shim's reply to the start request and its report of the exit arrive in one read."""

    async def serve_as_shim(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await read_frame(reader)
        writer.write(pack_frame("ok", []))
        await read_frame(reader)
        writer.write(
            pack_frame("ok", [{"id": "a", "phase": "running"}]) + pack_frame("states", [{"id": "a", "phase": "exited"}])
        )
        await reader.read()
        writer.close()

    phases: list[str] = []
    server = await asyncio.start_unix_server(serve_as_shim, tmp_path / "shim.sock")
    link = ShimClient(tmp_path, lambda states: phases.extend(state["phase"] for state in states), lambda: None)
    await link.open()
    await link.call("start", {})
    assert phases == ["running", "exited"]
    await link.close()
    server.close()

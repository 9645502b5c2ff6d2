"""Runs the device plugin of the tests in the folder that the argument names."""

import asyncio
import contextlib
import sys
from pathlib import Path

from grpclib.exceptions import GRPCError, StreamTerminatedError

from tests.kubelet.devices.plugin import FakeDevicePlugin
from tests.support.polling import wait_until


async def serve(folder: Path) -> None:
    """Register at the start and after the kubelet has removed the plugin's socket, as real plugins do."""
    socket = folder / "gadget.sock"
    while True:
        socket.unlink(missing_ok=True)
        plugin = FakeDevicePlugin(folder, uses_cdi="--cdi" in sys.argv)
        with contextlib.suppress(OSError, GRPCError, StreamTerminatedError):
            await plugin.register()
            await wait_until(lambda: not socket.exists(), timeout_seconds=None, interval_seconds=1)
        with contextlib.suppress(RuntimeError):  # The server has not started.
            await plugin.close()
        await asyncio.sleep(1)


if __name__ == "__main__":
    asyncio.run(serve(Path(sys.argv[1])))

"""A process of a benchmark, with which lines of JSON are exchanged.

Threads wait for the process, because the selector event loop of Windows supports no subprocesses.
"""

import asyncio
import json
import subprocess
import sys
import threading
from contextlib import suppress

from orchestrator.apimachinery.encoded import Object


class ChildProcess:
    def __init__(self, module: str) -> None:
        """Run a module in its own session, so that Ctrl-C reaches only the parent, which then ends the child."""
        self._process = subprocess.Popen(
            [sys.executable, "-P", "-m", module], stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True
        )
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        self._input, self._output = self._process.stdin, self._process.stdout
        self._exchange_lock = threading.Lock()
        self.pid = self._process.pid

    def send(self, document: Object) -> None:
        with suppress(OSError):  # ``receive`` reports a process that has exited.
            self._input.write(json.dumps(document).encode() + b"\n")
            self._input.flush()

    async def receive(self) -> Object | None:
        """The next document, or None if the process has exited."""
        return await asyncio.to_thread(self._read_document)

    async def ask(self, document: Object) -> Object | None:
        """Send a document and receive the reply. The reply to a cancelled call reaches no other call."""

        def exchange() -> Object | None:
            with self._exchange_lock:
                self.send(document)
                return self._read_document()

        return await asyncio.to_thread(exchange)

    def _read_document(self) -> Object | None:
        line = self._output.readline()
        return dict(json.loads(line)) if line else None

    def kill(self) -> None:
        self._process.kill()

    async def wait(self) -> int:
        """Wait for the exit, close the pipes and return the exit status."""
        status = await asyncio.to_thread(self._process.wait)
        for pipe in (self._input, self._output):
            with suppress(OSError):
                pipe.close()
        return status

"""The daemon's side of ``worker``: one process for all tables, started with the first rules."""

import subprocess
import sys
from threading import Lock, Timer

from orchestrator.network.proxy.nftables import worker

COMMAND_SECONDS = 120.0
"""The time that nftables gets for one transaction."""


class NftWorkerClient:
    """Sends commands to the libnftables worker process. Blocking: call it in a thread.

    The worker process exits when this process does, because its pipe closes.
    """

    def __init__(self) -> None:
        self._process: subprocess.Popen[bytes] | None = None
        self._worker_unavailable = False
        """Whether libnftables is missing or its worker process has failed. The ``nft`` program is used instead."""
        self._lock = Lock()

    def execute(self, commands: str) -> str | None:
        """Run the commands in the worker process.

        Returns the error, or "" on success. Returns None if the worker has exited or was killed for its silence; it
        may have run the commands before that.
        """
        with self._lock:
            if self._worker_unavailable:
                return None
            if self._process is None:
                self._process = subprocess.Popen(
                    [sys.executable, "-I", "-S", worker.__file__],
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                    stderr=subprocess.DEVNULL,
                    # Ctrl-C must reach only the daemon, which still needs the worker to remove its rules.
                    start_new_session=True,
                )
            process = self._process
            assert process.stdin is not None
            assert process.stdout is not None
            deadline = Timer(COMMAND_SECONDS, process.kill)
            deadline.daemon = True
            deadline.start()
            try:
                worker.send_message(process.stdin.fileno(), commands.encode())
                response = worker.receive_message(process.stdout.fileno())
            except BrokenPipeError:
                response = None
            finally:
                deadline.cancel()
            if response is None:
                self._worker_unavailable = True
                return None
            return response.decode(errors="replace")

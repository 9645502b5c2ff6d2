"""Reads the name servers in ``resolv.conf`` files."""

import contextlib
from collections.abc import Callable, Iterator
from pathlib import Path

RELOAD_SECONDS = 2.0
"""How long the contents of the file are cached."""


class MachineNameservers:
    """The current name servers in ``file``, which changes when the machine joins another network or a VPN.

    ``cluster_dns`` is left out, because forwarding to it would be a loop.
    """

    def __init__(self, file: Path, cluster_dns: str, monotonic: Callable[[], float]) -> None:
        self._file = file
        self._cluster_dns = cluster_dns
        self._monotonic = monotonic
        self._servers: list[str] = []
        self._read_time: float | None = None

    def __iter__(self) -> Iterator[str]:
        now = self._monotonic()
        if self._read_time is None or now - self._read_time >= RELOAD_SECONDS:
            self._read_time = now
            # While the file is being rewritten, it may be missing or empty. The previous servers then stay in use.
            with contextlib.suppress(OSError):
                servers = parse_nameservers(self._file.read_text(errors="replace"))
                self._servers = [server for server in servers if server != self._cluster_dns] or self._servers
        return iter(self._servers)


def parse_nameservers(text: str) -> list[str]:
    """The name servers in a ``resolv.conf``, in order."""
    rows = (line.split() for line in text.splitlines())
    return [row[1] for row in rows if len(row) > 1 and row[0] == "nameserver"]

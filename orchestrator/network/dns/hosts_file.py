"""Reads the machine's ``/etc/hosts``."""

from collections.abc import Sequence
from pathlib import Path

BLOCKED = "0.0.0.0"
"""Lists of advertisers give this address to a great many names."""


class HostsFile:
    """The current entries of ``file``, which is parsed again when it has changed."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._version: tuple[int, int, int] | None = None
        self._addresses: dict[str, list[str]] = {}

    def look_up(self, name: str) -> Sequence[str]:
        """The addresses of a name in lower case."""
        try:
            status = self._file.stat()
            if (version := (status.st_ino, status.st_mtime_ns, status.st_size)) != self._version:
                self._addresses, self._version = parse_hosts(self._file.read_text("utf-8-sig", "replace")), version
        except OSError:
            return ()
        return self._addresses.get(name, ())


def parse_hosts(text: str) -> dict[str, list[str]]:
    addresses: dict[str, list[str]] = {}
    for line in text.lower().splitlines():
        if (row := line.partition("#")[0].split()) and row[0] != BLOCKED:
            for name in row[1:]:
                addresses.setdefault(name.removesuffix("."), []).append(row[0])
    return addresses

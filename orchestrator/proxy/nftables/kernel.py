"""Loads rules into the kernel with libnftables, or with the ``nft`` program if the library is unavailable."""

from __future__ import annotations

import asyncio
import shutil
from collections.abc import Awaitable, Callable
from functools import cache
from pathlib import Path

from orchestrator.proxy.errors import RulesError
from orchestrator.proxy.nftables.loader import Loader
from orchestrator.proxy.nftables.ruleset import Ruleset, changes, replacement

PROGRAM = "nft"
MARKS = "nftables"
"""The subdirectory of the data directory with a marker file for each kernel table. Tables outlive a killed daemon."""

Load = Callable[[str], Awaitable[None]]
"""Executes commands as one transaction: all or none. Raises ``RulesError``."""


_loader = cache(Loader)


async def load(commands: str) -> None:
    refusal = await asyncio.to_thread(_loader().execute, commands)
    if refusal is None:
        await _run(commands)
    elif refusal:
        raise RulesError(f"{PROGRAM}: {refusal}")


async def _run(commands: str) -> None:
    """Run the commands with the ``nft`` program. Raises ``RulesError``.

    They may fail because the library process executed them before it ended. ``Table`` then replaces the whole table.
    """
    try:
        process = await asyncio.create_subprocess_exec(
            shutil.which(PROGRAM) or PROGRAM,
            "-f",
            "-",
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.DEVNULL,
            stderr=asyncio.subprocess.PIPE,
            close_fds=False,  # exec closes the descriptors anyway; closing each stalls a daemon with many sockets
        )
    except OSError as error:
        raise RulesError(f"{PROGRAM}: {error.strerror}") from error
    _, problem = await process.communicate(commands.encode())
    if process.returncode:
        first = problem.decode(errors="replace").partition("\n")[0]
        raise RulesError(f"{PROGRAM} ended with {process.returncode}: {first}")


class Table:
    """One nftables table of this cluster. A marker file in ``data_dir`` records that the table exists."""

    def __init__(self, name: str, data_dir: Path, load: Load = load) -> None:
        self.name = f"inet {name}"
        self._mark = data_dir / MARKS / name
        self._load = load
        self._held: Ruleset | None = None
        """The content of the table. None if unknown: an earlier daemon may have left content in it."""

    async def put(self, wanted: Ruleset) -> None:
        """Make ``wanted`` the content; an empty one removes the table. Raises ``RulesError``, and then the content is
        what it was before."""
        if self._held is None and not wanted and not self._mark.exists():
            self._held = wanted
        if self._held == wanted:
            return
        if wanted:
            self._mark.parent.mkdir(exist_ok=True)
            self._mark.touch()
        await self._change(wanted)
        self._held = wanted
        if not wanted:
            self._mark.unlink(missing_ok=True)

    async def _change(self, wanted: Ruleset) -> None:
        if self._held and wanted:
            try:
                await self._load(changes(self.name, self._held, wanted))
                return
            except RulesError:
                self._held = None  # Somebody else has changed the table, so it is replaced.
        await self._load(replacement(self.name, wanted))


async def remove_tables(data_dir: Path, kept: str = "") -> None:
    """Remove the tables of a data directory, except those whose names begin with ``kept``. Raises ``RulesError``."""
    for mark in sorted((data_dir / MARKS).glob("podium-*")):
        if not kept or not mark.name.startswith(kept):
            await load(replacement(f"inet {mark.name}", Ruleset()))
            mark.unlink(missing_ok=True)

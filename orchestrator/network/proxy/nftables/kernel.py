"""Loads rules into the kernel with libnftables, or with the ``nft`` program if the library is unavailable."""

import asyncio
import contextlib
import shutil
from collections.abc import Awaitable, Callable
from functools import cache
from pathlib import Path
from typing import NamedTuple

from orchestrator.machine_network.netlink import (
    NETLINK_NETFILTER,
    NFT_GETRULE,
    NFT_GETTABLE,
    dump_entries,
    pack_attribute,
)
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.nftables.loader import COMMAND_SECONDS, NftWorkerClient
from orchestrator.network.proxy.nftables.ruleset import Ruleset, build_diff_commands, build_replace_commands
from orchestrator.network.proxy.nftables.union import RulesetUnion, RulesUpdate
from orchestrator.network.proxy.nftables.worker import DRY_RUN

PROGRAM = "nft"
MARKER_DIR = "nftables"
"""The subdirectory of the data directory with a marker file for each kernel table. Tables outlive a killed daemon."""

LoadCommands = Callable[[str], Awaitable[None]]
"""Executes commands as one transaction: all or none. Raises ``RulesError``."""
NFPROTO_INET = NFTA_TABLE_NAME = NFTA_RULE_TABLE = 1
NFTA_TABLE_HANDLE = 4
UNCERTAIN_HANDLE = "uncertain"
"""Matches no table, so the table is restored. A load that has failed, as by a timeout, may still have taken effect."""


class TableSummary(NamedTuple):
    handle: str
    rules: int


InspectTable = Callable[[str], Awaitable[TableSummary]]

_loader = cache(NftWorkerClient)


async def load_commands(commands: str) -> None:
    error = await asyncio.to_thread(_loader().execute, commands)
    if error is None:
        await _run_nft(commands, *(["--check"] if commands.startswith(DRY_RUN) else []))
    elif error:
        raise RulesError(f"{PROGRAM}: {error}")


async def _run_nft(commands: str, *options: str) -> None:
    """Run the commands with the ``nft`` program. Raises ``RulesError``.

    They may fail because the library process executed them before it ended. ``NftablesTable`` then replaces the whole
    table.
    """
    try:
        process = await asyncio.create_subprocess_exec(
            shutil.which(PROGRAM) or PROGRAM,
            *options,
            "-f",
            "-",
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.DEVNULL,
            stderr=asyncio.subprocess.PIPE,
            close_fds=False,  # exec closes the descriptors anyway; closing each stalls a daemon with many sockets
        )
    except OSError as error:
        raise RulesError(f"{PROGRAM}: {error.strerror}") from error
    assert process.stdin is not None
    with contextlib.suppress(RuntimeError):  # uvloop raises this error if nft has already exited.
        process.stdin.write(commands.encode())
    process.stdin.close()
    try:
        _, stderr = await asyncio.wait_for(process.communicate(), COMMAND_SECONDS)
    except TimeoutError:
        process.kill()
        await process.wait()
        raise RulesError(f"{PROGRAM} did not end within {COMMAND_SECONDS:g} seconds") from None
    if process.returncode:
        first_line = stderr.decode(errors="replace").partition("\n")[0]
        raise RulesError(f"{PROGRAM} ended with {process.returncode}: {first_line}")


async def inspect_table(name: str) -> TableSummary:
    """Raises ``RulesError`` if the table does not exist."""
    try:
        return await asyncio.to_thread(_read_table_summary, name)
    except OSError as error:
        raise RulesError(f"the table {name} cannot be read: {error.strerror}") from error


def _read_table_summary(name: str) -> TableSummary:
    """Ask the kernel directly, because ``nft list table`` takes seconds for a table with thousands of sets."""
    encoded_name = name.removeprefix("inet ").encode() + b"\0"
    tables = {table[NFTA_TABLE_NAME]: table for _, table in dump_entries(NFT_GETTABLE, NFPROTO_INET, NETLINK_NETFILTER)}
    if encoded_name not in tables:
        raise RulesError(f"the table {name} does not exist")
    rules = dump_entries(NFT_GETRULE, NFPROTO_INET, NETLINK_NETFILTER, pack_attribute(NFTA_RULE_TABLE, encoded_name))
    return TableSummary(tables[encoded_name].get(NFTA_TABLE_HANDLE, b"").hex(), sum(1 for _ in rules))


class NftablesTable:
    """One nftables table of this cluster. A marker file in ``data_dir`` records that the table exists."""

    def __init__(
        self, name: str, data_dir: Path, load: LoadCommands = load_commands, inspect: InspectTable = inspect_table
    ) -> None:
        self._inspect = inspect
        self.name = f"inet {name}"
        self._marker_file = data_dir / MARKER_DIR / name
        self._load = load
        self._current = RulesetUnion()
        self._is_known = False
        """Whether ``_current`` is the content of the table. At first, an earlier daemon may have left other content."""
        self._handle = ""
        """The kernel's number for the table, which changes if the table is created again. Empty if unknown."""
        self.replacements = 0
        """How often the whole table was loaded. Before each time, the kernel may have lacked any of the rules."""
        self._is_lost = False
        self._lock = asyncio.Lock()

    def mark_lost(self) -> None:
        """Have the next update load the whole table, even if that update changes nothing."""
        self._is_lost = True

    async def restore_if_removed(self) -> bool:
        """Load the table again if another program removed it or rules of it, or replaced it with a saved copy.

        Returns whether it was loaded. Raises ``RulesError``.
        """
        async with self._lock:
            if not self._current:
                return False
            with contextlib.suppress(RulesError):
                found = await self._inspect(self.name)
                if found == (self._handle or found.handle, self._current.count_rules()):
                    self._handle = found.handle
                    return False
            await self._replace_table()
            return True

    async def check_rules(self, wanted: Ruleset) -> None:
        """Raises ``RulesError`` if the kernel would refuse ``wanted``. The table does not change."""
        await self._load(DRY_RUN + build_replace_commands(self.name, wanted))

    async def set_rules(self, wanted: Ruleset) -> None:
        """Make ``wanted`` the content; an empty one removes the table. Raises ``RulesError``, and then the content is
        what it was before."""
        await self.update_rules(RulesUpdate({"": wanted}))

    async def update_rules(self, update: RulesUpdate) -> None:
        """As ``set_rules``, but the work depends only on the fragments in ``update``."""
        async with self._lock:
            had_rules = bool(self._current)
            before, after, reversal = self._current.apply_update(update)
            try:
                if self._is_lost:
                    await self._replace_table()
                elif before != after or (not self._is_known and self._marker_file.exists()):
                    await self._load_change(before, after, had_rules=had_rules)
            except BaseException:
                self._current.apply_update(reversal)
                self._is_known &= had_rules  # The next update removes a table that this call may have created.
                raise
            self._is_known = True

    async def _load_change(self, before: Ruleset, after: Ruleset, *, had_rules: bool) -> None:
        if self._current:
            self._marker_file.parent.mkdir(exist_ok=True)
            self._marker_file.touch()
        if self._current and had_rules:
            with contextlib.suppress(RulesError):  # Somebody else may have changed the table, so it is replaced.
                await self._load(build_diff_commands(self.name, before, after))
                return
        await self._replace_table()
        if not self._current:
            self._marker_file.unlink(missing_ok=True)

    async def _replace_table(self) -> None:
        self._handle = UNCERTAIN_HANDLE
        await self._load(build_replace_commands(self.name, self._current.build_ruleset()))
        self._handle, self._is_lost = "", False
        self.replacements += 1


async def remove_tables(data_dir: Path) -> None:
    """Remove the tables of a data directory. Raises ``RulesError``."""
    for marker in sorted((data_dir / MARKER_DIR).glob("podium-*")):
        await load_commands(build_replace_commands(f"inet {marker.name}", Ruleset()))
        marker.unlink(missing_ok=True)

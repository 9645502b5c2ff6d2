"""Removes what killed clusters have left in the kernel's network, if their data directories have been deleted since.

Such clusters never start again, and without the data directory no other code finds their routes, bridges and rules.
Each daemon that changes the kernel's network writes the path of its data directory to a marker file, which it keeps
locked.
"""

import os
from contextlib import suppress
from pathlib import Path
from typing import IO

from actors.log import Log
from orchestrator.cluster.network.nftables_rules import POLICY_RULES, SERVICE_RULES, UNASSIGNED_RULES
from orchestrator.cluster.owner_labels import compute_owner_hash

MARKER_DIRECTORY = Path("/run/podium")
"""The directory of the marker files. A reboot empties it, just as it resets the kernel's network configuration."""

log = Log(name="orchestrator.network")


class DaemonMarker:
    """The locked marker file that records the data directory of a running daemon."""

    def __init__(self, data_dir: Path, folder: Path = MARKER_DIRECTORY) -> None:
        self._path = folder / compute_owner_hash(data_dir)
        self._data_dir = data_dir
        self._file: IO[str] | None = None

    def acquire(self) -> None:
        """Write the marker file and lock it if possible. Raises ``OSError`` if the file cannot be written."""
        import fcntl

        self._path.parent.mkdir(exist_ok=True)
        self._file = self._path.open("a+")
        with suppress(BlockingIOError):  # a worker process, or an earlier daemon that is about to exit, holds the lock
            fcntl.flock(self._file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        self._file.truncate(0)
        self._file.write(str(self._data_dir))
        self._file.flush()

    def remove(self) -> None:
        if self._file is not None:
            self._path.unlink(missing_ok=True)
            self._file.close()
            self._file = None


def find_abandoned_markers(folder: Path = MARKER_DIRECTORY) -> dict[Path, Path]:
    """Maps the marker file of each killed daemon whose data directory is gone to the path of that directory."""
    import fcntl

    data_dirs = {}
    for path in sorted(folder.glob("*")):
        with suppress(OSError), path.open() as file:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            data_dir = Path(file.read())
            if data_dir.is_absolute() and not data_dir.exists():
                data_dirs[path] = data_dir
    return data_dirs


async def remove_orphaned_networks(folder: Path = MARKER_DIRECTORY) -> None:
    if not os.path.isdir(folder):  # noqa: ASYNC240
        return
    for path, data_dir in find_abandoned_markers(folder).items():
        try:
            await _release_cluster_network(data_dir)
        except OSError as error:
            log.warning("a deleted cluster has left routes", data_dir=str(data_dir), reason=str(error))
        else:
            path.unlink(missing_ok=True)
            log.info("removed the network of a deleted cluster", data_dir=str(data_dir))


async def _release_cluster_network(data_dir: Path) -> None:
    """Remove the routes, bridges and rules of the cluster in ``data_dir``. Raises ``OSError``."""
    from orchestrator.cluster.cleanup import release_network
    from orchestrator.network.proxy.errors import RulesError
    from orchestrator.network.proxy.nftables.kernel import load_commands
    from orchestrator.network.proxy.nftables.ruleset import Ruleset, build_replace_commands

    await release_network(data_dir)
    tables = (
        f"inet {prefix}{compute_owner_hash(data_dir)}" for prefix in (POLICY_RULES, SERVICE_RULES, UNASSIGNED_RULES)
    )
    try:
        await load_commands("".join(build_replace_commands(table, Ruleset()) for table in tables))
    except RulesError as error:
        log.warning("rules remain in the kernel", reason=str(error))

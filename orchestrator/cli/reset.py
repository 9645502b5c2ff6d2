"""``podium reset``: delete a cluster's data. Refuses while the daemon runs, and deletes only Podium's own files."""

from __future__ import annotations

import argparse
import asyncio
from pathlib import Path

from orchestrator.cli import last_start, members
from orchestrator.cli.hints import podium
from orchestrator.cli.terminal import CommandError
from orchestrator.daemon import datadir

MADE = (
    *("nftables", "joined"),
    *("store", "pki", "pods", "volumes", "claims", "nodes", "kubeconfig", "daemon.json", "daemon.log", "identity"),
    *("service-range", "history", members.FOUNDERS, members.JOIN, last_start.FILE),
    "network",  # Deleted last: after a failed reset, this entry tells the next one that Docker can delete the rest.
)
"""The files and folders that a cluster creates in its data directory."""


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--data-dir", type=Path, default=datadir.default(), help="data directory of the cluster (default ~/.podium)"
    )
    parser.add_argument("--yes", "-y", action="store_true", help="do not ask for confirmation")


def run(options: argparse.Namespace) -> int:
    directory: Path = options.data_dir.expanduser().absolute()
    every = [*members.directories(directory), directory]
    for one in every:
        if datadir.read_record(one) is not None:
            raise CommandError(f"podium reset: Podium runs in {one}; `{podium('down', directory)}` first")
    found = [one / name for one in every for name in MADE if (one / name).exists()]
    if not found:
        print(f"there is no cluster in {directory}")
        return 0
    if not options.yes and not _confirmed(directory):
        return 1
    containers = asyncio.run(_delete(every, found))
    for member in every[:-1]:
        if not any(member.iterdir()):
            member.rmdir()
    ended = f" and {containers} containers that still existed" if containers else ""
    print(f"deleted the cluster in {directory}{ended}")
    return 0


def _confirmed(directory: Path) -> bool:
    try:
        answer = input(f"delete all objects and volumes in {directory}? [y/N] ")
    except EOFError:
        print()
        raise CommandError("podium reset: found no answer in the input; --yes deletes without asking") from None
    return answer.strip().lower() in ("y", "yes")


async def _delete(directories: list[Path], found: list[Path]) -> int:
    """End the pods of killed daemons, then delete the files. Returns the number of removed containers."""
    from orchestrator.composition.remains import delete_trees, end_pods, engine_of
    from orchestrator.kubelet.runtime.errors import RuntimeFailure

    try:
        removed = sum([await end_pods(directory) for directory in directories])
        engines = [engine_of(directory) for directory in directories]
        await delete_trees(
            [path for path in found if path.is_dir()], next((one for one in engines if one is not None), None)
        )
    except RuntimeFailure as failure:
        raise CommandError(
            f"podium reset: {failure.message}; repeat it when Docker answers, or as the user who owns the files"
        ) from failure
    for path in found:
        path.unlink(missing_ok=True)
    return removed

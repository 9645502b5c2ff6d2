"""``podium store defrag``: shrink the log's file by its free pages. The store must be stopped."""

import argparse

from orchestrator.cli.errors import CommandError
from orchestrator.cli.store import find_log_path
from orchestrator.store.errors import LogError


def arguments(parser: argparse.ArgumentParser) -> None:
    """No options except ``--data-dir``."""


def run(options: argparse.Namespace) -> int:
    from orchestrator.store.log.repair import defragment

    try:
        before, after = defragment(str(find_log_path(options)))
    except LogError as error:
        raise CommandError(f"podium store defrag: {error}") from error
    print(f"{before:,} bytes before, {after:,} after")
    return 0

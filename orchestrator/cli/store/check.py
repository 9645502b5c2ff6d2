"""``podium store check``: verify the whole log of a stopped store."""

import argparse
import asyncio
from pathlib import Path

from orchestrator.cli.errors import CommandError
from orchestrator.cli.store import add_keys_argument, list_log_paths, load_keyring
from orchestrator.store.errors import LogError


def arguments(parser: argparse.ArgumentParser) -> None:
    add_keys_argument(parser)


def run(options: argparse.Namespace) -> int:
    return max(print_log_report(path, options) for path in list_log_paths(options))


def print_log_report(path: Path, options: argparse.Namespace) -> int:
    """Check one log and print the result. Returns 1 if the log is damaged, else 0."""
    from orchestrator.store.log.repair import check_log
    from orchestrator.store.log.schema import FORMAT

    try:
        report = asyncio.run(check_log(str(path), load_keyring(options)))
    except LogError as error:
        raise CommandError(f"podium store check: {error}") from error
    if report.torn_tail:
        print(f"ignored an unfinished append at the end: {report.torn_tail}")
    if report.damage:
        for line in report.damage:
            print(line)
        print(f"{path} is damaged. podium store repair keeps the intact part")
        return 1
    upgrade = "" if report.format == FORMAT else f"; the next start of the store upgrades it to {FORMAT}"
    print(f"format {report.format}{upgrade}")
    snapshot = f"snapshot at entry {report.snapshot.index}" if report.snapshot.index else "no snapshot"
    print(f"{path} is sound: {snapshot}, {report.entries} entries up to {report.last_index}", end="")
    print(f", revision {report.revision}, {report.keys} keys")
    return 0

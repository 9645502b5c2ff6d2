"""``podium store repair``: keep the intact part of a damaged log."""

import argparse
import asyncio
import time

from orchestrator.cli.errors import CommandError
from orchestrator.cli.store import add_keys_argument, find_log_path, load_keyring
from orchestrator.client.nodes.incarnation import REPAIR
from orchestrator.cluster.incarnation.record import schedule_incarnation
from orchestrator.daemon import datadir
from orchestrator.store.errors import LogError


def arguments(parser: argparse.ArgumentParser) -> None:
    add_keys_argument(parser)
    parser.add_argument(
        "--yes", action="store_true", help="repair, although writes acknowledged after the damage are lost"
    )


def run(options: argparse.Namespace) -> int:
    from orchestrator.store.log.repair import check_log, repair_log

    path = str(find_log_path(options))
    try:
        if not asyncio.run(check_log(path, load_keyring(options))).damage:
            print(f"{path} is sound: nothing was done")
            return 0
        if not options.yes:
            raise CommandError(
                "podium store repair: this drops all writes acknowledged after the damage; --yes does it. "
                "If other members of the group are intact, replace this member instead"
            )
        report = asyncio.run(repair_log(path))
    except LogError as error:
        raise CommandError(f"podium store repair: {error}") from error
    if datadir.inspect_data_dir(options.data_dir).kind is datadir.DataDirKind.SINGLE:
        schedule_incarnation(options.data_dir, REPAIR, time.time())
    print(
        f"kept {report.kept_entries} entries up to {report.last_index}, "
        f"dropped {report.dropped_rows} batches after them"
    )
    if report.reason:
        print(f"the first damage: {report.reason}")
    print(f"the damaged files are kept as {report.backup_path}*")
    return 0

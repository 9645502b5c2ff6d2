"""``podium store move``: move a stopped cluster from the built-in store to an empty etcd, or undo that.

The logs are set aside before etcd gets a key, and etcd's copy is disabled before they come back. So the two copies
never run together, wherever the command is interrupted. An undo first checks that the logs still open.

- ``to_etcd``, ``undo``: the two directions
- ``files``: the changes in the data directory

Next: ``store.etcd_backend.moving``.
"""

import argparse
import asyncio

from orchestrator.cli.hints import format_podium_command
from orchestrator.cli.last_start import parse_path_argument
from orchestrator.cli.store.gateway import is_store_running
from orchestrator.cli.store.move.errors import MoveError
from orchestrator.cluster.errors import ConfigError, StartError
from orchestrator.daemon import datadir
from orchestrator.store.errors import LogError


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--store", metavar="URL", help="etcd://HOST:PORT[,...], unless the configuration file names it")
    parser.add_argument(
        "--config",
        type=parse_path_argument,
        metavar="FILE",
        help="the configuration file from now on, with the settings store and etcd (default: that of the last start)",
    )
    parser.add_argument(
        "--allow-unencrypted", action="store_true", help="copy Secrets in plaintext despite encryptionKeys"
    )
    parser.add_argument(
        "--undo", action="store_true", help="go back to the built-in store, and lose all writes since the move"
    )
    parser.add_argument("--force", action="store_true", help="with --undo: go back even if etcd does not answer")


def run(options: argparse.Namespace) -> int:
    from orchestrator.cli.backup.errors import BackupError
    from orchestrator.cli.backup.locking import lock_data_dir
    from orchestrator.cli.clusters.files import check_not_partly_deleted
    from orchestrator.cli.store.move.to_etcd import move_to_etcd
    from orchestrator.cli.store.move.undo import undo_move
    from orchestrator.store.log.encryption import KeysUnusable

    if options.force and not options.undo:
        raise MoveError("--force applies only to --undo", code=2)
    check_not_partly_deleted("podium store move", options.data_dir)
    try:
        with lock_data_dir(options.data_dir):
            contents = datadir.inspect_data_dir(options.data_dir)
            if any(datadir.read_process_id(folder) or is_store_running(folder) for folder in contents.daemon_dirs):
                stop = format_podium_command("down --keep-containers", contents.path)
                raise MoveError(f"Podium runs in {contents.path}; `{stop}` stops it and leaves its pods running")
            lines = asyncio.run(undo_move(contents, options) if options.undo else move_to_etcd(contents, options))
    except (BackupError, ConfigError, KeysUnusable, LogError, OSError, StartError) as error:
        raise MoveError(error) from error
    print(*lines, sep="\n")
    return 0

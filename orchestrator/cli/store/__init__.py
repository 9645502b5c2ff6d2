"""``podium store``: run a store without a cluster; check, repair, back up or resize a store.

One module per subcommand: ``serve``, ``status``, ``member``, ``quota``, ``snapshot``, ``check``, ``repair``,
``defrag``, ``rotate``, ``encrypt``, ``move``. ``gateway`` sends their requests to a running store.
"""

import argparse
import importlib
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.cli.clusters.arguments import add_data_dir_arguments
from orchestrator.cli.container.detection import require_local_files
from orchestrator.cli.errors import CommandError
from orchestrator.daemon import datadir

if TYPE_CHECKING:
    from orchestrator.store.log.encryption import Keyring

SUBCOMMANDS = {
    "serve": "run only the store, behind etcd's v3 JSON gateway",
    "status": "print revision, number of keys, size and alarm",
    "check": "verify the log on disk and list any damage",
    "repair": "keep the intact part of a damaged log and drop the rest",
    "defrag": "rewrite the log's file at its minimum size",
    "quota": "limit the bytes of keys and history",
    "snapshot": "save, restore or inspect a snapshot",
    "rotate": "add a new encryption key for Secrets",
    "encrypt": "encrypt the Secrets in etcd with the newest key",
    "move": "move a stopped cluster from the built-in store to an empty etcd",
    "member": "list, add, promote or remove members of the store",
}
"""Each subcommand is ``orchestrator.cli.store.<name>`` with ``arguments(parser)`` and ``run(options) -> exit code``."""


def arguments(parser: argparse.ArgumentParser) -> None:
    subparsers = parser.add_subparsers(dest="word", required=True, metavar="WORD")
    for name, help_text in SUBCOMMANDS.items():
        subparser = subparsers.add_parser(name, help=help_text, description=help_text, allow_abbrev=False)
        add_data_dir_argument(subparser, None)
        module(name).arguments(subparser)


def add_data_dir_argument(parser: argparse.ArgumentParser, default: object = argparse.SUPPRESS) -> None:
    """Declare ``--data-dir``. Nested actions (``store member list``) accept it too, after the action's name."""
    add_data_dir_arguments(parser, default=default)


def add_keys_argument(parser: argparse.ArgumentParser) -> None:
    """Declare ``--encryption-keys``, for subcommands that read a log that may be encrypted."""
    parser.add_argument("--encryption-keys", type=Path, metavar="FILE", help="key file of an encrypted log")


def load_keyring(options: argparse.Namespace) -> Keyring | None:
    """The keys of ``--encryption-keys``, or None. Raises ``CommandError`` if the file is missing or unusable."""
    from orchestrator.store.log.encryption import KeysUnusable, load_keys

    path: Path | None = options.encryption_keys
    if path is None:
        return None
    if not path.exists():
        raise CommandError(f"podium store: there is no key file {path}")
    try:
        return load_keys(path)
    except (KeysUnusable, OSError) as error:
        raise CommandError(f"podium store: {error}") from error


def module(name: str):  # type: ignore[no-untyped-def]
    return importlib.import_module(f"orchestrator.cli.store.{name}")


def run(options: argparse.Namespace) -> int:
    require_local_files("store", options.data_dir)
    options.data_dir = (options.data_dir or datadir.default_data_dir()).expanduser().absolute()
    code: int = module(options.word).run(options)
    return code


def find_log_path(options: argparse.Namespace) -> Path:
    """The path of the log. Raises ``CommandError`` unless the data directory has exactly one store."""
    contents = datadir.inspect_data_dir(options.data_dir)
    if contents.kind is datadir.DataDirKind.GROUP and contents.daemon_dirs:
        raise CommandError(
            f"podium store: {contents.path} holds {contents.kind.value}, each with its own log; "
            f"select a member, as in --data-dir {contents.daemon_dirs[0]}"
        )
    return list_log_paths(options)[0]


def list_log_paths(options: argparse.Namespace) -> list[Path]:
    """The log of each member in the data directory. Raises ``CommandError`` if there is none."""
    contents = datadir.inspect_data_dir(options.data_dir)
    if logs := contents.list_logs():
        return logs
    raise CommandError(
        f"podium store: there is no log at {contents.path / datadir.LOG_FILE}, because the directory holds "
        f"{contents.kind.value}; --data-dir selects another directory"
    )

"""``podium store snapshot``: save the whole state to a file, create a store from such a file, or inspect one."""

import argparse
import asyncio
import sys
import time
from base64 import b64decode
from collections.abc import Iterator
from pathlib import Path

from orchestrator.cli.errors import CommandError
from orchestrator.cli.store import add_data_dir_argument, add_keys_argument, gateway, load_keyring
from orchestrator.client.nodes.incarnation import RESTORE
from orchestrator.cluster.incarnation.record import schedule_incarnation
from orchestrator.daemon import datadir
from orchestrator.daemon.encryption_key import read_key_record
from orchestrator.store.errors import LogError
from orchestrator.store.mvcc.snapshot import UnreadableSnapshot
from orchestrator.store.snapshot_file import SnapshotDamaged

SCOPE_NOTE = (
    "A snapshot has only the store. It lacks the certificate authority and the other keys in pki/, which kubeconfigs, "
    "tokens and joined nodes depend on, and the settings and volumes; `podium backup create` includes them."
)


def arguments(parser: argparse.ArgumentParser) -> None:
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    save = actions.add_parser("save", help="save the state of a running or stopped store")
    save.add_argument("file", type=Path, help="the snapshot file")
    save.add_argument("--unencrypted", action="store_true", help="allow a snapshot of a cluster with encryptionKeys")
    add_keys_argument(save)
    gateway.add_endpoint_argument(save)
    restore = actions.add_parser("restore", help="create a store from a snapshot, in a directory without one")
    restore.add_argument("file", type=Path, help="the snapshot file")
    restore.add_argument(
        "--bump-revision",
        type=int,
        default=0,
        help="start this far above the snapshot's revision. Use more than the number of writes since the snapshot, so "
        "that clients never see a revision twice",
    )
    status = actions.add_parser("status", help="verify a snapshot and print its revision, keys and size")
    status.add_argument("file", type=Path, help="the snapshot file")
    for action in (save, restore, status):
        add_data_dir_argument(action)


def run(options: argparse.Namespace) -> int:
    try:
        return {"save": save_snapshot, "restore": restore_snapshot, "status": print_snapshot_status}[options.action](
            options
        )
    except (LogError, SnapshotDamaged, UnreadableSnapshot) as error:
        raise CommandError(f"podium store snapshot {options.action}: {error}") from error
    except OSError as error:
        raise CommandError(f"podium store snapshot {options.action}: {error.filename}: {error.strerror}") from error


def save_snapshot(options: argparse.Namespace) -> int:
    from orchestrator.store.backup import save_offline
    from orchestrator.store.snapshot_file import verify_snapshot_file, write_snapshot_file

    folders = () if options.endpoint else datadir.inspect_data_dir(options.data_dir).daemon_dirs
    if (options.encryption_keys or any(map(read_key_record, folders))) and not options.unencrypted:
        raise CommandError(
            "podium store snapshot save: the snapshot would have the Secrets in plain text, although the store "
            "encrypts them; use `podium backup create --encryption-key FILE`, or allow that with --unencrypted"
        )
    offline = not options.endpoint and not gateway.is_store_running(options.data_dir)
    if offline:
        from orchestrator.cli.store import find_log_path

        size = asyncio.run(save_offline(str(find_log_path(options)), options.file, load_keyring(options)))
    else:
        size = write_snapshot_file(options.file, stream_snapshot_chunks(options))
    print(f"{options.file}: {size:,} bytes, {verify_snapshot_file(options.file)} chunks, whole")
    print(SCOPE_NOTE, file=sys.stderr)
    return 0


def stream_snapshot_chunks(options: argparse.Namespace) -> Iterator[bytes]:
    for line in gateway.stream_response(options, "maintenance/snapshot"):
        yield b64decode(line["result"].get("blob", ""))


def restore_snapshot(options: argparse.Namespace) -> int:
    from orchestrator.store.backup import restore_snapshot as make

    path = options.data_dir / "store" / "log.sqlite"
    if path.exists():
        raise CommandError(f"podium store snapshot restore: {path} is there already; move it away first")
    kind = datadir.inspect_data_dir(options.data_dir).kind
    if kind not in (datadir.DataDirKind.EMPTY, datadir.DataDirKind.EXTERNAL):
        raise CommandError(
            f"podium store snapshot restore: {options.data_dir} holds {kind.value}; choose another with --data-dir"
        )
    state = asyncio.run(make(str(path), options.file, options.bump_revision))
    schedule_incarnation(options.data_dir, RESTORE, time.time())
    print(f"{path}: revision {state.revision}, {state.keys:,} keys")
    print(SCOPE_NOTE, file=sys.stderr)
    return 0


def print_snapshot_status(options: argparse.Namespace) -> int:
    from orchestrator.store.backup import describe_snapshot

    state = describe_snapshot(options.file)
    print(f"{options.file}: revision {state.revision}, {state.keys:,} keys, {state.bytes:,} bytes, whole")
    return 0

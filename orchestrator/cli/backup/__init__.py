"""``podium backup``: save everything that a cluster needs to come back in one archive, and restore it.

In reading order:

- ``create`` and ``restore`` (the two procedures), ``manifest`` (what an archive contains), ``errors``
- ``state`` (a snapshot of the store, whether the cluster runs or not), ``settings`` (the options and their files),
  ``volumes`` (the local volumes of a machine), ``writers`` (pauses their pods), ``original`` (the members that still
  run after a restore)
- ``volume_plan`` and ``claims`` (which claim gets which volume), ``claim_pods`` (stops their pods), ``replacement``
- ``owners`` (who owns restored files), ``attributes``, ``engine`` and ``engine_program`` (the files of other users)
- ``packing`` and ``unpacking`` (the tar format), ``encryption`` (the age format)
- ``folder`` (the interface of a destination), ``locations`` (directories, names and retention), ``s3``, ``locking``

``orchestrator.daemon.backup_scheduler`` runs ``podium backup create`` on a schedule.
"""

import argparse
from datetime import UTC, datetime
from pathlib import Path

from orchestrator.cli.backup.errors import BackupError
from orchestrator.cli.clusters.arguments import add_data_dir_arguments
from orchestrator.cli.container.detection import require_local_files
from orchestrator.cli.errors import CommandError
from orchestrator.cli.hints import format_podium_command
from orchestrator.cluster.backup_policy import BackupPolicy
from orchestrator.daemon import datadir

DEFAULT_DIRECTORY = "backups"
"""The directory in the data directory that receives backups if no destination is configured."""


def arguments(parser: argparse.ArgumentParser) -> None:
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")
    default_help = "(default: the setting backup.destination, or backups/ in the data directory)"
    create = actions.add_parser("create", help="back up a running or stopped cluster", allow_abbrev=False)
    create.add_argument("location", nargs="?", help=f"a file, a directory or s3://BUCKET/PREFIX {default_help}")
    create.add_argument("--volumes", action="store_true", help="include this machine's volumes, pausing their pods")
    create.add_argument("--keep", type=int, metavar="N", help="keep only the newest N backups made with this option")
    key_help = "encrypt for the age keys in FILE, which is created if it is missing"
    create.add_argument("--encryption-key", type=Path, metavar="FILE", help=key_help)
    unencrypted_help = "allow a backup without a key to S3, or of a cluster with encryptionKeys"
    create.add_argument("--unencrypted", action="store_true", help=unencrypted_help)
    listing = actions.add_parser("list", help="list backups, oldest first", allow_abbrev=False)
    listing.add_argument("location", nargs="?", help=f"a directory or s3://BUCKET/PREFIX {default_help}")
    restore = actions.add_parser("restore", help="restore a cluster, or the files of claims", allow_abbrev=False)
    restore.add_argument("location", help="a file or s3://BUCKET/KEY")
    restore.add_argument("--encryption-key", type=Path, metavar="FILE", help="the age key of an encrypted backup")
    restore.add_argument("--force", action="store_true", help="move the cluster in the data directory aside")
    volumes_help = "restore only the files of all claims on this machine; the cluster may run"
    restore.add_argument("--volumes-only", action="store_true", help=volumes_help)
    claim_help = "restore only the files of this claim, and stop only its pods; can be repeated"
    restore.add_argument("--claim", action="append", default=[], metavar="[NAMESPACE/]NAME", help=claim_help)
    stop_help = "stop the members of the original control plane for good, if they still run"
    restore.add_argument("--stop-members", action="store_true", help=stop_help)
    for action in (create, listing, restore):
        action.add_argument("--s3-endpoint", metavar="URL", help="the S3 server (default: $AWS_ENDPOINT_URL, or AWS)")
        add_data_dir_arguments(action, creates=action is restore)


def run(options: argparse.Namespace) -> int:
    require_local_files("backup", options.data_dir)
    options.data_dir = (options.data_dir or datadir.default_data_dir()).expanduser().absolute()
    try:
        {"create": run_create, "list": run_list, "restore": run_restore}[options.action](options)
    except BackupError as error:
        raise CommandError(f"podium backup {options.action}: {error}") from error
    return 0


def run_create(options: argparse.Namespace) -> None:
    from orchestrator.cli.backup.create import create_backup
    from orchestrator.cli.backup.settings import load_settings
    from orchestrator.daemon.datadir import inspect_data_dir
    from orchestrator.daemon.log.setup import append_log_line
    from orchestrator.daemon.log_file import LOG_FILES

    if options.keep is not None and options.keep < 1:
        raise CommandError(f"podium backup create: expected --keep to be at least 1, found {options.keep}", code=2)
    if options.keep is not None and options.location == "":  # --keep would delete backups in the default location.
        raise CommandError("podium backup create: expected a location, found an empty argument", code=2)
    settings = load_settings(inspect_data_dir(options.data_dir))
    policy = settings.read_backup_policy()
    destination = options.location or _get_destination(policy, options.data_dir)
    has_keys = settings.contents.kind is not datadir.DataDirKind.NODE
    refusal = policy.explain_exposure(destination, encrypts_secrets=bool(settings.document.get("encryptionKeys")))
    if has_keys and refusal and not (options.encryption_key or options.unencrypted):
        raise BackupError(refusal)
    location, size, node = create_backup(
        options.data_dir,
        destination,
        volumes=options.volumes,
        keep=options.keep,
        key_file=options.encryption_key or policy.encryption_key,
        s3_endpoint=options.s3_endpoint or policy.s3_endpoint,
    )
    for folder in inspect_data_dir(options.data_dir).daemon_dirs:
        if (folder / LOG_FILES[0]).exists():  # A new file could belong to another user than the daemon's.
            append_log_line(folder, "backup was created", location=location, bytes=size, volumes=options.volumes)
    contents = "state, keys, settings and local volumes" if options.volumes else "state, keys and settings"
    contents = f"the local volumes of the node {node}" if node else contents
    print(f"{location}: {size:,} bytes with {contents}{'' if options.volumes else '; --volumes adds local volumes'}")


def run_list(options: argparse.Namespace) -> None:
    from orchestrator.cli.backup.locations import list_archives, open_folder

    policy = _load_policy(options.data_dir)
    location = options.location or _get_destination(policy, options.data_dir)
    folder = open_folder(location, options.s3_endpoint or policy.s3_endpoint)
    archives = list_archives(folder)
    if not archives:
        print(f"there are no backups in {location}")
        return
    print(f"{'CREATED':<20}  {'BYTES':>15}  LOCATION")
    for archive in archives:
        timestamp = datetime.fromtimestamp(archive.modified, UTC)
        print(f"{timestamp:%Y-%m-%dT%H:%M:%SZ}  {archive.size:>15,}  {folder.format_location(archive.name)}")


def run_restore(options: argparse.Namespace) -> None:
    from orchestrator.cli.backup.restore import restore_backup

    policy = _load_policy(options.data_dir)
    notes = restore_backup(
        options.data_dir,
        options.location,
        force=options.force,
        volumes_only=options.volumes_only or bool(options.claim),
        claims=options.claim,
        stop_members=options.stop_members,
        key_file=options.encryption_key or policy.encryption_key,
        s3_endpoint=options.s3_endpoint or policy.s3_endpoint,
    )
    if datadir.read_process_id(options.data_dir):
        print(*notes, sep="\n")
        return
    kind = datadir.inspect_data_dir(options.data_dir).kind
    start = format_podium_command(f"{'join' if kind is datadir.DataDirKind.NODE else 'up'} --detach", options.data_dir)
    join = "join the cluster with this data directory, under the node name that the machine had before"
    print(*notes, f"next: {join if kind is datadir.DataDirKind.EMPTY else start}", sep="\n")


def _load_policy(data_dir: Path) -> BackupPolicy:
    """The cluster's setting ``backup``, which supplies the defaults of the options."""
    from orchestrator.cli.backup.settings import load_settings

    return load_settings(datadir.inspect_data_dir(data_dir)).read_backup_policy()


def _get_destination(policy: BackupPolicy, data_dir: Path) -> str:
    return f"{(policy.destination or str(data_dir / DEFAULT_DIRECTORY)).rstrip('/')}/"

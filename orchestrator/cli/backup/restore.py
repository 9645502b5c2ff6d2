"""Restores a backup into a data directory.

The archive is first extracted and verified in a staging directory, which changes nothing else. Its entries are then
renamed into place while a marker file keeps ``podium up`` from starting, so a crash never leaves half a cluster that
looks whole. Nothing is deleted: the entries that are in the way are moved aside.
"""

import asyncio
import os
import shutil
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import IO

from msgspec.structs import replace

from orchestrator.cli.backup.claim_pods import stop_claim_pods
from orchestrator.cli.backup.claims import ClaimSelection
from orchestrator.cli.backup.encryption import decrypt_file, is_encrypted
from orchestrator.cli.backup.engine import VolumeEngine
from orchestrator.cli.backup.errors import BackupError
from orchestrator.cli.backup.locations import open_folder, split_location, sync_directory
from orchestrator.cli.backup.locking import lock_data_dir
from orchestrator.cli.backup.manifest import SNAPSHOT_FILE, Manifest
from orchestrator.cli.backup.original import OriginalCluster, check_original_members, read_original_cluster
from orchestrator.cli.backup.owners import (
    Owner,
    choose_podman,
    find_other_owner,
    give_to_owner,
    list_own_files,
    restore_attributes,
)
from orchestrator.cli.backup.replacement import VolumeReplacement
from orchestrator.cli.backup.settings import load_settings
from orchestrator.cli.backup.unpacking import ExtractedVolumes, unpack_archive
from orchestrator.cli.backup.volume_plan import describe_result, has_state, plan_volumes
from orchestrator.cli.backup.volumes import (
    move_directories,
    remove_extracted_files,
)
from orchestrator.cli.clusters.files import CLUSTER_FILES, KIND_SETTINGS_FILE, check_not_partly_deleted, check_readable
from orchestrator.cli.hints import format_podium_command
from orchestrator.cli.store.gateway import is_store_running
from orchestrator.client.nodes.incarnation import RESTORE
from orchestrator.cluster.cleanup import remove_orphaned_pods
from orchestrator.cluster.incarnation.record import (
    MAX_WRITES_PER_SECOND,
    MIN_REVISION_BUMP,
    plan_incarnation,
    read_incarnation_record,
    write_incarnation_record,
)
from orchestrator.cluster.network.service_range import DEFAULT_RANGE, RANGE_FILE
from orchestrator.cluster.owner_labels import CLUSTERS_DIRECTORY, KIND_NAME_FILE, PODMAN_MARKER
from orchestrator.daemon.api_port import PORT_FILE
from orchestrator.daemon.datadir import (
    ADMIN_KUBECONFIG,
    LAST_RUN_FILE,
    LOG_FILE,
    RESTORE_MARKER,
    RESTORE_STAGING,
    RESTORED_SETTINGS,
    DataDirContents,
    DataDirKind,
    has_kept_pods,
    inspect_data_dir,
    read_process_id,
    read_record,
)
from orchestrator.daemon.log_file import LOG_FILES
from orchestrator.daemon.runtime_choice import read_last_runtime
from orchestrator.daemon.setting_changes import CLUSTER_RANGE_FILE
from orchestrator.kubelet.pods.archive import ARCHIVE_DIRECTORY
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.holds import hold_volume
from orchestrator.kubelet.volumes.local import CLAIMS_DIRECTORY
from orchestrator.private_files import create_private_directory, write_private_file
from orchestrator.store.backup import restore_snapshot
from orchestrator.store.errors import LogError
from orchestrator.store.log.encryption import load_keys
from orchestrator.store.mvcc.snapshot import UnreadableSnapshot
from orchestrator.store.snapshot_file import SnapshotDamaged

REJOIN_NOTE = (
    "other members, and nodes that the backup lacks or whose keys were rotated since, must join again; "
    "`podium status` on each machine says so. Do that before pods use claims whose files may be on such a node"
)
KEPT_ENTRIES = (
    RESTORE_MARKER,
    RESTORE_STAGING,
    CLAIMS_DIRECTORY,
    LAST_RUN_FILE,
    *(KIND_NAME_FILE, KIND_SETTINGS_FILE),
    *("kubeconfig", ADMIN_KUBECONFIG, "kubeconfig-copies", PORT_FILE, CLUSTERS_DIRECTORY, *LOG_FILES),
)
"""The entries of a data directory that stay in place, unless the archive has an entry of the same name.

The next start needs the old kubeconfig to recognize the merged copies, into which it writes the restored credentials.
"""


def restore_backup(
    data_dir: Path,
    location: str,
    *,
    force: bool,
    key_file: Path | None,
    s3_endpoint: str,
    volumes_only: bool = False,
    claims: Sequence[str] = (),
    stop_members: bool = False,
) -> list[str]:
    """Returns the lines that tell the user about the result. Raises ``BackupError`` and ``OSError``."""
    staging, is_new = data_dir / RESTORE_STAGING, not data_dir.exists()
    owner, new_folders = (
        find_other_owner(data_dir),
        [path for path in (data_dir, *data_dir.parents) if not path.exists()],
    )
    check_readable("podium backup restore", data_dir)
    create_private_directory(data_dir)
    give_to_owner(new_folders, owner)
    with lock_data_dir(data_dir):
        force = force or inspect_data_dir(data_dir).kind is DataDirKind.RESTORING
        may_stay = volumes_only or inspect_data_dir(data_dir).kind is DataDirKind.NODE
        _check_target(
            data_dir, _list_obstacles(data_dir, []) if not may_stay else [], force=force, may_run=volumes_only
        )
        remove_extracted_files(staging, _find_engine(staging))
        staging.mkdir(0o700)
        give_to_owner([staging], owner)
        try:
            finish_volumes = partial(_finish_volumes, data_dir, owner, volumes_only=volumes_only)
            selection = ClaimSelection(claims, staging / SNAPSHOT_FILE)
            with _open_backup(location, staging, key_file, s3_endpoint) as file:
                manifest = unpack_archive(file, staging, finish_volumes, selection.includes)
            if volumes_only or manifest.node:
                if stop_members:
                    raise BackupError("--stop-members does not apply to a restore of volumes")
                return _restore_volumes(data_dir, manifest, selection, owner, force=force)
            summary, original = _create_store(staging, manifest)
            _plan_restored_incarnation(data_dir, staging, original)
            obstacles = _list_obstacles(data_dir, os.listdir(staging))
            _check_target(data_dir, obstacles, force=force)
            notes = _install_entries(staging, data_dir, obstacles, owner)
        finally:
            remove_extracted_files(staging, _find_engine(staging))
            if is_new and not any(data_dir.iterdir()):
                data_dir.rmdir()
    store_keys = load_settings(inspect_data_dir(data_dir)).store_key_file
    if store_keys and store_keys.is_relative_to(data_dir):
        notes.append(f"the key of the Secrets is now in {store_keys}; move it elsewhere, and update encryptionKeys")
    if owner is not None:
        notes.append(f"the cluster belongs to the user {owner[0]}, like its directory; start it as that user")
    if not manifest.volumes:
        notes.append(f"the backup has no volumes; a pod starts only if its volume is in {data_dir / CLAIMS_DIRECTORY}")
    timestamp = datetime.fromtimestamp(manifest.created, UTC)
    return [
        f"restored the backup of {timestamp:%Y-%m-%dT%H:%M:%SZ} into {data_dir}: {summary}",
        *manifest.notes,
        *notes,
        *check_original_members(data_dir, original, stop=stop_members),
        REJOIN_NOTE,
    ]


def _finish_volumes(data_dir: Path, owner: Owner | None, volumes: ExtractedVolumes, *, volumes_only: bool) -> None:
    """Record in the staging directory which engine the cluster will use, and set the owners of its volumes."""
    staging = volumes.root
    runtime = read_last_runtime(staging)
    if volumes_only or volumes.manifest.node:
        runtime = read_last_runtime(data_dir) or runtime or "docker"  # A replacement machine has no runtime yet.
    if choose_podman(staging, data_dir) or (volumes_only and (data_dir / PODMAN_MARKER).exists()):
        (staging / PODMAN_MARKER).touch()
    else:
        (staging / PODMAN_MARKER).unlink(missing_ok=True)
    restore_attributes(volumes, _find_engine(staging), has_containers=runtime == "docker", owner=owner)


def _find_engine(staging: Path) -> VolumeEngine:
    return VolumeEngine(is_podman=(staging / PODMAN_MARKER).exists())


def _restore_volumes(
    data_dir: Path, manifest: Manifest, selection: ClaimSelection, owner: Owner | None, *, force: bool
) -> list[str]:
    """Install only the volumes of the extracted archive. Returns the lines that tell the user about the result."""
    staging, contents = data_dir / RESTORE_STAGING, inspect_data_dir(data_dir)
    if not manifest.volumes:
        raise BackupError("the backup has no volumes, because it was created without --volumes")
    if contents.kind is DataDirKind.GROUP:
        raise BackupError(f"{data_dir} holds {contents.kind.value}; select one directory member-N with --data-dir")
    matches, skipped = plan_volumes(contents, selection)
    targets = [data_dir / CLAIMS_DIRECTORY / match.target for match in matches]
    replaced = [path for path in targets if os.path.lexists(path)]
    if replaced and not (force or selection.names):
        raise BackupError(f"the volume {replaced[0]} exists; --force moves the volumes that the backup replaces aside")
    _check_target(data_dir, replaced, force=True, may_run=True)
    replacement, stopped = VolumeReplacement(data_dir, _find_engine(staging), owner), []
    sources = {match.target: staging / CLAIMS_DIRECTORY / match.source for match in matches}
    with replacement.prepare(sources), ExitStack() as holds:
        for target in targets:
            holds.enter_context(hold_volume(target))
        if has_state(contents) and _is_running(contents):
            stopped = stop_claim_pods(data_dir, [match.claim for match in matches])
        elif replaced:
            _remove_pods((data_dir,), owner)
        replacement.exchange()
    return [*describe_result(contents, manifest, matches, stopped), *skipped, *replacement.notes]


def compute_revision_bump(created: float, now: float) -> int:
    """How far the restored store skips ahead, so that no client sees a revision again or sees revisions go back."""
    return MIN_REVISION_BUMP + int(max(0.0, now - created) * MAX_WRITES_PER_SECOND)


def _list_obstacles(data_dir: Path, restored_names: list[str]) -> list[Path]:
    """The entries that belong to the cluster that is there now, or that a restored entry would replace."""
    names = {*CLUSTER_FILES, *(folder.name for folder in inspect_data_dir(data_dir).daemon_dirs if folder != data_dir)}
    paths = (data_dir / name for name in sorted(names.difference(KEPT_ENTRIES).union(restored_names)))
    return [path for path in paths if os.path.lexists(path)]


def _is_running(contents: DataDirContents) -> bool:
    return any(
        read_record(folder) or read_process_id(folder) or is_store_running(folder) for folder in contents.daemon_dirs
    )


def _check_target(data_dir: Path, obstacles: list[Path], *, force: bool, may_run: bool = False) -> None:
    contents = inspect_data_dir(data_dir)
    if not (may_run and has_state(contents)) and _is_running(contents):
        raise BackupError(f"Podium runs in {data_dir}; `{format_podium_command('down', data_dir)}` first")
    check_not_partly_deleted("podium backup restore", data_dir)
    if obstacles and not force:
        content = f"has {obstacles[0].name}" if contents.kind is DataDirKind.EMPTY else f"holds {contents.kind.value}"
        raise BackupError(f"{data_dir} already {content}; choose another --data-dir, or move that aside with --force")
    if mount_point := next(filter(os.path.ismount, obstacles), None):
        raise BackupError(f"{mount_point} is a mount point and cannot be replaced; unmount it first")


@contextmanager
def _open_backup(location: str, staging: Path, key_file: Path | None, s3_endpoint: str) -> Iterator[IO[bytes]]:
    folder_location, name = split_location(location)
    if not name:
        raise BackupError(
            f"expected one archive, but {location} is a directory; `podium backup list` shows its backups"
        )
    with ExitStack() as stack:
        file = stack.enter_context(open_folder(folder_location, s3_endpoint).open_reader(name, staging))
        if is_encrypted(file):
            encrypted, file = file, stack.enter_context(tempfile.TemporaryFile(dir=staging))
            decrypt_file(encrypted, file, key_file)
            file.seek(0)
        yield file


def _create_store(staging: Path, manifest: Manifest) -> tuple[str, OriginalCluster]:
    """Replace the extracted snapshot by a log, which is encrypted if the original was.

    Returns a summary, and the cluster that the snapshot was taken from.
    """
    snapshot, settings = staging / SNAPSHOT_FILE, load_settings(inspect_data_dir(staging))
    key_file = settings.store_key_file
    if not snapshot.is_file() or (staging / LOG_FILE).exists():
        raise BackupError(f"the archive is not a backup: expected the state in {SNAPSHOT_FILE}")
    bump = compute_revision_bump(manifest.created, time.time())
    try:
        keys = load_keys(key_file) if key_file and key_file.is_relative_to(staging / RESTORED_SETTINGS) else None
        original = read_original_cluster(snapshot)
        summary = asyncio.run(restore_snapshot(str(staging / LOG_FILE), snapshot, bump, keys, members=original.numbers))
    except (LogError, SnapshotDamaged, UnreadableSnapshot) as error:
        raise BackupError(f"cannot restore the store: {error}") from error
    snapshot.unlink()
    if original.service_range not in ("", DEFAULT_RANGE) and not (staging / RANGE_FILE).exists():  # As for a group.
        write_private_file(staging / RANGE_FILE, f"{original.service_range}\n".encode(), mode=0o644)
    if (pod_ranges := settings.document.get("clusterCIDR")) and not (staging / CLUSTER_RANGE_FILE).exists():
        write_private_file(staging / CLUSTER_RANGE_FILE, str(pod_ranges).encode())
    return f"{summary.keys:,} keys, revision {summary.revision}", original


def _plan_restored_incarnation(data_dir: Path, staging: Path, original: OriginalCluster) -> None:
    """Make the restored cluster begin an incarnation that follows the last incarnation in ``data_dir``."""
    records = filter(None, map(read_incarnation_record, inspect_data_dir(data_dir).daemon_dirs))
    latest = max(records, key=lambda record: record.incarnation.began, default=None)
    planned = plan_incarnation(latest, RESTORE, time.time())
    if planned.cluster_id not in ("", original.id):
        planned = replace(planned, missing_nodes=())
    write_incarnation_record(
        staging, replace(planned, cluster_id=original.id, original_members=tuple(original.members))
    )


def _install_entries(staging: Path, data_dir: Path, obstacles: list[Path], owner: Owner | None) -> list[str]:
    """Move ``obstacles`` aside and the entries of ``staging`` into place. Returns notes for the user."""
    notes, marker = [], data_dir / RESTORE_MARKER
    daemon_dirs = inspect_data_dir(data_dir).daemon_dirs
    if obstacles:
        _remove_pods(daemon_dirs, owner)
        _copy_container_archives(daemon_dirs, staging)
    give_to_owner(list_own_files(staging), owner)
    marker.touch()
    sync_directory(data_dir)
    if not (staging / CLAIMS_DIRECTORY).exists():
        _gather_member_volumes(data_dir, daemon_dirs, _find_engine(staging), owner)
    if obstacles:
        aside = Path(tempfile.mkdtemp(prefix=f"replaced-{datetime.now(UTC):%Y%m%dT%H%M%SZ}-", dir=data_dir))
        give_to_owner([aside], owner)
        for path in filter(os.path.lexists, obstacles):
            path.rename(aside / path.name)
        sync_directory(aside)
        notes.append(f"the files that were there before are in {aside}; delete them when you no longer need them")
    for path in sorted(staging.iterdir()):
        path.rename(data_dir / path.name)
    sync_directory(data_dir)
    marker.unlink()
    sync_directory(data_dir)
    return notes


def _remove_pods(daemon_dirs: tuple[Path, ...], owner: Owner | None) -> None:
    """End the pods that a killed daemon left running, because they would go on writing to their volumes."""
    try:
        for folder in daemon_dirs:
            if owner is None or not (folder / PODMAN_MARKER).exists():
                asyncio.run(remove_orphaned_pods(folder))
            elif has_kept_pods(folder):  # Root's Podman does not see the containers of a user.
                down = format_podium_command("down", folder)
                raise BackupError(f"pods may still run in {folder}; its owner must run `{down}` first")
    except RuntimeFailure as failure:
        raise BackupError(f"cannot end the pods of the present cluster: {failure.message}") from failure


def _copy_container_archives(daemon_dirs: tuple[Path, ...], staging: Path) -> None:
    """Let the restored nodes know which containers have run since the backup, so that none runs twice."""
    for folder in daemon_dirs:
        for archive in folder.glob(f"nodes/*/volumes/*/{ARCHIVE_DIRECTORY}"):
            target = staging / archive.relative_to(folder)
            create_private_directory(target.parents[2])
            shutil.copytree(archive, target, dirs_exist_ok=True)


def _gather_member_volumes(
    data_dir: Path, daemon_dirs: tuple[Path, ...], engine: VolumeEngine, owner: Owner | None
) -> None:
    """Keep the volumes of a group in use: the restored cluster has one member, which looks in ``data_dir``."""
    target = data_dir / CLAIMS_DIRECTORY
    volumes = [path for folder in daemon_dirs if folder != data_dir for path in folder.glob(f"{CLAIMS_DIRECTORY}/*")]
    for path in sorted(volumes, key=lambda directory: not any(directory.glob("*"))):
        if not (target / path.name).exists():
            move_directories([path], target, data_dir, engine)
            give_to_owner([target], owner)

"""Decides which extracted volumes a restore of volumes installs, and describes the result."""

from datetime import UTC, datetime

from orchestrator.cli.backup.claims import ClaimSelection, Match, match_claims, match_directories, read_claims
from orchestrator.cli.backup.errors import BackupError
from orchestrator.cli.backup.manifest import SNAPSHOT_FILE, Manifest
from orchestrator.cli.backup.settings import load_settings
from orchestrator.cli.backup.state import save_state
from orchestrator.daemon.datadir import RESTORE_STAGING, DataDirContents, DataDirKind
from orchestrator.kubelet.volumes.local import CLAIMS_DIRECTORY
from orchestrator.private_files import create_scratch_directory

UNCHECKED_NOTE = (
    "this machine has no state of its cluster, so it cannot check that claims use these directories. "
    "If a claim was created again since the backup and has no directory here yet, start its pod once, and restore again"
)


def has_state(contents: DataDirContents) -> bool:
    """False for a joined node, for a machine that is about to replace one, and for a daemon that has lost its log."""
    if contents.kind in (DataDirKind.EMPTY, DataDirKind.NODE, DataDirKind.RESTORING):
        return False
    return bool(contents.list_logs() or load_settings(contents).store)


def plan_volumes(contents: DataDirContents, selection: ClaimSelection) -> tuple[list[Match], list[str]]:
    """The volumes to install, and a line for each other volume. Raises ``BackupError`` if the user has named that."""
    root = contents.path / CLAIMS_DIRECTORY
    sources = sorted(path.name for path in contents.path.glob(f"{RESTORE_STAGING}/{CLAIMS_DIRECTORY}/*"))
    selection.check_names(sources)
    if has_state(contents):
        with create_scratch_directory("podium-restore-") as scratch:
            save_state(contents, load_settings(contents), scratch / SNAPSHOT_FILE)
            matches = match_claims(sources, selection.claims_by_directory, read_claims(scratch / SNAPSHOT_FILE), root)
    else:
        matches = match_directories(sources, root)
    usable = [match for match in matches if not match.problem]
    skipped = [f"{match.title} was not restored: {match.problem}" for match in matches if match.problem]
    if not usable or (skipped and selection.names):
        raise BackupError("\n".join(skipped) or "the backup has no volumes, because its machine had none")
    return usable, skipped


def describe_result(contents: DataDirContents, manifest: Manifest, matches: list[Match], pods: list[str]) -> list[str]:
    """``pods`` were stopped for the restore."""
    count, origin = len(matches), manifest.node and f" of the node {manifest.node}"
    timestamp = f"{datetime.fromtimestamp(manifest.created, UTC):%Y-%m-%dT%H:%M:%SZ}"
    summary = f"{count} volume{'s' * (count != 1)}{origin} from the backup of {timestamp} into {contents.path}"
    if not has_state(contents):
        return [f"copied {summary}: {', '.join(match.target for match in matches)}", UNCHECKED_NOTE]
    lines = [f"restored {summary}: {', '.join(match.claim for match in matches)}"]
    return (
        [*lines, f"these pods start again, unless their restartPolicy is Never: {', '.join(pods)}"] if pods else lines
    )

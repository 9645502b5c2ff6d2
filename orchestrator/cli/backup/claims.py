"""Matches the volumes of an archive with the claims that have their names now.

The directory of a volume has the uid of its claim in its name, so a claim that was created again has another directory.
"""

import os
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import NamedTuple

from orchestrator.api.volumes import format_directory_prefix, get_volume_path, has_provisioned_directory
from orchestrator.apiserver.keys import resource_prefix
from orchestrator.apiserver.storage import to_encoded_object
from orchestrator.cli.backup.errors import BackupError
from orchestrator.store.backup import read_snapshot_values
from orchestrator.store.mvcc.snapshot import UnreadableSnapshot
from orchestrator.store.snapshot_file import SnapshotDamaged

VOLUME_KEYS, CLAIM_KEYS = (resource_prefix("", name) for name in ("persistentvolumes", "persistentvolumeclaims"))

Claims = Mapping[str, str]
"""For each claim as ``NAMESPACE/NAME``, the name of its local volume's directory; "" if it has no such volume."""


class Match(NamedTuple):
    """The directory ``source`` of the archive replaces ``target``, unless there is a ``problem``."""

    source: str
    target: str = ""
    claim: str = ""
    problem: str = ""

    @property
    def title(self) -> str:
        return f"the claim {self.claim}" if self.claim else f"the volume {self.source}"


def read_claims(snapshot: Path) -> Claims:
    """Raises ``BackupError``."""
    try:
        values = read_snapshot_values(snapshot)[0]
    except (SnapshotDamaged, UnreadableSnapshot) as error:
        raise BackupError(f"cannot read the claims in the state: {error}") from error
    directories, volume_names = {}, {}
    for value in (value for value in values if value.key.startswith((VOLUME_KEYS, CLAIM_KEYS))):
        obj = to_encoded_object(value).decode()
        metadata, spec = obj["metadata"], obj["spec"]
        if value.key.startswith(CLAIM_KEYS):
            volume_names[f"{metadata['namespace']}/{metadata['name']}"] = spec.get("volumeName")
        elif has_provisioned_directory(metadata.get("annotations") or {}, spec):
            owner = spec.get("claimRef") or {}
            key = f"{owner.get('namespace')}/{owner.get('name')}", metadata["name"]
            directories[key] = Path(get_volume_path(spec)).name
    return {claim: directories.get((claim, name), "") for claim, name in volume_names.items()}


class ClaimSelection:
    """The claims that the user has named as ``[NAMESPACE/]NAME``; all claims if ``names`` is empty.

    ``snapshot`` is extracted before the first volume. The archive of a joined node has none.
    """

    def __init__(self, names: Sequence[str], snapshot: Path) -> None:
        self.names = names
        self._snapshot = snapshot

    @cached_property
    def claims_by_directory(self) -> dict[str, str]:
        claims = read_claims(self._snapshot) if self._snapshot.exists() else {}
        return {directory: claim for claim, directory in claims.items() if directory}

    def includes(self, directory: str) -> bool:
        return not self.names or any(self._is_named(directory, name) for name in self.names)

    def check_names(self, directories: Collection[str]) -> None:
        """Raise ``BackupError`` unless each name selects one of the extracted ``directories``."""
        for name in self.names:
            found = [self.claims_by_directory.get(each, each) for each in directories if self._is_named(each, name)]
            if len(found) > 1:
                raise BackupError(f"the backup has {' and '.join(sorted(found))}; choose one as NAMESPACE/NAME")
            if not found:
                known = ", ".join(sorted(self.claims_by_directory.values()))
                advice = f"its state has {known}" if known else "name a claim as NAMESPACE/NAME"
                raise BackupError(f"the backup has no files of the claim {name}; {advice}")

    def _is_named(self, directory: str, name: str) -> bool:
        if claim := self.claims_by_directory.get(directory):
            return name in (claim, claim.partition("/")[2])
        prefix = "/" in name and format_directory_prefix(*name.split("/", 1))
        return _get_prefix(directory) == prefix and not self._snapshot.exists()


def match_claims(sources: Iterable[str], archived: Mapping[str, str], current: Claims, root: Path) -> list[Match]:
    """``archived`` has the claim of each directory at the time of the backup. ``root`` has the present directories."""
    owners, matches = {directory: claim for claim, directory in current.items()}, []
    for source in sources:
        claim = archived.get(source) or owners.get(source, "")
        target, problem = current.get(claim, ""), ""
        if not claim:
            problem = "no claim uses it"
        elif claim not in current:
            problem = "the cluster has no such claim; create it first"
        elif not target:
            problem = "it has no local volume now; if it is pending, start its pod first"
        elif target != source and not (root / target).is_dir():
            problem = f"{root} lacks its directory {target}; start its pod first, or restore on that pod's machine"
        matches.append(Match(source, target, claim, problem))
    return _refuse_shared_targets(matches)


def match_directories(sources: Collection[str], root: Path) -> list[Match]:
    """Match by the names of the directories, on a machine that has no state of its cluster."""
    present = sorted(name for name in (os.listdir(root) if root.exists() else ()) if not name.startswith("."))
    matches = []
    for source in sources:
        others = [name for name in present if name not in sources and _get_prefix(name) == _get_prefix(source)]
        targets = [source] * (source in present) + others
        problem = f"it may belong in {' or '.join(targets)}; move the unused one away" if len(targets) > 1 else ""
        matches.append(Match(source, next(iter(targets), source), problem=problem))
    return _refuse_shared_targets(matches)


def _refuse_shared_targets(matches: list[Match]) -> list[Match]:
    """A claim can be created again while a backup runs. The directory that keeps its place then wins."""
    counts = Counter(match.target for match in matches)
    return [
        match._replace(problem=f"the backup has several volumes for {match.target}")
        if not match.problem and match.source != match.target and counts[match.target] > 1
        else match
        for match in matches
    ]


def _get_prefix(directory: str) -> str:
    return directory.rpartition("-pvc-")[0] or directory

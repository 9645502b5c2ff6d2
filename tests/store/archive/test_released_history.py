"""A recorded history of an earlier release can be read.

``history-1.tar.xz`` has the history of a cluster in format 1, and ``expected.json``: for some revisions the hash of
every value, and the revisions of a Deployment that was deleted in the end.
"""

import json
from hashlib import sha256
from pathlib import Path

import pytest

from orchestrator.store.archive.files import ArchiveFiles
from orchestrator.store.archive.retention import ArchiveRetention
from orchestrator.store.protocol import Range
from tests.support.archives import extract_archive

RELEASED = Path(__file__).parent.parent / "released"
WEB = "apps/deployments/default/web"


@pytest.mark.parametrize("name", ["history-1"])
def test_a_released_history_can_be_read(tmp_path: Path, name: str) -> None:
    extract_archive(RELEASED / f"{name}.tar.xz", tmp_path)
    expected = json.loads((tmp_path / "expected.json").read_text())
    files = ArchiveFiles(tmp_path / "history", ArchiveRetention())
    files.open()
    assert len(expected["states"]) == 4
    for revision, state in expected["states"].items():
        values = files.read_range(Range("", revision=int(revision))).values
        assert {value.key: sha256(b"".join(value.parts)).hexdigest()[:16] for value in values} == state
    versions = files.list_key_changes(WEB, 0, 100)
    assert [[change.revision, change.deleted] for change in versions] == expected["versions"]
    assert versions[0].deleted
    files.close()

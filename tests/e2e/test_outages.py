"""Each thing that a node depends on is frozen, killed or cut off. ``podium status`` names the failure, and afterwards
the node works without a restart.

``outages/table.py`` has the table. ``pytest -m nightly FILE`` runs it, as root.
"""

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

pytest.importorskip("grpclib")

from tests.e2e.binaries import needs_program, skip_unavailable
from tests.e2e.machines import require_namespaces
from tests.e2e.outages.table import CELLS
from tests.store.etcd import find_etcd_binary

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.e2e,
    pytest.mark.timeout(1200),
    *map(needs_program, ("dockerd", "containerd", "busybox", "nft", "tini")),
]


@pytest.mark.parametrize("cell", CELLS)
def test_a_node_recovers_by_itself(cell, newest_kubectl, tmp_path):
    require_namespaces()
    if cell.startswith("etcd") and find_etcd_binary() is None:
        skip_unavailable("etcd is not installed")
    with tempfile.TemporaryDirectory() as folder:  # The path of a socket must be short.
        command = [sys.executable, "-m", "tests.e2e.outages", cell, folder, newest_kubectl]
        result = subprocess.run(command, cwd=Path(__file__).parents[2])
        for log in Path(folder).glob("*/*log"):
            shutil.copy(log, tmp_path / f"{log.parent.name}-{log.name}")
    assert result.returncode == 0, f"see the captured output, and the logs in {tmp_path}"

"""The benchmark in a data directory that is in use."""

from pathlib import Path

import pytest

from orchestrator import Cluster
from orchestrator.bench.cell import BenchmarkCell
from orchestrator.bench.measure import measure_cell

pytestmark = pytest.mark.real_loop


async def test_the_kubeconfig_of_a_running_cluster_stays(tmp_path: Path) -> None:
    (tmp_path / "kubeconfig").write_text("the daemon's")
    async with Cluster(nodes=0, data_dir=tmp_path):
        with pytest.raises(Exception, match=str(tmp_path)):
            await measure_cell(BenchmarkCell(1, 1, 1), tmp_path)
    assert (tmp_path / "kubeconfig").read_text() == "the daemon's"

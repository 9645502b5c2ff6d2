"""How the composition root deletes the directories of provisioned volumes."""

from __future__ import annotations

import random
from pathlib import Path

import pytest

from actors import LoopClock
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.nodes.factory import NodeFactory


def make_factory(folder: Path, runtime: str = "process") -> NodeFactory:
    return NodeFactory(ClusterConfig(data_dir=folder, runtime=runtime), LoopClock(), random.Random(1))


@pytest.mark.real_loop
async def test_a_volume_directory_is_removed_with_its_content(tmp_path: Path) -> None:
    nodes = make_factory(tmp_path)
    folder = nodes.claims_folder / "default-data-pvc-1"
    (folder / "below").mkdir(parents=True)
    assert nodes.claim_remover is not None
    await nodes.claim_remover(str(folder))
    assert list(nodes.claims_folder.iterdir()) == []
    await nodes.claim_remover(str(folder))


@pytest.mark.parametrize("place", ["elsewhere", "claims/..", "claims/one/two", "claims"])
async def test_only_volume_directories_are_removed(tmp_path: Path, place: str) -> None:
    nodes = make_factory(tmp_path)
    (nodes.claims_folder / "one" / "two").mkdir(parents=True)
    (tmp_path / "elsewhere").mkdir()
    assert nodes.claim_remover is not None
    with pytest.raises(OSError, match="expected a directory in"):
        await nodes.claim_remover(f"{tmp_path}/{place}")
    assert (nodes.claims_folder / "one" / "two").is_dir()
    assert (tmp_path / "elsewhere").is_dir()


async def test_simulated_nodes_remove_nothing(tmp_path: Path) -> None:
    assert make_factory(tmp_path, "simulated").claim_remover is None

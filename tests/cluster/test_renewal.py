"""The actor that renews certificates reports rotated keys that a member does not get."""

import time
from dataclasses import replace

import pytest

from orchestrator import Cluster
from orchestrator.cli.main import main
from orchestrator.cluster import renewal
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.keys import load_or_create_pki
from tests.support.degradations import read_causes
from tests.support.polling import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


async def test_a_member_without_the_rotated_keys_is_a_degradation_until_it_is_removed(tmp_path, monkeypatch):
    monkeypatch.setattr(renewal, "DISTRIBUTION", replace(renewal.DISTRIBUTION, min_seconds=0))
    monkeypatch.setattr(renewal, "CHECK_SECONDS", 0.05)
    config, members = ClusterConfig(data_dir=tmp_path, listen=("127.0.0.1", 6443)), [2]
    pki = load_or_create_pki(config, "https://127.0.0.1:6443", time.time())
    assert main(["certificate", "rotate", "authority", "--data-dir", str(tmp_path)]) == 0

    async def list_members():
        return members

    async with Cluster() as cluster:
        await cluster.system.spawn(
            lambda: renewal.KeyRenewer(config, pki, client=cluster.client, list_members=list_members)
        )
        causes = await wait_until(lambda: read_causes(cluster.system))
        assert causes["key-distribution"].startswith("member 2: ")
        members.clear()
        await wait_until(lambda: not read_causes(cluster.system))

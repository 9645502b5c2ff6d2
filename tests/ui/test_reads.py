"""The reads with which the server performs a diagnosis."""

import pytest

from orchestrator.client.kinds import CONFIGMAPS
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.diagnostics.search import ReadAll
from orchestrator.ui import reads

NAMES = list("abcde")


@pytest.mark.parametrize(("limit", "expected"), [(4, None), (5, NAMES), (100, NAMES)])
async def test_a_list_of_several_pages_is_complete_or_absent(cluster, monkeypatch, limit, expected):
    monkeypatch.setattr(reads, "PAGE_SIZE", 2)
    for name in NAMES:
        await cluster.client.create(CONFIGMAPS, {"metadata": {"name": name, "labels": {"k": "v"}}}, "default")
    items = await reads.perform_read(
        cluster._runtime.api, ADMIN_IDENTITY, ReadAll(CONFIGMAPS, labels="k=v", limit=limit)
    )
    assert (items and [item.decode_metadata()["name"] for item in items]) == expected

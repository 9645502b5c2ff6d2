"""A data directory that an earlier release wrote opens whole, and the cluster goes on from there.

``released/format-3.tar.xz`` holds the store of a stopped daemon with two simulated nodes, and ``objects.json``: what
its API returned for the user's objects shortly before.
"""

import json
from pathlib import Path

import pytest

from orchestrator import Cluster
from orchestrator.apiserver.authorization.rbac import PolicyRule, find_uncovered_permissions
from orchestrator.apiserver.bootstrap.roles import build_roles_and_bindings
from tests.store.released_data import ARCHIVE, stable_fields
from tests.support.archives import extract_archive


def find_missing_rules(stored: dict, default: dict) -> list[PolicyRule]:
    return find_uncovered_permissions(
        map(PolicyRule.from_object, stored.get("rules", ())), map(PolicyRule.from_object, default.get("rules", ()))
    )


@pytest.mark.slow
@pytest.mark.real_loop
async def test_a_released_data_directory_opens_whole(tmp_path: Path) -> None:
    extract_archive(ARCHIVE, tmp_path)
    written = json.loads((tmp_path / "objects.json").read_text())
    assert len(written) > 30
    async with Cluster(data_dir=tmp_path, nodes=2) as cluster:
        for item in written:
            name = f"{item['kind']}/{item['metadata']['name']}"
            stored = await cluster.get(name, namespace=item["metadata"].get("namespace", ""))
            assert stable_fields(dict(stored)) == stable_fields(item), name
        scaled = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": {"replicas": 5}}
        await cluster.apply(scaled, namespace="shop")
        await cluster.wait("deployment/web", lambda web: web.status.get("readyReplicas") == 5, namespace="shop")


@pytest.mark.slow
@pytest.mark.real_loop
async def test_the_roles_of_a_released_data_directory_get_the_permissions_of_this_release(tmp_path: Path) -> None:
    extract_archive(ARCHIVE, tmp_path)
    async with Cluster(data_dir=tmp_path, nodes=2) as cluster:
        for default in build_roles_and_bindings():
            name = f"{default['kind']}/{default['metadata']['name']}"
            if "aggregationRule" in default:  # A controller passes new rules on in steps: to view, edit and then admin.
                await cluster.wait(name, lambda role, default=default: not find_missing_rules(dict(role), default))
            stored = dict(await cluster.get(name, namespace=default["metadata"].get("namespace", "")))
            assert not find_missing_rules(stored, default), name
            assert stored.get("subjects", []) == default.get("subjects", []), name

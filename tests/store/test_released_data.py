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
from tests.support.archives import extract_archive

ARCHIVE = Path(__file__).with_name("released") / "format-3.tar.xz"
VOLATILE_METADATA = {"resourceVersion", "generation", "annotations"}
"""Metadata that controllers may change as soon as the cluster runs."""


def stable_fields(item: dict) -> dict:
    """The object without its status and the metadata that changes while a cluster runs."""
    metadata = {
        name: value for name, value in item["metadata"].items() if name not in VOLATILE_METADATA | {"managedFields"}
    }
    fields = {name: value for name, value in item.items() if name != "status"} | {"metadata": metadata}
    # Simulated containers start again with new addresses, and the controllers of endpoints follow at once.
    if item["kind"] == "EndpointSlice":
        fields["endpoints"] = pods_of(item["endpoints"])
    if item["kind"] == "Endpoints":
        states = ("addresses", "notReadyAddresses")
        fields["subsets"] = [
            (subset["ports"], pods_of(address for state in states for address in subset.get(state, ())))
            for subset in item.get("subsets") or ()
        ]
    return fields


def pods_of(endpoints) -> set[tuple[str, str]]:
    return {(endpoint["targetRef"]["uid"], endpoint["nodeName"]) for endpoint in endpoints or ()}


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

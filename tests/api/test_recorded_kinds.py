"""Defaults are equal to the recorded ones of a real API server, except for fields set by admission and allocation."""

import json
from functools import cache
from typing import Any

import pytest

from orchestrator.api.rules import find_rules
from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.display.tables import column_definitions
from tests.api.create_steps import NOW, simulate_create
from tests.oracle.cases import HERE, manifests
from tests.oracle.facts import scrub

EXTERNALLY_SET_FIELDS = {
    "Pod": ("preemptionPolicy", "priority", "serviceAccount", "serviceAccountName", "tolerations"),
    "Service": ("clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"),
    "Node": ("taints",),
}
"""Fields of the spec that admission and allocation set."""
REFUSED = ("ClusterTrustBundle", "PriorityLevelConfiguration")


@cache
def load_recorded_responses() -> dict[str, Any]:
    responses: dict[str, Any] = json.loads((HERE / "facts" / "kinds.json").read_text())
    return responses


def recording_key(manifest: dict[str, Any]) -> str:
    group, _, version = manifest["apiVersion"].rpartition("/")
    resource = load_schema().kind(group, version, manifest["kind"])
    assert resource is not None
    return f"{resource.plural}.{group or 'core'}/{version}/{manifest['metadata']['name']}"


def create_valid_object(manifest: dict[str, Any]) -> dict[str, Any]:
    obj, errors = simulate_create(manifest, manifest["apiVersion"], manifest["kind"])
    assert errors == []
    return obj


def normalize_for_comparison(obj: Any, kind: str) -> Any:
    """The object without the fields that other parts of the API server set."""
    obj = json.loads(json.dumps(scrub(obj)))
    obj["metadata"].pop("finalizers", None)
    for key in EXTERNALLY_SET_FIELDS.get(kind, ()):
        obj["spec"].pop(key, None)
    if kind == "Pod":
        _remove_token_volumes(obj["spec"])
    if kind == "PersistentVolume":
        obj["status"].pop("lastPhaseTransitionTime", None)
    return obj


def _remove_token_volumes(spec: dict[str, Any]) -> None:
    for holder, key in [(spec, "volumes")] + [(container, "volumeMounts") for container in _list_all_containers(spec)]:
        remaining = [entry for entry in holder.get(key, []) if not entry["name"].startswith("kube-api-access")]
        holder.pop(key, None)
        if remaining:
            holder[key] = remaining


def _list_all_containers(spec: dict[str, Any]) -> list[dict[str, Any]]:
    return [*spec.get("containers", []), *spec.get("initContainers", [])]


CREATED = [manifest for manifest in manifests() if manifest["kind"] not in REFUSED]


@pytest.mark.parametrize("manifest", CREATED, ids=recording_key)
def test_an_object_is_made_as_kubernetes_makes_it(manifest: dict[str, Any]) -> None:
    expected = load_recorded_responses()[f"{recording_key(manifest)} create"]["body"]
    kind = manifest["kind"]
    assert normalize_for_comparison(create_valid_object(manifest), kind) == normalize_for_comparison(expected, kind)


@pytest.mark.parametrize("manifest", CREATED, ids=recording_key)
def test_a_kind_has_the_columns_of_kubernetes(manifest: dict[str, Any]) -> None:
    expected = load_recorded_responses()[f"{recording_key(manifest)} table"]["body"]
    rules = find_rules(manifest["apiVersion"].rpartition("/")[0], manifest["kind"])
    columns = [
        {key: column[key] for key in ("name", "type", "format", "priority")}
        for column in column_definitions(rules.columns)
    ]
    assert columns == expected["columnDefinitions"]
    cells = rules.row(create_valid_object(manifest), NOW)
    assert [type(cell) for cell in cells] == [type(cell) for cell in expected["rows"][0]["cells"]]

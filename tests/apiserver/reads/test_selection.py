from __future__ import annotations

import pytest

from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.encoded import encode
from orchestrator.apiserver.reads.selection import parse_selectors
from orchestrator.client.protocol import Options


@pytest.mark.parametrize(
    ("status", "matches"),
    [({"phase": "Running"}, False), ({"phase": "Pending"}, True), ({"phase": None}, True), ({}, True), (None, True)],
)
def test_pods_are_selected_by_phase_also_without_one(status: dict | None, matches: bool) -> None:
    pods = load_schema().resource("", "v1", "pods")
    assert pods is not None
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "namespace": "b"}, "spec": {"containers": []}}
    encoded = encode(pod if status is None else {**pod, "status": status})
    unsettled = "status.phase!=Running,status.phase!=Succeeded"
    for text in (unsettled, f"{unsettled},spec.nodeName=", f"{unsettled},metadata.namespace=b"):
        assert parse_selectors(pods, Options(field_selector=text)).matches(encoded) is matches

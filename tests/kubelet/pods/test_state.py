"""The patch of a pod's status turns the stored status into the desired one."""

from __future__ import annotations

from typing import Any

import pytest

from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.encoded import decode_part, encode_part
from orchestrator.apimachinery.patch import merge_patch
from orchestrator.kubelet.pods.state import MERGED_STATUS_FIELDS, PodState


def make_pod_state(status: dict[str, Any]) -> PodState:
    metadata = {"name": "web", "namespace": "default", "uid": "1"}
    return PodState(encode_part(metadata), encode_part(status), encode_part({"spec": {"containers": []}}), 1, 0.0)


@pytest.mark.parametrize(
    ("held", "wanted"),
    [
        ({"phase": "Pending"}, {"phase": "Running", "podIP": "10.0.0.1"}),
        ({"phase": "Failed", "reason": "Evicted"}, {"phase": "Failed"}),
        ({"resources": {"requests": {"cpu": "1"}, "limits": {"cpu": "2"}}}, {"resources": {"limits": {"cpu": "3"}}}),
        ({"allocatedResources": {"cpu": "1", "memory": "1Gi"}}, {"allocatedResources": {"cpu": "1"}}),
    ],
)
def test_the_patch_turns_the_stored_status_into_the_desired_one(held: dict[str, Any], wanted: dict[str, Any]) -> None:
    update = make_pod_state(held).build_status_update(wanted)
    assert update is not None
    patch = decode_part(encode_part({"patch": update.patch}))["patch"]
    assert merge_patch.apply(held, patch) == wanted == decode_part(update.status)


def test_nothing_is_written_for_a_field_that_the_server_leaves_out() -> None:
    assert make_pod_state({"phase": "Running", "message": ""}).build_status_update({"phase": "Running"}) is None


def test_the_fields_that_a_merge_patch_merges_are_those_of_the_schema() -> None:
    fields = load_schema().type("", "v1", "Pod").fields["status"].type.fields
    assert {
        name for name, field in fields.items() if field.type.fields or field.type.kind == "map"
    } == MERGED_STATUS_FIELDS

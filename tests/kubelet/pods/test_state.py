"""The patch of a pod's status turns the stored status into the desired one."""

from typing import Any

import pytest

from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.encoded import decode_part, encode_part
from orchestrator.apimachinery.patch import merge_patch
from orchestrator.kubelet.pods.observed import StopProgress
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


@pytest.mark.parametrize(
    ("revision", "part", "change", "needs_work"),
    [
        (2, "metadata", {"managedFields": []}, False),
        (2, "metadata", {"labels": {"a": "b"}}, True),
        (2, "status", {"phase": "Failed"}, True),
        (2, "rest", {"spec": {"containers": [], "priority": 1}}, True),
        (0, "status", {"phase": "Failed"}, False),
    ],
)
def test_only_a_newer_change_of_what_the_kubelet_reads_needs_work(revision, part, change, needs_work):
    state = make_pod_state({})
    parts = {"metadata": state.metadata, "status": state.status, "rest": state.rest}
    parts[part] = encode_part(decode_part(parts[part]) | change)
    assert state.update_object(**parts, revision=revision) is needs_work


def test_the_event_of_the_kubelets_own_status_write_needs_no_work():
    state, status = make_pod_state({}), encode_part({"phase": "Running"})
    state.record_status_write(status, 2)
    assert state.pod().status == {"phase": "Running"}
    assert not state.update_object(state.metadata, status, state.rest, 2)


def test_an_undone_deletion_restarts_the_containers_that_were_stopping():
    state = make_pod_state({})
    stopping, untouched = (state.observed.container_state(name) for name in ("a", "b"))
    stopping.stopping = StopProgress(0, 30)
    state.cancel_deletion()
    assert (bool(stopping.restart_reason), untouched.restart_reason) == (True, "")
    assert state.update_object(state.metadata, state.status, state.rest, 2)

"""The fast functions of ``bodies`` give the same result as the general ``extract_placeholders``."""

from __future__ import annotations

from typing import Any

import pytest

from orchestrator.apimachinery.encoded import decode_part, encode_part
from orchestrator.apiserver.writes.msgpack_template import compile_paths, extract_placeholders
from orchestrator.apiserver.writes.template_cache import TEMPLATE_SPECS
from orchestrator.client.protocol import Verb

BINDING = TEMPLATE_SPECS["v1", "pods", "binding", Verb.CREATE]
STATUS = TEMPLATE_SPECS["v1", "pods", "status", Verb.PATCH]


def binding(name: str, node: str) -> dict[str, Any]:
    return {
        "apiVersion": "v1",
        "kind": "Binding",
        "metadata": {"name": name, "namespace": "default", "uid": f"uid of {name}"},
        "target": {"apiVersion": "v1", "kind": "Node", "name": node},
    }


def status_report(name: str, *addresses: str) -> dict[str, Any]:
    containers = [
        {"name": container_name, "ready": True, "containerID": f"docker://{name}.{container_name}"}
        for container_name in ("one", "two")
    ]
    containers[0]["state"] = {"running": {"startedAt": "2026-01-01T00:00:00Z"}}
    containers[1]["state"] = {"terminated": {"exitCode": 0, "containerID": f"docker://{name}.two"}}
    return {
        "metadata": {"uid": name, "resourceVersion": "7"},
        "status": {
            "phase": "Running",
            "hostIP": "10.0.0.1",
            "hostIPs": [{"ip": "10.0.0.1"}],
            "podIP": addresses[0],
            "podIPs": [{"ip": address} for address in addresses],
            "containerStatuses": containers,
        },
    }


@pytest.mark.parametrize(
    ("template_spec", "one", "other"),
    [
        (BINDING, binding("a", "x"), binding("b", "y")),
        (STATUS, status_report("a", "::1", "::2"), status_report("b", "::3", "::4")),
    ],
    ids=["binding", "status"],
)
def test_the_fast_path_finds_the_same_placeholders(
    template_spec: Any, one: dict[str, Any], other: dict[str, Any]
) -> None:
    rest, placeholders = template_spec.split_body(encode_part(one))
    expected: list[str] = []
    assert extract_placeholders(one, compile_paths([path.split(".") for path in template_spec.request_paths]), expected)
    assert placeholders == expected
    assert decode_part(rest) == one
    assert template_spec.split_body(encode_part(other))[0] == rest


def test_what_a_report_repeats_is_taken_out_of_the_status_before() -> None:
    placeholders, other_placeholders = (
        STATUS.split_body(encode_part(status_report(name, f"10.0.0.{name}")))[1] for name in "12"
    )
    before = {name: status_report(name, f"10.0.0.{name}")["status"] | {"phase": "Pending"} for name in "12"}
    first, second = (
        STATUS.split_current_status(encode_part(before["1"]), placeholders),
        STATUS.split_current_status(encode_part(before["2"]), other_placeholders),
    )
    assert (first[0], first[1], second[1]) == (second[0], ["10.0.0.1"], ["10.0.0.2"])
    assert STATUS.split_current_status(encode_part(before["2"]), placeholders) is None, (
        "the patch changes its addresses"
    )
    assert STATUS.split_current_status(encode_part({"phase": "Pending"}), placeholders) is None
    del before["1"]["containerStatuses"][1]["state"]
    assert STATUS.split_current_status(encode_part(before["1"]), placeholders)[0] != first[0], "a text was absent"


def test_other_bodies_are_left_to_the_general_way() -> None:
    unusual = binding("a", "x")
    unusual["metadata"]["annotations"] = {"a": "b"}
    nameless = binding("", "x")
    starting = status_report("a", "::1")
    del starting["status"]["podIP"]
    assert [BINDING.split_body(encode_part(body)) for body in (unusual, nameless, [])] == [None] * 3
    assert STATUS.split_body(encode_part(starting)) is None

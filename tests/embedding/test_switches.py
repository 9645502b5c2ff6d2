"""Time and faults by JSON requests."""

from __future__ import annotations

import json
from typing import Any

import pytest

from orchestrator import Cluster
from orchestrator.apimachinery.errors import StatusError
from orchestrator.embedding.switches import ADVANCE, FAULTS, Switches


async def turn(cluster: Cluster, path: str, **body: Any) -> Any:
    return await Switches(cluster).turn(path, json.dumps(body).encode())


async def test_time_passes() -> None:
    async with Cluster(nodes=0, clock="virtual", begin="2027-01-01T00:00:00Z") as cluster:
        answer = await turn(cluster, ADVANCE, seconds=3600)
        assert answer["time"].startswith("2027-01-01T01:00:0")


async def test_faults_take_texts_as_values() -> None:
    async with Cluster(nodes=1, clock="virtual") as cluster:
        asked = {"fault": "refuse", "arguments": ["429"], "options": {"times": "3", "verb": "create", "path": "pods"}}
        told = "answer the next 3 create requests for pods of * with 429"
        assert await turn(cluster, FAULTS, **asked) == {"done": True, "fault": told}
        assert await turn(cluster, FAULTS, fault="power_off", arguments=["node-1"])
        assert cluster.off == {"node-1"}
        assert await turn(cluster, FAULTS, fault="cut_watches", arguments=["widgets"]) == {
            "done": False,
            "fault": "the watches of widgets by * end",
        }


@pytest.mark.parametrize(
    ("path", "body", "message"),
    [
        (FAULTS, {"fault": "explode"}, "expected one of kill, .* found 'explode'"),
        (FAULTS, {"fault": "do", "arguments": [1]}, "expected one of kill"),
        (FAULTS, {"fault": "refuse"}, "missing a required argument: 'code'"),
        (FAULTS, {"fault": "refuse", "arguments": ["many"]}, "code: expected a whole number, found 'many'"),
        (FAULTS, {"fault": "power_off", "arguments": ["node-9"]}, "found 'node-9'"),
        (FAULTS, {"falt": "heal"}, "missing required field|unknown field"),
        (ADVANCE, {"seconds": -1}, "expected 0 or more, found -1"),
    ],
)
async def test_a_mistake_is_refused_with_its_reason(path: str, body: dict[str, Any], message: str) -> None:
    async with Cluster(nodes=0, clock="virtual") as cluster:
        with pytest.raises(StatusError, match=message) as refused:
            await turn(cluster, path, **body)
        assert refused.value.code == 400

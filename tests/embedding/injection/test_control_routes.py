"""Time and faults by JSON requests."""

import json
from typing import Any

import pytest

from orchestrator import Cluster
from orchestrator.apimachinery.errors import StatusError
from orchestrator.embedding.injection.control_routes import ADVANCE_PATH, FAULTS_PATH, ClusterControlRoutes
from orchestrator.embedding.verbs import get_runtime


async def post_control_request(cluster: Cluster, path: str, **body: Any) -> Any:
    routes = ClusterControlRoutes(cluster, lambda: get_runtime(cluster).record)
    return await routes.handle_post(path, json.dumps(body).encode())


async def test_time_passes() -> None:
    async with Cluster(nodes=0, clock="virtual", begin="2027-01-01T00:00:00Z") as cluster:
        response = await post_control_request(cluster, ADVANCE_PATH, seconds=3600)
        assert response["time"].startswith("2027-01-01T01:00:0")


async def test_faults_take_texts_as_values() -> None:
    async with Cluster(nodes=1, clock="virtual") as cluster:
        body = {"fault": "refuse", "arguments": ["429"], "options": {"times": "3", "verb": "create", "path": "pods"}}
        description = "answer the next 3 create requests for pods of * with 429"
        assert await post_control_request(cluster, FAULTS_PATH, **body) == {"done": True, "fault": description}
        assert await post_control_request(cluster, FAULTS_PATH, fault="power_off", arguments=["node-1"])
        assert cluster.off == {"node-1"}
        assert await post_control_request(cluster, FAULTS_PATH, fault="cut_watches", arguments=["widgets"]) == {
            "done": False,
            "fault": "the watches of widgets by * end",
        }


@pytest.mark.parametrize("arguments", [["node-1", "node-2"], [["node-1", "node-2"]]])
async def test_a_partition_takes_several_nodes(arguments: list[Any]) -> None:
    async with Cluster(nodes=2, clock="virtual") as cluster:
        response = await post_control_request(cluster, FAULTS_PATH, fault="partition", arguments=arguments)
        assert response["fault"] == "partition node-1, node-2"


async def test_killing_a_node_tells_of_its_taint_and_can_be_repeated() -> None:
    async with Cluster(nodes=1, clock="virtual") as cluster:
        for _ in range(2):
            response = await post_control_request(cluster, FAULTS_PATH, fault="kill", arguments=["node-1"])
            assert response["fault"] == "power off node-1 and taint it as out of service"
        assert len((await cluster.get("node/node-1")).spec.taints) == 1


@pytest.mark.parametrize(
    ("path", "body", "message"),
    [
        (FAULTS_PATH, {"fault": "explode"}, "expected one of kill, .* found 'explode'"),
        (FAULTS_PATH, {"fault": "do", "arguments": [1]}, "expected one of kill"),
        (FAULTS_PATH, {"fault": "refuse"}, r"refuse: expected CODE \[WHO\], found no arguments"),
        (FAULTS_PATH, {"fault": "partition"}, "partition: expected NODES, found no arguments"),
        (FAULTS_PATH, {"fault": "revive", "arguments": ["a", "b"]}, "revive: expected NODE, found a b"),
        (FAULTS_PATH, {"fault": "heal", "arguments": ["a"]}, "heal: expected no arguments, found a"),
        (FAULTS_PATH, {"fault": "heal", "options": {"who": "x"}}, "heal: expected no options, found who"),
        (FAULTS_PATH, {"fault": "outage", "arguments": [1], "options": {"times": 1}}, "option among who, found times"),
        (FAULTS_PATH, {"fault": "outage", "arguments": [1, "a"], "options": {"who": "b"}}, "expected who once"),
        (FAULTS_PATH, {"fault": "refuse", "arguments": [429], "options": {"times": 0}}, "times: expected 1 or more"),
        (FAULTS_PATH, {"fault": "drop", "arguments": [1], "options": {"times": "0"}}, "times: expected 1 or more"),
        (FAULTS_PATH, {"fault": "refuse", "arguments": ["many"]}, "code: expected a whole number, found 'many'"),
        (FAULTS_PATH, {"fault": "power_off", "arguments": ["node-9"]}, "found 'node-9'"),
        (FAULTS_PATH, {"falt": "heal"}, "missing required field|unknown field"),
        (ADVANCE_PATH, {"seconds": -1}, "expected 0 or more, found -1"),
    ],
)
async def test_a_mistake_is_refused_with_its_reason(path: str, body: dict[str, Any], message: str) -> None:
    async with Cluster(nodes=0, clock="virtual") as cluster:
        with pytest.raises(StatusError, match=message) as refused:
            await post_control_request(cluster, path, **body)
        assert refused.value.code == 400

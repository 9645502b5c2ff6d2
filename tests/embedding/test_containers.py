"""What simulated containers do in a cluster: init containers, missing images and configuration, environment, exits."""

import asyncio
from contextlib import aclosing
from typing import Any

import pytest

from orchestrator import Behaviour, Cluster, Rule
from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.runtime.runtime import LogOptions
from orchestrator.kubelet.runtime.stage import Stage

pytestmark = pytest.mark.slow


def pod(**spec: Any) -> Object:
    containers = [{"name": "c", "image": "x:1", **spec.pop("container", {})}]
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": {"containers": containers, **spec}}


async def get_container_state(cluster: Cluster) -> Object:
    state: Object = (await cluster.get("pod/p")).status["containerStatuses"][0]["state"]
    return state


async def test_a_pod_gets_past_its_init_containers_and_keeps_its_sidecars() -> None:
    init = [{"name": "prepare", "image": "x:1"}, {"name": "proxy", "image": "x:1", "restartPolicy": "Always"}]
    async with Cluster(nodes=1, clock="virtual") as cluster:
        await cluster.apply(pod(initContainers=init))
        await cluster.wait("pod/p", "Ready", timeout=10)
        statuses = (await cluster.get("pod/p")).status["initContainerStatuses"]
    assert [next(iter(status["state"])) for status in statuses] == ["terminated", "running"]


async def test_a_container_that_ends_at_once_is_never_ready() -> None:
    ready_values = set()
    async with Cluster(nodes=1, clock="virtual") as cluster:
        cluster.behave(Rule(Behaviour(run_seconds=0.2, exit_code=1)))
        await cluster.apply(pod())
        for _ in range(100):
            await cluster.advance(seconds=0.1)
            ready_values.add((await cluster.get("pod/p")).status["containerStatuses"][0]["ready"])
    assert ready_values == {False}


@pytest.mark.parametrize(
    ("spec", "reason"),
    [
        ({"container": {"envFrom": [{"secretRef": {"name": "later"}}]}}, "CreateContainerConfigError"),
        (
            {
                "volumes": [{"name": "v", "secret": {"secretName": "later"}}],
                "container": {"volumeMounts": [{"name": "v", "mountPath": "/v"}]},
            },
            "ContainerCreating",
        ),
    ],
)
async def test_a_pod_waits_for_its_secret(spec: Object, reason: str) -> None:
    async with Cluster(nodes=1, clock="virtual") as cluster:
        await cluster.apply(pod(**spec))
        await cluster.advance(seconds=30)
        assert (await get_container_state(cluster))["waiting"]["reason"] == reason
        await cluster.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "later"}})
        await cluster.wait("pod/p", "Ready", timeout=10)


async def test_the_environment_has_the_values_of_references() -> None:
    env = [
        {"name": "KEY", "valueFrom": {"configMapKeyRef": {"name": "a", "key": "x"}}},
        {"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
        {"name": "BOTH", "value": "$(KEY)-$(POD)"},
    ]
    environment: dict[str, str] = {}

    async def play(stage: Stage) -> int:
        environment.update(stage.env)
        return 0

    async with Cluster(nodes=1, clock="virtual") as cluster:
        cluster.behave(Rule(Behaviour(play=play)))
        await cluster.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"x": "1"}})
        await cluster.apply(pod(restartPolicy="Never", container={"env": env}))
        await cluster.wait("pod/p", "phase=Succeeded")
    assert environment == {"KEY": "1", "POD": "p", "BOTH": "1-p"}


async def test_the_last_status_of_a_deleted_pod_says_how_its_containers_ended() -> None:
    states: list[Object] = []
    async with Cluster(nodes=1, clock="virtual") as cluster:
        cluster.behave(Rule(Behaviour(stop_seconds=5.0, stop_exit_code=7)))
        await cluster.apply(pod())
        await cluster.wait("pod/p", "Ready")

        async def follow() -> None:
            async with aclosing(cluster.watch("pods")) as changes:
                async for change in changes:
                    states.append(change.object.status["containerStatuses"][0]["state"])
                    if change.type == "DELETED":
                        return

        following = asyncio.create_task(follow())
        await asyncio.sleep(0.1)
        await cluster.delete("pod/p")
        await following
    assert states[-1]["terminated"]["exitCode"] == 7


@pytest.mark.parametrize(
    ("spec", "reason"),
    [
        ({"container": {"image": "Shop/Web:1"}}, "InvalidImageName"),
        ({"container": {"image": "web:1:2"}}, "InvalidImageName"),
        ({"container": {"image": "${IMAGE}"}}, "InvalidImageName"),
        ({"container": {"image": "Registry.example:5000/a/b__c-d:V1.2_x@sha256:" + "0" * 64}}, None),
        ({"securityContext": {"runAsNonRoot": True, "runAsUser": 0}}, "CreateContainerConfigError"),
        (
            {"securityContext": {"runAsNonRoot": True}, "container": {"securityContext": {"runAsUser": 0}}},
            "CreateContainerConfigError",
        ),
        (
            {
                "securityContext": {"runAsNonRoot": True, "runAsUser": 0},
                "container": {"securityContext": {"runAsUser": 7}},
            },
            None,
        ),
    ],
)
async def test_a_container_that_no_real_node_would_start_waits(spec: Object, reason: str | None) -> None:
    async with Cluster(nodes=1, clock="virtual") as cluster:
        await cluster.apply(pod(**spec))
        await cluster.advance(seconds=30)
        assert (await get_container_state(cluster)).get("waiting", {}).get("reason") == reason


async def test_a_container_writes_to_standard_error_and_leaves_a_message() -> None:
    async def fails(stage: Stage) -> int:
        stage.log("starting")
        stage.log("no disk", stderr=True)
        stage.termination_message = "see the log"
        return 2

    async with Cluster(nodes=1, clock="virtual") as cluster:
        cluster.behave(Rule(Behaviour(play=fails)))
        await cluster.apply(pod(restartPolicy="Never"))
        await cluster.wait("pod/p", "phase=Failed")
        ended = (await get_container_state(cluster))["terminated"]
        runtime, name = (
            cluster._runtime.node_factory.simulation.runtimes["node-1"],
            ended["containerID"].partition("://")[2],
        )
        logs = {
            stream: [text async for text in runtime.logs(name, LogOptions(stream=stream))]
            for stream in ("Stdout", "Stderr")
        }
    assert ended["message"] == "see the log"
    assert logs == {"Stdout": [b"starting\n"], "Stderr": [b"no disk\n"]}


async def test_a_probe_waits_for_its_initial_delay() -> None:
    async with Cluster(nodes=1, clock="virtual") as cluster:
        await cluster.apply(pod(container={"readinessProbe": {"tcpSocket": {"port": 80}, "initialDelaySeconds": 90}}))
        began = cluster.age()
        await cluster.wait("pod/p", "Ready", timeout=200)
        assert 90 <= cluster.age() - began < 92

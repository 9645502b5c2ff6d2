"""A simulated node refuses the containers that a kubelet refuses, and probes get the answers of the behaviour."""

import pytest

from orchestrator.embedding.verbs import get_runtime
from orchestrator.kubelet.runtime.behaviour import read_rule
from podium import Behaviour, Cluster, Rule

POD_NAME = {"name": "POD_NAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}
EXEC_PROBE = {"exec": {"command": ["check"]}}
PAGES = {"/healthz": (200, "ok")}


@pytest.fixture
async def cluster():
    async with Cluster(nodes=1, clock="virtual") as cluster:
        yield cluster


async def run_container(cluster, seconds=20, **fields):
    spec = {"containers": [{"name": "main", "image": "web:1", **fields}], "volumes": [{"name": "logs", "emptyDir": {}}]}
    await cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}, "spec": spec})
    await cluster.advance(seconds)
    return (await cluster.get("pod/web")).status.containerStatuses[0]


def mount_logs(expression):
    return [{"name": "logs", "mountPath": "/logs", "subPathExpr": expression}]


def read_limit_of(container):
    reference = {"containerName": container, "resource": "limits.cpu"}
    return [{"name": "CPUS", "valueFrom": {"resourceFieldRef": reference}}]


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"volumeMounts": mount_logs("$(ZONE)/$(POD_NAME)")}, "missing value for POD_NAME, ZONE"),
        ({"volumeMounts": mount_logs("$(ZONE)"), "env": [{"name": "ZONE"}]}, "missing value for ZONE"),
        ({"env": read_limit_of("typo")}, "container typo not found"),
    ],
)
async def test_a_container_with_an_unresolved_reference_does_not_start(cluster, fields, message):
    waiting = (await run_container(cluster, **fields)).state.waiting
    assert (waiting.reason, waiting.message) == ("CreateContainerConfigError", message)


@pytest.mark.parametrize(
    "fields",
    [
        {"volumeMounts": mount_logs("$(POD_NAME)/$$(ESCAPED)"), "env": [POD_NAME]},
        {"volumeMounts": mount_logs("$(KUBERNETES_SERVICE_PORT)")},
        {"env": read_limit_of("main")},
    ],
)
async def test_a_container_whose_references_resolve_starts(cluster, fields):
    assert (await run_container(cluster, **fields)).ready


@pytest.mark.parametrize("code", [0, 1])
async def test_an_exec_probe_gets_the_exit_code_of_the_command(cluster, code):
    cluster.behave(Rule(Behaviour(commands=lambda command: (code if command == ["check"] else 2, "")), image="web:*"))
    assert (await run_container(cluster, readinessProbe=EXEC_PROBE)).ready == (code == 0)


async def test_a_container_that_answers_its_startup_probe_has_started_before_it_is_ready(cluster):
    cluster.behave(Rule(Behaviour(http=PAGES, ready_after_seconds=60), image="web:*"))
    probe = {"httpGet": {"path": "/healthz", "port": 80}}
    status = await run_container(cluster, 50, startupProbe=probe, readinessProbe=probe)
    assert (status.started, status.ready, status.restartCount) == (True, False, 0)


@pytest.mark.parametrize("action", ["httpGet", "tcpSocket", "grpc"])
@pytest.mark.parametrize("port", [80, 8080])
async def test_a_probe_passes_only_at_a_port_of_the_behaviour(cluster, action, port):
    cluster.behave(read_rule({"image": "web:*", "ports": [8080]}))
    assert (await run_container(cluster, readinessProbe={action: {"port": port}})).ready == (port == 8080)
    messages = [event.message for event in await cluster.list("events") if event.reason == "Unhealthy"]
    assert any(message.endswith(":80: connect: connection refused") for message in messages) == (port == 80)


async def test_a_coroutine_can_begin_to_listen_later(cluster):
    async def listen_later(stage):
        await stage.sleep(30)
        stage.ports.append(8080)
        await stage.stopping.wait()

    cluster.behave(Rule(Behaviour(play=listen_later, ports=[]), image="web:*"))
    probe, ports = {"tcpSocket": {"port": "web"}}, [{"name": "web", "containerPort": 8080}]
    assert not (await run_container(cluster, readinessProbe=probe, ports=ports)).ready
    await cluster.wait("pod/web", "Ready", timeout=30)


async def test_probes_and_connections_reach_the_container_of_the_pod_that_has_the_port(cluster):
    cluster.behave(
        Rule(Behaviour(ports=[8080], http={"/": (200, "web")}), image="web"),
        Rule(Behaviour(ports=[9090], http={"/": (200, "proxy"), "/ready": (200, "")}), image="proxy"),
    )
    web = {"name": "web", "image": "web", "readinessProbe": {"httpGet": {"path": "/ready", "port": 9090}}}
    spec = {"containers": [web, {"name": "proxy", "image": "proxy"}]}
    await cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}, "spec": spec})
    await cluster.wait("pod/web", "Ready", timeout=30)
    uid = (await cluster.get("pod/web")).metadata.uid
    [runtime] = get_runtime(cluster).node_factory.simulation.world.runtimes
    for port, text in (8080, b"web"), (9090, b"proxy"):
        connection = runtime.open_port(uid, port)
        await connection.input(b"GET / HTTP/1.0\r\n\r\n")
        assert [chunk.rpartition(b"\n")[2] async for _, chunk in connection.output()] == [text]
    with pytest.raises(ConnectionRefusedError, match="nothing listens on port 80"):
        runtime.open_port(uid, 80)


@pytest.mark.parametrize("ports", [8080, "8080", ["http"], [0], [65536]])
def test_ports_must_be_a_list_of_port_numbers(ports):
    with pytest.raises(ValueError, match="ports: expected a list of numbers from 1 to 65535"):
        Behaviour(ports=ports)

"""A simulated node has no files, but resolves and checks what a pod refers to."""

from types import SimpleNamespace

import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import CSIDRIVERS, SECRETS
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.runtime.behaviour import JOB_LABEL
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import ContainerRole
from orchestrator.kubelet.runtime.simulated_world import DEFAULT_MACHINE
from orchestrator.kubelet.volumes.simulated_volume_manager import SimulatedVolumeManager
from tests.kubelet.pod_builders import container, manifest, view
from tests.kubelet.volumes.harness import CLAIM

ENV = [{"name": "A", "value": "a"}]
FROM_FILE = [{"name": "A", "valueFrom": {"fileKeyRef": {"volumeName": "v", "path": "env", "key": "A"}}}]
MOUNTS = [{"name": "v", "mountPath": "/v", "subPathExpr": "$(A)"}]
SECRET = {"name": "v", "secret": {"secretName": "s"}}


def create_manager(node, checker=None):
    return SimulatedVolumeManager(node.client, NodeConfig("node-1"), DEFAULT_MACHINE, node.system.clock, checker)


async def start_container(manager, *containers, **spec):
    pod = view(obj := manifest(*containers, **spec))
    obj = obj if manager.needs_object(pod) else {}
    await manager.prepare_volumes(pod, obj)
    return await manager.build_container_config(pod, obj, "app", attempt=0, image_id="", sandbox=None)


@pytest.mark.parametrize(
    ("fields", "name", "expected"),
    [
        ({"env": ENV, "command": ["$(A)"]}, "command", ("a",)),
        ({"env": ENV, "args": ["$(A)"]}, "args", ("a",)),
        ({"env": [*ENV, {"name": "B", "value": "$(A)"}]}, "env", (("A", "a"), ("B", "a"))),
        ({"env": FROM_FILE, "volumeMounts": MOUNTS}, "role", ContainerRole.MAIN),
        ({"resources": {"limits": {"cpu": "1"}}}, "memory_bytes", 0),
        ({"resources": {"limits": {"memory": "1Ki"}}}, "memory_bytes", 1024),
    ],
)
async def test_a_container_gets_its_variables_and_its_limit(node, fields, name, expected):
    assert getattr(await start_container(create_manager(node), container(**fields)), name) == expected


@pytest.mark.parametrize(
    ("fields", "spec", "problem"),
    [
        ({}, {"volumes": [CLAIM]}, 'persistentvolumeclaim "c" not found'),
        ({"envFrom": [{"secretRef": {"name": "s"}}]}, {}, 'secret "s" not found'),
        ({"volumeMounts": MOUNTS}, {"volumes": [{"name": "v", "csi": {"driver": "d"}}]}, "missing value for A"),
        ({"securityContext": {"runAsUser": 0}}, {"securityContext": {"runAsNonRoot": True}}, "non-root"),
    ],
)
async def test_a_container_that_would_not_start_on_a_real_node_is_refused(node, fields, spec, problem):
    with pytest.raises(RuntimeFailure, match=problem):
        await start_container(create_manager(node), container(**fields), **spec)


async def test_a_pod_waits_for_its_secret_but_not_for_the_volume_of_its_token(node):
    manager, volumes = create_manager(node), [{"name": "kube-api-access-1", "configMap": {"name": "ca"}}, SECRET]
    with pytest.raises(RuntimeFailure, match='secret "s" not found'):
        await start_container(manager, volumes=volumes)
    await node.client.create(SECRETS, {"metadata": {"name": "s", "namespace": "default"}})
    manager.expire_cache()
    await start_container(manager, volumes=volumes)


@pytest.mark.parametrize(
    ("policy", "labels", "is_decoded"), [("Always", {}, False), ("Never", {JOB_LABEL: "j"}, False), ("Never", {}, True)]
)
async def test_a_plain_pod_is_decoded_only_to_find_its_job(node, policy, labels, is_decoded):
    obj = manifest(container(env=ENV, command=["a"], args=["b"]), restartPolicy=policy)
    obj["metadata"]["labels"] = labels
    assert create_manager(node).needs_object(view(obj)) is is_decoded


async def test_the_checker_sees_each_container_and_each_missing_driver(node):
    seen = []
    checker = SimpleNamespace(
        report_missing_driver=lambda driver, volume: seen.append(driver),
        check_container=lambda pod, container: seen.append(container.name),
    )
    await node.client.create(CSIDRIVERS, {"metadata": {"name": "present"}})
    volumes = [{"name": name, "csi": {"driver": name}} for name in ("present", "absent")]
    await start_container(create_manager(node, checker), volumes=[*volumes, {"name": "tmp", "emptyDir": {}}])
    assert seen == ["absent", "app"]


@pytest.mark.parametrize("error", [StatusError({"code": 500}), TransportError("get", "no reply")])
async def test_a_driver_that_cannot_be_read_is_not_reported_as_missing(node, monkeypatch, error):
    async def fail(*arguments):
        raise error

    monkeypatch.setattr(type(node.client), "get", fail)
    missing, obj = {}, manifest(volumes=[{"name": "v", "csi": {"driver": "d"}}])
    await create_manager(node, SimpleNamespace(report_missing_driver=missing.setdefault)).prepare_volumes(
        view(obj), obj
    )
    assert missing == {}

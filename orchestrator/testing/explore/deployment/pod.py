"""Gives the command the environment, the volumes and the address of the Deployment's pod, with the kubelet's code."""

import asyncio
import json
import os
import sys
import tempfile
from contextlib import suppress
from pathlib import Path

from actors import Actor
from orchestrator.apimachinery.encoded import Object, encode
from orchestrator.apimachinery.meta import controller_of
from orchestrator.apimachinery.selectors import format_selector
from orchestrator.client.kinds import PODS
from orchestrator.cluster.early_listener import HOST
from orchestrator.embedding.cluster import Cluster
from orchestrator.embedding.unmet import is_ready
from orchestrator.kubelet.container_config.builder import ConfigBuilder
from orchestrator.kubelet.container_config.environment import find_container
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.pods.pod import decode_pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.shim_client import PACKAGE_ROOT
from orchestrator.kubelet.runtime.runtime import ContainerConfig, MachineInfo, Sandbox
from orchestrator.kubelet.volumes.local import LocalVolumeDirectories
from orchestrator.kubelet.volumes.sources import VolumeSources
from orchestrator.kubelet.volumes.volumes import PodVolumes
from orchestrator.private_files import write_private_file
from orchestrator.testing.explore import processes
from orchestrator.testing.explore.deployment import launcher
from orchestrator.testing.explore.deployment.adoption import StandIn
from orchestrator.testing.explore.deployment.container import EMPTY_VOLUMES, WITHHELD_VARIABLE, explain_withheld_mount
from orchestrator.testing.explore.deployment.view import plan_view
from orchestrator.testing.explore.errors import ExploreError
from orchestrator.testing.isolation.environment import STARTUP_FOLDER

API_HOSTS = ["kubernetes", "kubernetes.default", "kubernetes.default.svc", "kubernetes.default.svc.cluster.local"]
MACHINE = MachineInfo(4000, 16 * 2**30, 100 * 2**30, "")
"""What the downward API reports for a container without limits."""
REFRESH_SECONDS = 0.5


async def list_pods(cluster: Cluster, stand_in: StandIn) -> list[Object]:
    listing = await cluster.client.list(PODS, stand_in.namespace, labels=format_selector(stand_in.selector))
    pods = [pod for pod in listing.objects() if "deletionTimestamp" not in pod["metadata"]]
    return [pod for pod in pods if _read_deployment_name(pod) == stand_in.name]  # Selectors may overlap.


def _read_deployment_name(pod: Object) -> str:
    return str((controller_of(pod["metadata"]) or {}).get("name", "")).rpartition("-")[0]


async def adopt_pod(cluster: Cluster, stand_in: StandIn, folder: Path) -> OperatorPod:
    """Raises ``ExploreError`` if the Deployment has no ready pod."""
    obj = next(filter(is_ready, await list_pods(cluster, stand_in)), None)
    if obj is None:
        reason = await cluster.why("deployment", stand_in.name, namespace=stand_in.namespace)
        raise ExploreError(f"the pod of the Deployment {stand_in.name} does not start: {reason}")
    pod = OperatorPod(cluster, stand_in, obj, folder)
    processes.add_local_address(pod.address)
    await cluster.system.spawn(VolumeRefresher, pod, name="explore-volumes")
    return pod


class OperatorPod:
    """The files are in ``folder``. As in a pod, an ``emptyDir`` outlasts a restart of the command."""

    def __init__(self, cluster: Cluster, stand_in: StandIn, obj: Object, folder: Path) -> None:
        self.address: str = obj["status"]["podIP"]
        self._folder = folder = folder.resolve()
        self._stand_in, self._pod = stand_in, decode_pod(*encode(obj).parts())
        self._spec = _reduce_spec(obj["spec"], stand_in)
        self._sources = VolumeSources(cluster.client, cluster.system.clock)
        self._volumes = PodVolumes(folder / "pods", self._sources, local=LocalVolumeDirectories(folder, ()))
        node = NodeConfig(obj["spec"]["nodeName"], obj["status"]["hostIP"])
        self._builder = ConfigBuilder(node, MACHINE, self._volumes, self._sources)
        self._sandbox = Sandbox("", self._pod.uid, 0, True, self.address, 0.0)
        self._writing = asyncio.Lock()

    async def write_volumes(self) -> None:
        """Raises ``RuntimeFailure``."""
        async with self._writing:
            self._sources.invalidate_cache()
            await self._volumes.prepare(self._pod, self._spec, self._builder.get_placement(self._pod, self._sandbox))

    async def build_config(self) -> ContainerConfig:
        """Raises ``ExploreError``."""
        try:
            await self.write_volumes()
            obj = {"metadata": {}, "spec": self._spec}
            return await self._builder.build_container_config(
                self._pod, obj, self._stand_in.container, attempt=0, image_id="", sandbox=self._sandbox
            )
        except RuntimeFailure as failure:
            raise ExploreError(
                f"the pod of the Deployment {self._stand_in.name} does not start: {failure.message}"
            ) from failure

    def wrap_command(
        self, command: list[str], config: ContainerConfig, *, kubeconfig: Path, api_port: int
    ) -> list[str]:
        """The command that runs ``command`` in the place of the container."""
        hostname = self._spec.get("hostname") or self._pod.metadata.name
        environment = processes.build_environment(kubeconfig) | {"HOSTNAME": hostname}
        # This folder would hide the files of the ServiceAccount.
        if path := environment.pop("PYTHONPATH", "").removeprefix(STARTUP_FOLDER).removeprefix(os.pathsep):
            environment["PYTHONPATH"] = path
        environment |= {name: value for name, value in config.env if not WITHHELD_VARIABLE.fullmatch(name)}
        environment |= {"KUBERNETES_SERVICE_HOST": HOST, "KUBERNETES_PORT": f"tcp://{HOST}:{api_port}"}
        environment |= dict.fromkeys(("KUBERNETES_SERVICE_PORT", "KUBERNETES_SERVICE_PORT_HTTPS"), str(api_port))
        environment |= dict.fromkeys(("NO_PROXY", "no_proxy"), "*")  # The run's network has no proxy.
        folder = Path(tempfile.mkdtemp(dir=self._folder))
        steps = plan_view(config.mounts, {self._folder, *map(Path, self._stand_in.used_paths)}, folder)
        staging = tempfile.mkdtemp(dir=folder)
        plan = {"staging": staging, "steps": steps, "environment": environment, "hostname": hostname}
        write_private_file(plan_file := folder / "container.json", json.dumps(plan).encode())
        return [sys.executable, "-I", "-S", launcher.__file__, str(PACKAGE_ROOT), str(plan_file), *command]


def _reduce_spec(spec: Object, stand_in: StandIn) -> Object:
    """The part of a pod's spec that applies to the command, which runs as the user."""
    original = find_container(spec, stand_in.container)
    mounts = [
        mount | {"mountPropagation": None}
        for mount in original.get("volumeMounts") or ()
        if not explain_withheld_mount(mount, spec, stand_in.used_paths)
    ]
    volumes = [
        volume if volume.keys().isdisjoint(EMPTY_VOLUMES) else {"name": volume["name"], "emptyDir": {}}
        for volume in spec.get("volumes") or ()
        if any(mount["name"] == volume["name"] for mount in mounts)
    ]
    container = {field: original.get(field) for field in ("name", "image", "env", "envFrom")}
    return spec | {
        "containers": [container | {"args": stand_in.arguments, "volumeMounts": mounts}],
        "volumes": volumes,
        "securityContext": {},
        "hostAliases": [{"ip": HOST, "hostnames": API_HOSTS}, *(spec.get("hostAliases") or ())],
    }


class VolumeRefresher(Actor):
    """Keeps the files current. Some operators write their certificate into a Secret, and wait for its files."""

    def __init__(self, pod: OperatorPod) -> None:
        self._pod = pod

    async def start(self) -> None:
        self.context.task(self._refresh_volumes(), name="refresh")

    async def _refresh_volumes(self) -> None:
        while True:
            await asyncio.sleep(REFRESH_SECONDS)
            with suppress(RuntimeFailure):  # A kubelet, too, keeps the files of a deleted object.
                await self._pod.write_volumes()

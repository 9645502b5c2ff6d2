"""A pod starts, crashes, fails its liveness probe and is deleted, on a real engine and in real time.

Each run has its own API server and kubelet. After its crash, the pod's program ends only by SIGKILL.
"""

import asyncio
import contextlib
import os
import re
import socket
import time

from actors import LoopClock
from orchestrator.client.kinds import NODES, PODS
from orchestrator.client.recorder import EventRecorder
from orchestrator.kubelet.container_config.builder import ConfigBuilder
from orchestrator.kubelet.kubelet import Kubelet
from orchestrator.kubelet.node.heartbeats import HeartbeatScheduler
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.node.registrations import RegistrationLimiter
from orchestrator.kubelet.probes.network_prober import NetworkProber
from orchestrator.kubelet.settings import NodeSettings
from orchestrator.kubelet.volumes.host_volume_manager import HostVolumeManager
from orchestrator.kubelet.volumes.local import LocalVolumeDirectories
from orchestrator.kubelet.volumes.sources import VolumeSources
from orchestrator.kubelet.volumes.volumes import PodVolumes
from tests.apiserver.harness import start_api_server
from tests.e2e.containerd import start_containerd
from tests.e2e.dockerd import start_dockerd
from tests.e2e.failed_calls.engine_calls import FailingContainerd, FailingDocker
from tests.e2e.failed_calls.faults import Injector, Report
from tests.e2e.images import IMAGE, require_docker
from tests.support.contained_exceptions import forbid_contained_exceptions
from tests.support.polling import wait_until

PARALLEL_RUNS = 6
MAX_DELAY_SECONDS = 60
GARBAGE_SECONDS = 60
"""Kubernetes also leaves an exited container that it could not remove to its next garbage collection."""
UNDISTURBED_LIMIT_SECONDS = 120
PROGRAM = """
trap 'echo term >>/out/log' TERM
[ -e /out/sick ] || : >/tmp/susceptible
echo start >>/out/log
if [ ! -e /out/crashed ]; then read line </out/crash; : >/out/crashed; exit 7; fi
while :; do sleep 9999 & wait; done
"""


def build_pod(name, output):
    check = ["sh", "-c", "[ ! -e /tmp/susceptible ] || [ ! -e /out/sick ]"]
    container = {
        "name": "main",
        "image": IMAGE,
        "command": ["sh", "-c", PROGRAM],
        "volumeMounts": [{"name": "out", "mountPath": "/out"}, {"name": "scratch", "mountPath": "/scratch"}],
        "livenessProbe": {"exec": {"command": check}, "periodSeconds": 2, "timeoutSeconds": 60, "failureThreshold": 1},
    }
    volumes = [{"name": "out", "hostPath": {"path": str(output)}}, {"name": "scratch", "emptyDir": {}}]
    spec = {"nodeName": "node-1", "terminationGracePeriodSeconds": 2, "automountServiceAccountToken": False}
    return {"metadata": {"name": name}, "spec": {**spec, "containers": [container], "volumes": volumes}}


class PodLife:
    def __init__(self, engine, folder, fault=None):
        self.injector = Injector(fault, time.monotonic)
        self._folder, self._output = folder, folder / "out"
        self._output.mkdir(parents=True)
        (folder / "pods").mkdir()
        (self._output / "log").touch()
        os.mkfifo(self._output / "crash")
        self._runtime = engine.create_runtime(folder.name, folder / "pods", self.injector)
        self._observer = engine.create_runtime(folder.name, folder / "pods", Injector(None, time.monotonic))
        self._seen = None
        self._name = folder.name  # The seeded API servers of all runs assign the same UID.

    async def run(self, limit_seconds):
        """Returns what went wrong, or ""."""
        try:
            async with start_api_server() as api:
                self._api = api
                await self._start_kubelet()
                started_at = time.monotonic()
                try:
                    async with asyncio.timeout(limit_seconds):
                        await self._play_story()
                    self.seconds = time.monotonic() - started_at
                    async with asyncio.timeout(limit_seconds - self.seconds + GARBAGE_SECONDS):
                        await self._wait_until_empty(self._list_leftovers)
                    self._check_history()
                except (TimeoutError, AssertionError) as error:
                    return f"{error!r} in the step {self._step}: {self._seen}"
                return ""
        finally:
            for pod in await self._observer.pods():
                await self._observer.remove_pod(pod.uid)
            await self._observer.close()

    async def _start_kubelet(self):
        client, runtime = self._api.client, self._runtime
        config = NodeConfig("node-1", settings=NodeSettings(max_restart_seconds=1))
        sources, claims = (
            VolumeSources(client, LoopClock()),
            LocalVolumeDirectories(self._folder / "claims", ["node-1"]),
        )
        volumes = PodVolumes(self._folder / "volumes", sources, local=claims)
        manager = HostVolumeManager(volumes, sources, ConfigBuilder(config, await runtime.machine(), volumes, sources))
        shared = EventRecorder(None), RegistrationLimiter(), HeartbeatScheduler(LoopClock())
        prober = NetworkProber(runtime, config.address)
        await self._api.system.spawn(Kubelet, client, config, runtime, prober, manager, *shared, name="kubelet")
        await wait_until(lambda: self._api.objects(NODES), timeout_seconds=UNDISTURBED_LIMIT_SECONDS)

    async def _play_story(self):
        self.injector.step = "pod"  # Probes and removals overlap the steps, so calls are counted across all steps.
        self._step = "start"
        self._uid = (await self._api.client.create(PODS, build_pod(self._name, self._output), "default"))["metadata"][
            "uid"
        ]
        address = await self._wait_for_attempt(0, None)
        self._step = "crash"
        with (self._output / "crash").open("r+b", buffering=0) as pipe:
            pipe.write(b"\n")
            assert await self._wait_for_attempt(1, 7) == address
        self._step = "probe"
        (self._output / "sick").touch()
        assert await self._wait_for_attempt(2, 137) == address
        self._step = "delete"
        await self._api.client.delete(PODS, self._name, "default")
        await self._wait_until_empty(lambda: self._api.objects(PODS))

    async def _list_leftovers(self):
        return await self._observer.pods() or list(self._folder.glob(f"*/{self._uid}"))

    async def _wait_until_empty(self, list_entries):
        async def is_empty():
            self._seen = await list_entries()
            return not self._seen

        await wait_until(is_empty, timeout_seconds=None, interval_seconds=0.5)

    async def _wait_for_attempt(self, attempt, last_exit_code):
        """Returns the pod's address."""

        async def read_address():
            status = (await self._api.client.get(PODS, self._name, "default"))["status"]
            [container] = self._seen = status.get("containerStatuses", [{}])
            if container.get("ready") and container["restartCount"] >= attempt < self._read_log().count("start"):
                exit_code = container["lastState"].get("terminated", {}).get("exitCode")
                assert (container["restartCount"], exit_code) == (attempt, last_exit_code)
                return status["podIP"]
            return None

        return await wait_until(read_address, timeout_seconds=None, interval_seconds=0.2)

    def _read_log(self):
        return " ".join((self._output / "log").read_text().split())

    def _check_history(self):
        """As in Kubernetes, a signal whose request has failed is sent again, even if the signal had arrived."""
        self._seen, fault = self._read_log(), self.injector.fault
        term = "( term){1,2}" if fault and (fault.mode, fault.call.detail) == ("after", "SIGTERM") else " term"
        assert re.fullmatch(f"start start{term} start{term}", self._seen)
        assert not self._api.system.crashes, "an actor has crashed"


async def sweep_engine(engine, folder, pattern):
    undisturbed = PodLife(engine, folder / "undisturbed")
    problem = await undisturbed.run(UNDISTURBED_LIMIT_SECONDS)
    assert not problem, problem
    report = Report(undisturbed.injector.calls, pattern)
    pending = enumerate(report.faults)

    async def run_pending():
        for index, fault in pending:
            life = PodLife(engine, folder / f"run-{index}", fault)
            problem = await life.run(undisturbed.seconds + MAX_DELAY_SECONDS)
            report.record(fault, life.injector.failed_at is not None, problem)

    await asyncio.gather(*(run_pending() for _ in range(PARALLEL_RUNS)))
    return report


def sweep(runtime, folder, pattern):
    with contextlib.ExitStack() as stack, forbid_contained_exceptions():
        if runtime == "docker":
            dockerd = stack.enter_context(start_dockerd(folder, live_restore=False))
            os.environ["DOCKER_HOST"] = dockerd.url
            require_docker()
            engine = FailingDocker(dockerd)
        else:
            engine = FailingContainerd(stack.enter_context(start_containerd(folder)))
        report = asyncio.run(sweep_engine(engine, folder, pattern))
        leftovers = engine.list_addresses() + [name for _, name in socket.if_nameindex() if name.startswith("veth")]
        assert not leftovers, leftovers
    return report

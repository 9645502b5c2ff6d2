"""Real runtimes whose requests pass an ``Injector``, and lists of what their engines hold."""

import copy
import re
from functools import partial
from pathlib import Path

import aiodocker
from grpclib.const import Status

from orchestrator.kubelet.runtime.cri.bridges import bridge_name
from orchestrator.kubelet.runtime.cri.client import CallFailure
from orchestrator.kubelet.runtime.cri.runtime import CriRuntime
from orchestrator.kubelet.runtime.docker.engine import DockerEngine
from orchestrator.kubelet.runtime.docker.runtime import DockerRuntime
from tests.e2e.failed_calls.faults import MESSAGE


def connect_through(connect, injector):
    client = connect()
    send = client._do_query

    async def send_or_fail(path, method, **options):
        kind = f"{method} {re.sub('(sha256:)?[0-9a-f]{10,}', 'ID', str(path))}"
        signal, response = (options.get("params") or {}).get("signal", ""), None
        try:
            with injector.intercept(aiodocker.DockerError(500, MESSAGE), kind, signal, is_write=method != "GET"):
                response = await send(path, method, **options)
        except aiodocker.DockerError:
            if response is not None:
                response.close()
            raise
        return response

    client._do_query = send_or_fail
    return client


class FailingDocker:
    def __init__(self, dockerd):
        self._dockerd = dockerd
        self._engine = DockerEngine()
        assert self._engine.address.url == dockerd.url

    def create_runtime(self, owner, folder, injector):
        engine = copy.copy(self._engine)  # The copies share the locks that keep Docker from a deadlock.
        engine.connect = partial(connect_through, self._engine.connect, injector)
        return DockerRuntime(owner, folder, engine)

    def list_addresses(self):
        return self._dockerd("network", "inspect", "bridge", "-f", "{{range .Containers}}{{.Name}} {{end}}").split()


class FailingContainerd:
    def __init__(self, containerd):
        self._containerd = containerd

    def create_runtime(self, owner, folder, injector):
        runtime = CriRuntime(owner, folder, self._containerd.socket)
        client = runtime._connected_client
        send = client.call_path

        async def send_or_fail(path, request, reply, **options):
            method = path.rpartition("/")[2]
            signal = "" if method != "StopContainer" else "SIGTERM" if request.timeout else "SIGKILL"
            error = CallFailure(options["reason"], MESSAGE, Status.UNKNOWN)
            with injector.intercept(error, method, signal, is_write=not re.search("^List|Status$|^Version", method)):
                return await send(path, request, reply, **options)

        client.call_path = send_or_fail
        return runtime

    def list_addresses(self):
        leases = Path("/var/lib/cni/networks", f"podium-{bridge_name(str(self._containerd.folder / 'cni'))}")
        return [lease.name for lease in leases.iterdir() if lease.name[0].isdigit()]

"""The surroundings of the operator in one run: the cluster, the credentials, and the start of steps and processes."""

from __future__ import annotations

import datetime
import json
import subprocess
from pathlib import Path
from typing import Any

from orchestrator.apimachinery.errors import StatusError
from orchestrator.cluster.early_listener import ADMIN_GROUPS, open_early_listener
from orchestrator.embedding.cluster import Cluster
from orchestrator.embedding.kind_names import UnknownKind, kind_of_object
from orchestrator.embedding.verbs import get_runtime
from orchestrator.kubelet.runtime.behaviour import read_rule
from orchestrator.pki import certificates
from orchestrator.private_files import write_private_file
from orchestrator.testing.explore import processes
from orchestrator.testing.explore.clock import SkippingClock
from orchestrator.testing.explore.observation import Journal, build_server_type
from orchestrator.testing.explore.scenario import ExploreError, Scenario, Step

NODES = 3
OPERATOR_USER = "podium-operator"


class Testbed:
    """Its methods raise ``ExploreError``. ``user`` is the name under which the operator makes requests."""

    cluster: Cluster

    def __init__(self, scenario: Scenario, folder: Path) -> None:
        self._scenario, self._folder = scenario, folder
        self.user, self._groups = _identify_operator(scenario.service_account)

    async def start(self, journal: Journal, clock: SkippingClock) -> None:
        listener = open_early_listener(self._folder)
        authority = certificates.CertKeyPair.load(self._folder / "pki", "ca")
        assert authority is not None
        client = certificates.make_client_cert(authority, datetime.datetime.now(datetime.UTC), self.user, self._groups)
        server = json.loads(listener.kubeconfig)["clusters"][0]["cluster"]["server"]
        kubeconfig = json.dumps(certificates.build_kubeconfig(server, authority, client))
        write_private_file(self._folder / "operator.kubeconfig", kubeconfig.encode())
        write_private_file(self._folder / "admin.kubeconfig", listener.kubeconfig.encode())
        rules = [read_rule(rule) for rule in self._scenario.behaviours]
        self.cluster = Cluster(NODES, serve=listener, clock=clock, behaviours=rules, normal_events=False)
        get_runtime(self.cluster).http_server_type = build_server_type(journal, self.user)
        await self.cluster.__aenter__()

    async def begin_step(self, step: Step) -> subprocess.Popen[bytes] | None:
        """Returns the process if the step is a command."""
        if step.action == "run":
            return self._start_process(["sh", "-c", step.source], "admin")
        try:
            if step.action == "apply":
                await self.cluster.apply(step.objects)
            for obj in step.objects if step.action == "delete" else ():
                await self.cluster.delete(**locate_object(obj))
        except (StatusError, UnknownKind) as error:
            raise ExploreError(f"cannot {step.action} {step.source}: {error}") from error
        return None

    async def finish_setup(self) -> None:
        namespace, _, name = self._scenario.service_account.rpartition("/")
        if name and await self.cluster.find("serviceaccount", name, namespace=namespace) is None:
            raise ExploreError(f"the setup has no ServiceAccount {name} in the namespace {namespace or 'default'}")

    async def start_operator(self, command: list[str]) -> subprocess.Popen[bytes]:
        return self._start_process(command, "operator")

    async def stop_operator(self, process: subprocess.Popen[bytes]) -> None:
        """``process`` has already ended if a plan has crashed it."""
        if process.returncode is None:
            processes.kill_process(process)

    def read_output(self, role: str) -> str:
        """``role`` is "operator", or "admin" for the commands of the steps."""
        return processes.read_output(self._folder / f"{role}.log")

    def _start_process(self, command: list[str], role: str) -> subprocess.Popen[bytes]:
        kubeconfig, log = self._folder / f"{role}.kubeconfig", self._folder / f"{role}.log"
        try:
            return processes.start_process(command, self._scenario.folder, kubeconfig, log)
        except OSError as error:
            raise ExploreError(f"cannot run {command[0]}: {error.strerror}") from error


def _identify_operator(service_account: str) -> tuple[str, tuple[str, ...]]:
    if not service_account:
        return OPERATOR_USER, ADMIN_GROUPS
    namespace, _, name = service_account.rpartition("/")
    group = f"system:serviceaccounts:{namespace or 'default'}"
    return f"system:serviceaccount:{namespace or 'default'}:{name}", ("system:serviceaccounts", group)


def locate_object(obj: dict[str, Any]) -> dict[str, Any]:
    """The arguments by which a verb of the cluster finds the object of a manifest."""
    kind, group = obj["kind"].lower(), obj["apiVersion"].rpartition("/")[0]
    what = kind if kind_of_object(obj) else f"{kind}.{group}"
    return {"what": what, "name": obj["metadata"]["name"], "namespace": obj["metadata"].get("namespace", "")}

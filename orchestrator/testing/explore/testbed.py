"""The surroundings of the operator in one run: the cluster, the credentials, and the start of steps and processes."""

import asyncio
import datetime
import json
import os
import re
import subprocess
from pathlib import Path
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.cluster.early_listener import ADMIN_GROUPS, open_early_listener
from orchestrator.embedding.cluster import Cluster
from orchestrator.embedding.errors import NoSuchServiceAccount
from orchestrator.embedding.https_setup import set_kubeconfig_namespace
from orchestrator.embedding.kind_names import UnknownKind, kind_of_object
from orchestrator.embedding.service_accounts import ServiceAccount, build_account_kubeconfig
from orchestrator.embedding.verbs import get_runtime
from orchestrator.kubelet.runtime.behaviour import DEFAULT_RULES, JOB_LABEL, Behaviour, Rule, read_rule
from orchestrator.pki import certificates
from orchestrator.private_files import write_private_file
from orchestrator.testing.explore import processes
from orchestrator.testing.explore.deployment.pod import OperatorPod, adopt_pod, list_pods
from orchestrator.testing.explore.deployment.webhooks import ADMISSION_KINDS, HTTPS_PORT
from orchestrator.testing.explore.errors import ExploreError
from orchestrator.testing.explore.installation import get_group
from orchestrator.testing.explore.playing.clock import SkippingClock
from orchestrator.testing.explore.playing.observation import Journal
from orchestrator.testing.explore.playing.server import build_server_type
from orchestrator.testing.explore.scenario import Scenario
from orchestrator.testing.explore.sources import Step

POLL_SECONDS = 0.05
POD_POLLS = 100
LISTEN_SECONDS = 30.0
"""How long an operator may be idle before it serves its webhooks."""
MAX_LISTEN_SECONDS = 180.0
WEBHOOK_FAILURE = re.compile("failed calling webhook|conversion webhook for")
NODES = 3
OPERATOR_USER = "podium-operator"
JOB_RULES = (
    *(rule for rule in DEFAULT_RULES if rule.label != JOB_LABEL),
    Rule(Behaviour(start_seconds=10), label=JOB_LABEL),
)
"""A Job that ended at once could be gone, by its TTL, before the operator has looked at it."""


class Testbed:
    """Its methods raise ``ExploreError``. ``user`` is the name under which the operator makes requests."""

    cluster: Cluster

    def __init__(self, scenario: Scenario, folder: Path) -> None:
        self._scenario, self._folder = scenario, folder
        self._account = ServiceAccount.parse(scenario.service_account) if scenario.service_account else None
        self.user = self._account.user if self._account else OPERATOR_USER
        self._pod: OperatorPod | None = None
        self._operator: subprocess.Popen[bytes] | None = None
        self._is_set_up = False
        self._postponed: list[tuple[Step, Object]] = []
        """The writes that wait for the operator's next start, because they need its webhooks."""

    async def start(self, journal: Journal, clock: SkippingClock) -> None:
        stand_in = self._scenario.stand_in
        # Some clients in a pod ignore the environment, and connect to https://kubernetes.default.svc.
        listener = open_early_listener(self._folder, HTTPS_PORT if stand_in and HTTPS_PORT not in stand_in.ports else 0)
        self._api_port = listener.listener.getsockname()[1]
        self._server = json.loads(listener.kubeconfig)["clusters"][0]["cluster"]["server"]
        write_private_file(self._folder / "admin.kubeconfig", listener.kubeconfig.encode())
        rules = [*map(read_rule, self._scenario.behaviours), *JOB_RULES]
        self.cluster = Cluster(NODES, serve=listener, clock=clock, behaviours=rules, normal_events=False)
        get_runtime(self.cluster).http_server_type = build_server_type(journal, self.user)
        await self.cluster.__aenter__()

    async def begin_step(self, step: Step) -> subprocess.Popen[bytes] | None:
        """Returns the process if the step is a command."""
        if step.action == "run":
            return self._start_process(["sh", "-c", step.source], "admin")
        for obj in step.objects:
            await self._write_object(step, obj)
        return None

    async def _write_object(self, step: Step, obj: Object) -> None:
        if self._postponed and self._is_set_up:
            self._postponed.append((step, obj))
            return
        if obj["kind"] in ADMISSION_KINDS and not self._is_set_up:
            await self._wait_for_pod()
        try:
            await (self.cluster.delete(**locate_object(obj)) if step.action == "delete" else self.cluster.apply(obj))
        except (StatusError, UnknownKind) as error:
            is_absent = isinstance(error, UnknownKind) and get_group(obj) in self._scenario.absent_groups
            if WEBHOOK_FAILURE.search(str(error)) and self._awaits_operator():
                self._postponed.append((step, obj))
            elif self._is_set_up or not is_absent:
                raise ExploreError(f"cannot {step.action} {step.source}: {error}") from error

    def _awaits_operator(self) -> bool:
        """Whether the operator is about to start: after the setup, or after the crash of a plan."""
        has_crashed = self._operator is not None and self._operator.returncode is not None
        return self._scenario.stand_in is not None and (has_crashed or not self._is_set_up)

    async def _wait_for_pod(self) -> None:
        """Give the Deployment time to create its pod, which the operator's own webhook could not admit yet."""
        stand_in = self._scenario.stand_in
        if stand_in and await self.cluster.find("deployment", stand_in.name, namespace=stand_in.namespace):
            for _ in range(POD_POLLS):
                if await list_pods(self.cluster, stand_in):
                    return
                await asyncio.sleep(POLL_SECONDS)

    async def finish_setup(self) -> None:
        self._is_set_up = True
        write_private_file(self._folder / "operator.kubeconfig", (await self._build_kubeconfig()).encode())
        if self._scenario.stand_in:
            self._pod = await adopt_pod(self.cluster, self._scenario.stand_in, self._folder)

    async def _build_kubeconfig(self) -> str:
        authority = certificates.CertKeyPair.load(self._folder / "pki", "ca")
        assert authority is not None
        client = certificates.make_client_cert(
            authority, datetime.datetime.now(datetime.UTC), OPERATOR_USER, ADMIN_GROUPS
        )
        kubeconfig = json.dumps(certificates.build_kubeconfig(self._server, authority, client))
        if (account := self._account) is None:
            return kubeconfig
        if self._scenario.stand_in:
            kubeconfig = set_kubeconfig_namespace(kubeconfig, account.namespace)
        try:
            return await build_account_kubeconfig(self.cluster.client, kubeconfig, account)
        except NoSuchServiceAccount as error:
            message = f"the setup has no ServiceAccount {account.name} in the namespace {account.namespace}"
            raise ExploreError(message) from error

    async def start_operator(self, command: list[str]) -> subprocess.Popen[bytes]:
        """With ``--deployment``, this returns when the operator serves its webhooks or has ended."""
        if self._pod is None or self._scenario.stand_in is None:
            return self._start_process(command, "operator")
        config, kubeconfig = await self._pod.build_config(), self._folder / "operator.kubeconfig"
        if command == self._scenario.command:  # An older version may not know the arguments.
            command = [*command, *config.args]
        command = self._pod.wrap_command(command, config, kubeconfig=kubeconfig, api_port=self._api_port)
        self._operator = process = self._start_process(command, "operator")
        for port in self._scenario.stand_in.webhook_ports:
            await self._wait_for_port(process, self._pod.address, port)
        postponed, self._postponed = self._postponed, []
        for step, obj in postponed:
            await self._write_object(step, obj)
        return process

    async def _wait_for_port(self, process: subprocess.Popen[bytes], address: str, port: int) -> None:
        seconds = idle_seconds = 0.0
        while process.poll() is None and not processes.is_listening(address, port):
            await asyncio.sleep(POLL_SECONDS)
            seconds += POLL_SECONDS
            idle_seconds += 0.0 if processes.has_runnable_descendant(os.getpid()) else POLL_SECONDS
            if idle_seconds > LISTEN_SECONDS or seconds > MAX_LISTEN_SECONDS:
                output = processes.format_last_lines(self.read_output("operator"))
                raise ExploreError(
                    f"the operator does not serve its webhooks on 0.0.0.0:{port}; its last output:{output}"
                )

    async def stop_operator(self, process: subprocess.Popen[bytes]) -> None:
        """``process`` has already ended if a plan has crashed it."""
        self._operator = None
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


def locate_object(obj: dict[str, Any]) -> dict[str, Any]:
    """The arguments by which a verb of the cluster finds the object of a manifest."""
    kind, group = obj["kind"].lower(), obj["apiVersion"].rpartition("/")[0]
    what = kind if kind_of_object(obj) else f"{kind}.{group}"
    return {"what": what, "name": obj["metadata"]["name"], "namespace": obj["metadata"].get("namespace", "")}

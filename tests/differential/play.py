"""Plays a scenario on a control plane. Each step is observed twice: before the kubelets react, and at its end."""

from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Protocol

from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.kinds import (
    JOBS,
    NODES,
    PODS,
    REPLICASETS,
    REPLICATIONCONTROLLERS,
    RESOURCEQUOTAS,
    STATEFULSETS,
    Kind,
)
from tests.differential.actions import User
from tests.differential.kubelets import Kubelets
from tests.differential.scenario import COMPARED_KINDS, Object, Scenario, Step
from tests.differential.state import RETRY_LABEL, Normalizer, State

MAX_KUBELET_ROUNDS = 20
"""A step ends after this many rounds even if pods are still being replaced, which can go on forever."""
JOB_BACKOFF_SECONDS = 10.0
MAX_JOB_FAILURES = 4
"""No generated Job goes on after more failures in a row."""


class ControlPlane(Protocol):
    """The part of a control plane that belongs to one scenario."""

    client: Client
    namespace: str

    async def list_objects(self, kind: Kind) -> list[Object]: ...

    async def settle(self) -> None:
        """Wait until the control plane is idle."""

    async def wait(self, seconds: float) -> None:
        """Let at least this much time pass, and wait until the scenario's objects have stopped changing."""


def describe_observation(scenario: Scenario, number: int) -> str:
    step_number, is_final = divmod(number, 2)
    moment = "at the end" if is_final else "before the kubelets react"
    return f"step {step_number} ({scenario.steps[step_number].title}), {moment}"


class Player:
    def __init__(self, scenario: Scenario, plane: ControlPlane, began: float) -> None:
        self.scenario = scenario
        self.plane = plane
        self.kubelets = Kubelets(plane.client, began)
        self.normalizer = Normalizer(began)
        self.user = User(plane, self.kubelets, self.normalizer)
        self.job_failures: dict[str, int] = {}
        self.retries = 0

    async def play(self) -> AsyncIterator[State]:
        for step in self.scenario.steps:
            responses = await self.user.perform_actions(step.actions)
            await self.settle()
            await self.plane.wait(max(step.wait_seconds, self.scenario.timer_seconds))
            await self.wait_for_job_backoff(step)
            yield await self.observe(hide_daemon_nodes=True) | {"responses": responses}
            if await self.run_kubelets():
                await self.plane.wait(self.scenario.timer_seconds)
                while await self.run_kubelets() in range(1, MAX_KUBELET_ROUNDS):
                    await self.plane.wait(self.scenario.timer_seconds)
            yield await self.observe(hide_daemon_nodes=step.ends_in_daemon_rollout)

    async def run_kubelets(self) -> int:
        """Let the kubelets and the control plane take turns. Returns the number of rounds."""
        for rounds in range(MAX_KUBELET_ROUNDS):
            node_names = {node["metadata"]["name"] for node in await self.plane.list_objects(NODES)}
            if not await self.kubelets.sync_pods(await self.plane.list_objects(PODS), node_names):
                return rounds
            await self.settle()
        return MAX_KUBELET_ROUNDS

    async def settle(self) -> None:
        """Under a quota, refused creations are retried after a delay that grows with real time. A label ends it."""
        await self.plane.settle()
        if not await self.plane.list_objects(RESOURCEQUOTAS):
            return
        self.retries += 1
        document = {"metadata": {"labels": {RETRY_LABEL: str(self.retries)}}}
        for kind in (REPLICASETS, REPLICATIONCONTROLLERS, STATEFULSETS, JOBS):
            for obj in await self.plane.list_objects(kind):
                with suppress(StatusError):
                    await self.plane.client.patch(kind, obj["metadata"]["name"], self.plane.namespace, document)
        await self.plane.settle()

    async def wait_for_job_backoff(self, step: Step) -> None:
        """A Job's back-off after a deleted pod starts at the deletion, which the kubelets cannot move into the past."""
        for job in await self.plane.list_objects(JOBS):
            status, uid = job["status"], job["metadata"]["uid"]
            failures = status.get("failed", 0) + len(status.get("uncountedTerminatedPods", {}).get("failed", []))
            has_new_failure = failures > self.job_failures.get(uid, 0) and step.actions[0]["do"] != "end_pod"
            self.job_failures[uid] = failures
            is_running = all(condition["status"] != "True" for condition in status.get("conditions", []))
            if is_running and "backoffLimitPerIndex" in job["spec"] and status.get("terminating"):
                await self.plane.wait(2 * JOB_BACKOFF_SECONDS + 1)
            elif is_running and has_new_failure:
                await self.plane.wait(JOB_BACKOFF_SECONDS * 2 ** (min(failures, MAX_JOB_FAILURES) - 1) + 1)
            elif is_running and "podFailurePolicy" in job["spec"] and step.title == "delete a node":
                # Failures that the policy ignores cause a back-off too, but the status does not count them.
                await self.plane.wait(JOB_BACKOFF_SECONDS * 2 ** (MAX_JOB_FAILURES - 1) + 1)

    async def observe(self, *, hide_daemon_nodes: bool) -> State:
        objects = {kind.kind: await self.plane.list_objects(kind) for kind in COMPARED_KINDS}
        return self.normalizer.normalize_state(objects, hide_daemon_nodes=hide_daemon_nodes)

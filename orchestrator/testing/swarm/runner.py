"""Executes a scenario on a cluster: each step at its time, and each of the user's actions until it is acknowledged."""

from collections.abc import Awaitable, Callable, Sequence
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import CONFIGMAPS, PODS
from orchestrator.cluster.identities import build_node_identity
from orchestrator.controllers.registry import CONTROLLERS
from orchestrator.embedding import faults
from orchestrator.embedding.cluster import Cluster
from orchestrator.embedding.plan import KillOne
from orchestrator.testing.swarm.cluster import SwarmCluster
from orchestrator.testing.swarm.ledger import AcknowledgedWrite
from orchestrator.testing.swarm.manifests import (
    build_crowded_manifests,
    build_tight_manifests,
    build_workload_manifests,
)
from orchestrator.testing.swarm.scenario import (
    Action,
    CompactAndCut,
    DeletePod,
    FailStarts,
    IsolateMember,
    KillInformer,
    KillWriter,
    LoseMember,
    ReconnectMembers,
    Remove,
    Replace,
    Scale,
    Scenario,
    ScenarioWorkload,
    Update,
    Write,
)

BUSY_CONTROLLERS = (
    *("deployment", "replicaset", "statefulset", "daemonset", "job", "endpointslice", "garbage-collector"),
    *("node-lifecycle", "taint-eviction", "resourcequota"),
)
"""Controllers that write in every scenario."""
REPLACE_SECONDS = 5.0
"""How long the user waits until a deleted workload is gone, before creating it again."""
SCHEDULER_PATHS = ("control-plane/scheduler", "control-plane/scheduler/leader")
"""The path of the scheduler, without and with leader election."""
RETRY_SECONDS = 0.25
USER_SECONDS = 300.0
"""A user's action that is not acknowledged within this time is a violation."""


class ScenarioRunner:
    """Runs ``scenario`` on ``cluster``. ``wanted`` are the workloads that the user asked for, ``acknowledged`` the
    writes that the server confirmed."""

    def __init__(self, cluster: SwarmCluster, scenario: Scenario) -> None:
        self._cluster = cluster
        self._scenario = scenario
        self.wanted: dict[str, ScenarioWorkload] = {}
        self.acknowledged: list[AcknowledgedWrite] = []
        self.violations: list[str] = []

    async def run(self) -> None:
        clock = self._cluster.clock
        began = clock.monotonic()
        extra = build_tight_manifests() if self._scenario.tight else []
        extra += build_crowded_manifests(self._scenario.nodes) if self._scenario.crowded else []
        for obj in extra:
            await self._retry_until_acknowledged(lambda contact, obj=obj: contact.apply(obj))  # type: ignore[misc]
        for desired in self._scenario.workloads:
            await self._apply_workload(desired)
        for step in self._scenario.steps:
            await clock.sleep(max(began + step.at - clock.monotonic(), 0.0))
            await self._perform_action(step.act)
        await clock.sleep(max(began + self._scenario.seconds - clock.monotonic(), 0.0))
        await self._end_faults()

    async def _end_faults(self) -> None:
        """End all faults and restore power."""
        self._cluster.reconnect()
        await self._cluster.inject_fault(faults.Heal())
        for member in list(self._cluster.members.values()):
            for name in sorted(member.off):
                await member.do(faults.PowerOn(name))
        await self._cluster.wait_until_started()

    async def _perform_action(self, action: Action) -> None:
        match action:
            case Scale(name=name, replicas=replicas):
                await self._update_workload(name, replicas=replicas)
            case Update(name=name, version=version):
                await self._update_workload(name, version=version)
            case Remove(name=name, propagation=propagation):
                desired = self.wanted.pop(name, None)
                if desired is not None:
                    await self._retry_until_acknowledged(
                        lambda contact: contact.delete(desired.kind, desired.name, propagation=propagation)
                    )
            case Replace(name=name, propagation=propagation):
                await self._recreate_workload(name, propagation)
            case DeletePod(share=share, force=force):
                await self._retry_until_acknowledged(lambda contact: _delete_pod(contact, share, force))
            case Write(name=name, value=value):
                await self._write_config_map(name, value)
            case _:
                await self._inject_fault(action)

    async def _inject_fault(self, action: Action) -> None:
        cluster = self._cluster
        match action:
            case KillOne(share=share):
                await cluster.kill(*_pick_by_fraction(share, cluster.list_killable_actors()))
            case KillInformer(share=share):
                informers = [
                    (number, path) for number, path in cluster.list_killable_actors() if path.startswith("informers/")
                ]
                if informers:
                    await cluster.kill(*_pick_by_fraction(share, informers))
            case FailStarts(share=share, times=times):
                prefixes = ("informers/", "nodes/")
                candidates = [
                    (number, path) for number, path in cluster.list_killable_actors() if path.startswith(prefixes)
                ]
                if candidates:
                    number, path = _pick_by_fraction(share, candidates)
                    await cluster.members[number].do(faults.FailStarts(path, times))
            case KillWriter(share=share, lag=lag):
                writers = [
                    (number, path, user)
                    for number, path in cluster.list_killable_actors()
                    if (user := get_actor_user(path))
                ]
                if writers:
                    await cluster.crash_after_write(*_pick_by_fraction(share, writers))
                    await cluster.inject_fault(faults.Lag(lag, "*"))
            case CompactAndCut(resource=resource):
                await cluster.inject_fault(faults.CutWatches(resource))
                await cluster.inject_fault(faults.Compact())
            case LoseMember(share=share, leader=leader):
                if cluster.are_all_members_connected():
                    await cluster.power_off_member(self._choose_member(share, leader))
            case IsolateMember(share=share, leader=leader):
                if cluster.are_all_members_connected():
                    cluster.isolate(self._choose_member(share, leader))
            case ReconnectMembers():
                cluster.reconnect()
            case _:
                await cluster.inject_fault(action)  # type: ignore[arg-type]

    def _choose_member(self, share: float, leader: bool) -> int:
        leading = self._cluster.leaders("controllers") if leader else []
        return leading[0] if leading else _pick_by_fraction(share, sorted(self._cluster.members))

    async def _update_workload(self, name: str, **changes: Any) -> None:
        desired = self.wanted.get(name)
        if desired is None or desired.kind == "Job" or (desired.kind == "DaemonSet" and "replicas" in changes):
            return
        await self._apply_workload(msgspec.structs.replace(desired, **changes))

    async def _recreate_workload(self, name: str, propagation: str) -> None:
        """Delete a workload and create it again as soon as it is gone.

        Skipped with several control planes: one of them may still apply the earlier delete.
        """
        desired = self.wanted.get(name)
        if desired is None or self._scenario.members > 1:
            return
        del self.wanted[name]
        await self._retry_until_acknowledged(
            lambda contact: contact.delete(desired.kind, desired.name, propagation=propagation)
        )
        clock = self._cluster.clock
        end = clock.monotonic() + REPLACE_SECONDS
        while clock.monotonic() < end:
            if await self._retry_until_acknowledged(lambda contact: contact.find(desired.kind, desired.name)) is None:
                await self._apply_workload(desired)
                return
            await clock.sleep(RETRY_SECONDS)

    async def _apply_workload(self, desired: ScenarioWorkload) -> None:
        self.wanted[desired.name] = desired
        for obj in build_workload_manifests(desired):
            await self._retry_until_acknowledged(lambda contact, obj=obj: contact.apply(obj))  # type: ignore[misc]

    async def _write_config_map(self, name: str, value: str) -> None:
        obj: Object = {
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": name, "namespace": "default"},
            "data": {"value": value},
        }
        written = await self._retry_until_acknowledged(
            lambda contact: contact.client.apply(CONFIGMAPS, obj, manager="ledger")
        )
        if written is not None:
            revision = int(written["metadata"]["resourceVersion"])
            self.acknowledged.append(AcknowledgedWrite(f"{CONFIGMAPS.prefix}default/{name}", revision, value))

    async def _retry_until_acknowledged[T](self, action: Callable[[Cluster], Awaitable[T]]) -> T | None:
        """Repeat ``action`` until a server acknowledges it. A rejected request of the user is a violation."""
        clock = self._cluster.clock
        end = clock.monotonic() + USER_SECONDS
        reason = ""
        while clock.monotonic() < end:
            try:
                return await action(self._cluster.current_member)
            except TransportError as failure:
                reason = str(failure)
            except StatusError as error:
                reason = str(error)
                if error.code == 404:
                    return None
                if error.code < 500 and error.code not in (409, 429):
                    self.violations.append(f"the user was refused: {error}")
                    return None
            self._cluster.switch_member()
            await clock.sleep(RETRY_SECONDS)
        self.violations.append(f"the user was not answered within {USER_SECONDS:g} s: {reason}")
        return None


async def _delete_pod(contact: Cluster, share: float, force: bool) -> None:
    pods = (await contact.client.list(PODS, "default")).objects()
    if pods:
        chosen = _pick_by_fraction(share, pods)["metadata"]
        owners = [owner["kind"] for owner in chosen.get("ownerReferences") or ()]
        options = {"grace_seconds": 0} if force and "StatefulSet" not in owners else {}
        await contact.client.delete(PODS, chosen["name"], "default", **options)


def _pick_by_fraction[T](fraction: float, items: Sequence[T]) -> T:
    return items[int(fraction * len(items))]


def get_actor_user(path: str) -> str:
    """The user as which the actor at ``path`` writes; "" for actors that write little or are not worth a fault."""
    parent, _, name = path.rpartition("/")
    if parent.startswith("control-plane/controllers"):
        return next(
            (entry.identity.user for entry in CONTROLLERS if entry.name == name and name in BUSY_CONTROLLERS), ""
        )
    if parent == "nodes" and name.endswith("-1"):
        return build_node_identity(name).user
    return "system:kube-scheduler" if path in SCHEDULER_PATHS else ""

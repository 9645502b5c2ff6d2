"""Decides when a ``FailPod`` strikes: an actor for each fault watches the pods that the fault selects."""

import asyncio
import math
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from fnmatch import fnmatchcase

from actors import ActorError
from orchestrator.apimachinery.encoded import Object, decode_parts
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Listing
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import NAMESPACES, PODS
from orchestrator.client.reflector import Reflector, WatchQuery
from orchestrator.embedding.errors import NoSuchNode
from orchestrator.embedding.faults import STREAM_EFFECTS, FailPod
from orchestrator.embedding.injection.pod_effects import PodEffects
from orchestrator.store.protocol import Event

RETRY_SECONDS = 0.1
"""The pause before an effect is tried again, for example because the pod has no open stream yet."""
STREAM_WAIT_SECONDS = 20.0
"""While a fault waits for a stream, automatic time does not jump for this long, or the pod would end first."""
REPEATABLE_EFFECTS = ("oom-kill", *STREAM_EFFECTS)
"""The effects that can hit the same pod again."""


@dataclass
class ArmedPodFault:
    """A fault that waits for pods. This record outlives a restart of the fault's actor."""

    fault: FailPod
    hits: int = 0
    awaits_stream_until: float = 0.0
    is_healed: bool = False
    stop_trigger: Callable[[], None] = lambda: None
    spent_uids: set[str] = field(default_factory=set)
    """The pods that the fault has hit and cannot hit again."""

    @property
    def is_over(self) -> bool:
        return self.is_healed or self.hits >= (self.fault.times or math.inf)


def selects_pod(fault: FailPod, pod: Object) -> bool:
    """Whether name and phase match. The API server applies the label selector."""
    metadata = pod["metadata"]
    if "deletionTimestamp" in metadata or pod.get("status", {}).get("phase") != fault.phase:
        return False
    if "/" in fault.pod:
        return fnmatchcase(f"{metadata['namespace']}/{metadata['name']}", fault.pod)
    return metadata["namespace"] != "kube-system" and fnmatchcase(metadata["name"], fault.pod)


class PodFaultTrigger(Reflector):
    """Runs a timer for each selected pod, and stops when its fault is over."""

    def __init__(self, armed: ArmedPodFault, effects: PodEffects) -> None:
        super().__init__(effects.client)
        self._armed, self._fault = armed, armed.fault
        self._effects = effects
        self._pods: dict[str, Object] = {}
        self._timed_uids: set[str] = set()
        self._pending_recoveries = 0
        self._turn = asyncio.Lock()

    async def start(self) -> None:
        """A fault without a delay has hit the existing pods when the start returns."""
        self._armed.stop_trigger = self.context.stop
        if not self._fault.after:
            with suppress(StatusError, TransportError):  # The watch tries again.
                for pod in (await self._client.list(PODS, labels=self._fault.selector)).objects():
                    if selects_pod(self._fault, pod) and await self._is_in_active_namespace(pod):
                        await self._try_hit(pod)
        await super().start()

    def _build_watch_query(self) -> WatchQuery:
        return WatchQuery(PODS, labels=self._fault.selector)

    async def _replace_objects(self, listing: Listing) -> None:
        self._pods.clear()
        for pod in listing.objects():
            self._update_pod(pod, is_deleted=False)

    def _apply_watch_events(self, events: list[Event]) -> None:
        for event in events:
            metadata, status, rest = event.value.parts
            self._update_pod(decode_parts(metadata, status, rest, event.value.mod_revision), is_deleted=event.deleted)

    def _update_pod(self, pod: Object, *, is_deleted: bool) -> None:
        uid = pod["metadata"]["uid"]
        if is_deleted or not selects_pod(self._fault, pod):
            self._pods.pop(uid, None)
            self._armed.spent_uids.discard(uid)
            return
        self._pods[uid] = pod
        if uid not in self._timed_uids:
            self._timed_uids.add(uid)
            self.context.task(self._hit_when_due(uid, pod), f"fault of pod {uid}")

    async def _hit_when_due(self, uid: str, pod: Object) -> None:
        await self._sleep_until_due(self._fault.after)
        is_active = await self._is_in_active_namespace(pod)
        while is_active and uid in self._pods and uid not in self._armed.spent_uids and not self._armed.is_over:
            if await self._try_hit(self._pods[uid]):
                await self._sleep_until_due(max(self._fault.after, RETRY_SECONDS))
            else:
                await self.context.clock.sleep(RETRY_SECONDS)
        self._timed_uids.discard(uid)

    async def _sleep_until_due(self, seconds: float) -> None:
        await self.context.clock.sleep(seconds)
        if self._fault.effect in STREAM_EFFECTS:
            self._armed.awaits_stream_until = self.context.clock.monotonic() + STREAM_WAIT_SECONDS

    async def _is_in_active_namespace(self, pod: Object) -> bool:
        """In a shared cluster, the pods that the previous test has left must not use up the fault."""
        try:
            namespace = await self._client.get(NAMESPACES, pod["metadata"]["namespace"])
        except StatusError, TransportError:
            return True
        return "deletionTimestamp" not in namespace["metadata"]

    async def _try_hit(self, pod: Object) -> bool:
        async with self._turn:
            try:
                if self._armed.is_over or not await self._effects.apply_effect(self._fault, pod):
                    return False
            except StatusError, TransportError, ActorError, NoSuchNode:  # such as a budget that refuses an eviction
                return False
            self._armed.hits += 1
            self._armed.awaits_stream_until = 0.0
        if self._fault.effect not in REPEATABLE_EFFECTS:
            self._armed.spent_uids.add(pod["metadata"]["uid"])
        self._pending_recoveries += 1
        self.context.task(self._recover_and_stop(pod), "recovery")
        return True

    async def _recover_and_stop(self, pod: Object) -> None:
        await self._effects.complete_effect(pod)
        if self._fault.seconds:
            await self.context.clock.sleep(self._fault.seconds)
            await self._effects.restore_node(self._fault, pod)
        self._pending_recoveries -= 1
        if self._armed.is_over and not self._pending_recoveries:
            self.context.stop()

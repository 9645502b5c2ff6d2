"""Has drivers prepare a claim before its first pod starts on the node, and unprepare it after its last pod has ended.

A pod neither reports its end nor disappears before that, because the control plane would give its devices to another
pod.
"""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from weakref import WeakValueDictionary

from actors import Clock
from actors.patterns.tasks import BackgroundTasks
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import RESOURCECLAIMS
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.dra.cdi import CdiSpecs
from orchestrator.kubelet.dra.drivers import DraDriverRegistry
from orchestrator.kubelet.dra.ledger import ClaimLedger, ClaimRecord, PreparedDevice
from orchestrator.kubelet.dra.plugin import DraPlugin
from orchestrator.kubelet.dra.references import PREPARE, UNPREPARE, list_claim_uses, read_claim
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.runtime.errors import ClaimFailure, RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Notify
from orchestrator.kubelet.state_file import load_state, save_state
from orchestrator.kubelet.status.phase import is_terminal

RETRY_SECONDS = 5.0

UNPREPARING = BackgroundWork(
    "dra-unprepare",
    "the devices of an ended pod are not released",
    "check the pods of the DRA driver and their logs",
    expiry_seconds=120,
)


class ClaimManager:
    """The ResourceClaims of one node, which stores its records in ``folder``."""

    def __init__(self, client: Client, node: str, clock: Clock, folder: Path) -> None:
        self.notify: Notify = lambda uid: None
        """Called with the UID of a pod whose status may have changed."""
        self.drivers = DraDriverRegistry(client, node, clock, folder / "dra-drivers.json", self._notify_all)
        self.cdi = CdiSpecs(KubeletRoot(folder))
        self._client = client
        self._clock = clock
        self._file = folder / "dra-claims.json"
        self._ledger = load_state(ClaimLedger, self._file)
        self._prepared: set[str] = set()
        """The UIDs of the claims that are certainly prepared. They are not stored, because a reboot undoes the work."""
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._releasing: set[str] = set()
        self._tasks = BackgroundTasks()

    async def close(self) -> None:
        await self._tasks.close()
        await self.drivers.close()
        self._releasing.clear()

    def list_pod_uids(self) -> set[str]:
        return {uid for claim in self._ledger.claims.values() for uid in claim.pods}

    def list_cdi_devices(self, pod_uid: str, container: str) -> list[str]:
        uses = self._ledger.list_uses(pod_uid, container)
        return [name for _, devices in uses for device in devices for name in device.cdi_devices]

    async def prepare(self, pod: Pod, spec: Object) -> None:
        """Prepare all claims of a pod, also those that no container uses. Raises ``ClaimFailure``."""
        try:
            await self._prepare_claims(pod, spec)
        except (RuntimeFailure, StatusError, TransportError, OSError) as failure:
            raise ClaimFailure("prepare", failure) from failure

    async def _prepare_claims(self, pod: Pod, spec: Object) -> None:
        if not (uses := list_claim_uses(pod, spec)):
            return
        claims = [
            read_claim(pod, await self._client.get(RESOURCECLAIMS, name, pod.metadata.namespace)) for name in uses
        ]
        async with self._lock(claims):
            claims = [self._find_record(claim) for claim in claims]
            # Nothing is recorded for a missing driver, so that the pod can be deleted without the driver.
            batches = self._group_by_plugin(PREPARE, [claim for claim in claims if claim.uid not in self._prepared])
            for claim in claims:
                self._ledger.claims[claim.key], claim.pods[pod.uid] = claim, uses[claim.name]
            save_state(self._ledger, self._file)
            for plugin, batch in batches.items():
                await _prepare_batch(plugin, batch)
                save_state(self._ledger, self._file)
            self._prepared.update(claim.uid for claim in claims)

    def _find_record(self, claim: ClaimRecord) -> ClaimRecord:
        known = self._ledger.claims.get(claim.key, claim)
        if known.uid != claim.uid:
            text = f"old ResourceClaim with same name {known.name} and different UID {known.uid} still exists"
            raise RuntimeFailure("ClaimFailed", f"{text} (previous pod force-deleted?!)")
        return known

    async def release(self, pod_uid: str) -> None:
        """Unprepare the claims that no other pod uses. Raises ``ClaimFailure``."""
        async with self._lock(self._ledger.list_claims(pod_uid)):
            if not (claims := self._ledger.list_claims(pod_uid)):
                return
            unused = [claim for claim in claims if len(claim.pods) == 1]
            self._prepared.difference_update(claim.uid for claim in unused)
            try:
                for plugin, batch in self._group_by_plugin(UNPREPARE, unused).items():
                    await plugin.call(UNPREPARE, batch)
                for claim in claims:
                    del claim.pods[pod_uid]
                for claim in unused:
                    del self._ledger.claims[claim.key]
                save_state(self._ledger, self._file)
            except (RuntimeFailure, OSError) as failure:
                raise ClaimFailure("unprepare", failure) from failure

    def update_status(self, pod: Pod, status: Object, *, is_running: bool) -> None:
        """Add the health of the pod's devices. If the pod has ended, hold back its phase and release its claims."""
        if not self._ledger.list_claims(pod.uid):
            return
        if status.get("phase") in ("Succeeded", "Failed") and not is_running and pod.uid not in self._releasing:
            self._releasing.add(pod.uid)
            self._tasks.start(self._release_with_retries(pod), f"claims of {pod.title}")
        if is_terminal(pod):
            return
        if status.get("phase") in ("Succeeded", "Failed"):
            status["phase"] = pod.status.get("phase") or "Pending"
        for container in status.get("containerStatuses", ()):
            for use, devices in self._ledger.list_uses(pod.uid, container["name"]):
                if use.status_name and devices:
                    health = {device.resource_id: self.drivers.describe_health(device) for device in devices}
                    entry = {"name": use.status_name, "resources": list(health.values())}
                    container.setdefault("allocatedResourcesStatus", []).append(entry)

    async def _release_with_retries(self, pod: Pod) -> None:
        while self._ledger.list_claims(pod.uid):
            try:
                await self.release(pod.uid)
            except ClaimFailure as failure:
                UNPREPARING.report_failure(failure.message, subject=pod.title)
                await self._clock.sleep(RETRY_SECONDS)
        UNPREPARING.report_success(subject=pod.title)
        self._releasing.discard(pod.uid)
        self.notify(pod.uid)

    def _notify_all(self) -> None:
        for uid in self.list_pod_uids():
            self.notify(uid)

    def _group_by_plugin(self, method: str, claims: Sequence[ClaimRecord]) -> dict[DraPlugin, list[ClaimRecord]]:
        batches: dict[DraPlugin, list[ClaimRecord]] = {}
        for claim in claims:
            for driver in claim.drivers[method]:
                batches.setdefault(self.drivers.get(driver), []).append(claim)
        return batches

    @asynccontextmanager
    async def _lock(self, claims: Sequence[ClaimRecord]) -> AsyncIterator[None]:
        async with AsyncExitStack() as stack:
            for key in sorted(claim.key for claim in claims):
                await stack.enter_async_context(self._locks.setdefault(key, asyncio.Lock()))
            yield


async def _prepare_batch(plugin: DraPlugin, claims: Sequence[ClaimRecord]) -> None:
    results = await plugin.call(PREPARE, claims)
    for claim in claims:
        claim.devices = [device for device in claim.devices if device.driver != plugin.name] + [
            PreparedDevice(plugin.name, new.pool_name, new.device_name, (*new.request_names,), (*new.cdi_device_ids,))
            for new in results[claim.uid].devices
        ]

"""Mounts the CSI volumes of pods through their drivers: stages once per node, publishes for each pod, and undoes both.

Each mount is in the ledger before the driver is asked, so that a kubelet that was killed unmounts it later. A driver
that does not answer delays only the pods that use it.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any

from actors import Clock
from actors.log import Log
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PODS
from orchestrator.client.node_usage import Disk
from orchestrator.kubelet.csi.driver import ANSWER_SECONDS, MOUNTS_GROUP, STAGES, STATISTICS, Driver
from orchestrator.kubelet.csi.drivers import Drivers
from orchestrator.kubelet.csi.growth import Growth
from orchestrator.kubelet.csi.ledger import Ledger, Mounted
from orchestrator.kubelet.csi.node_record import NodeRecord
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.csi.wanted import INFO, Wanted, applies_group, capability, pod_info
from orchestrator.kubelet.kept import load, save
from orchestrator.kubelet.mountinfo import is_mounted
from orchestrator.kubelet.pod import Pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.figures import disk_usage
from orchestrator.kubelet.volumes.ownership import is_owned, own
from orchestrator.kubelet.volumes.patience import check, within
from orchestrator.kubelet.volumes.readers import Readers
from orchestrator.kubelet.volumes.sources import Sources

ATTACH_SECONDS = 60.0
"""How long a pod waits for its volume to be attached before the failure is reported."""
POLL_SECONDS = 0.2
PATIENCE_SECONDS = 5.0
"""How long the end of a pod waits for its volumes. Later attempts run in the background."""
MAX_RETRY_SECONDS = 10.0
OWN_SECONDS = 600.0
"""The time limit for changing the group of all files of a volume."""

BYTES, INODES = 1, 2
"""The units of a volume's usage, by their numbers in CSI."""

log = Log(name="orchestrator.kubelet")

Key = tuple[str, str]
"""The UID of a pod and the name of its volume."""


class CsiVolumes:
    """The CSI volumes of one node. ``file`` stores the ledger, which records what is mounted for which pod."""

    def __init__(
        self, client: Client, node: str, root: KubeletRoot, sources: Sources, clock: Clock, file: Path
    ) -> None:
        self._client = client
        self._node = node
        self._root = root
        self._sources = sources
        self._clock = clock
        self._file = file
        self._ledger = load(Ledger, file)
        self._record = NodeRecord(client, node)
        self.drivers = Drivers(root, self._record, clock)
        self._growth = Growth(client, sources, root)
        self._ready: set[Key] = set()
        self._staged: set[tuple[str, str]] = set()
        self._locks: dict[tuple[str, str], asyncio.Lock] = {}
        self._told: list[str] = []
        """The list that was last written to the Node's ``volumesInUse``."""
        self._releases: dict[str, asyncio.Task[None]] = {}
        self._upkeep: dict[Key, asyncio.Task[None]] = {}
        self._sweep: asyncio.Task[None] | None = None

    async def open(self) -> None:
        self.drivers.open()
        if self._ledger.pods:
            self._sweep = asyncio.create_task(self._release_orphans(), name="CSI volumes of former pods")

    async def close(self) -> None:
        """Mounts stay; the next kubelet finds them in the ledger."""
        tasks = [*self._releases.values(), *self._upkeep.values(), *([self._sweep] if self._sweep is not None else [])]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await self.drivers.close()

    async def _release_orphans(self) -> None:
        """Unmount the volumes of pods that were deleted while no kubelet ran."""
        while True:
            try:
                listing = await self._client.list(PODS, fields=f"spec.nodeName={self._node}")
                break
            except (StatusError, TransportError) as failure:
                log.warning("former pods are not known yet", reason=str(failure))
                await self._clock.sleep(MAX_RETRY_SECONDS)
        here = {pod["metadata"]["uid"] for pod in listing.objects()}
        for uid in [uid for uid in self._ledger.pods if uid not in here]:
            await self.release(uid)

    # Mounting

    async def prepare(self, pod: Pod, name: str, wanted: Wanted, readers: Readers, claim: str = "") -> None:
        """Mount a volume of a pod, or keep a mounted one current. ``claim`` is the name of its claim, if it has one.

        Raises ``RuntimeFailure``.
        """
        key = (pod.uid, name)
        if key in self._ready:
            self._keep(pod, name, wanted, readers, claim)
            return
        if pod.uid in self._releases:
            raise RuntimeFailure("FailedMount", "the volume is still being unmounted")
        async with self._locks.setdefault((wanted.driver, wanted.handle), asyncio.Lock()):
            if key not in self._ready and not await self._adopt(pod.uid, name, wanted):
                await self._mount(pod, name, wanted, readers, claim)
            self._ready.add(key)

    async def _adopt(self, uid: str, name: str, wanted: Wanted) -> bool:
        """Whether an earlier kubelet has mounted the volume. Its driver may not run yet."""
        held = self._ledger.pods.get(uid, {}).get(name)
        return held is not None and held.complete and await asyncio.to_thread(is_mounted, self._path(wanted, uid))

    def _path(self, wanted: Wanted, uid: str) -> Path:
        return wanted.target(self._root.real, uid)

    async def _mount(self, pod: Pod, name: str, wanted: Wanted, readers: Readers, claim: str) -> None:
        driver = self.drivers.get(wanted.driver)
        about = await self._sources.csi_driver(wanted.driver)
        if wanted.ephemeral and "Ephemeral" not in (about.get("volumeLifecycleModes") or ()):
            text = f'volume mode "Ephemeral" not supported by driver {wanted.driver}'
            raise RuntimeFailure("FailedMount", text)
        attaches = not wanted.ephemeral and about.get("attachRequired", True)
        staging = "" if wanted.ephemeral or STAGES not in driver.capabilities else str(wanted.staging(self._root.seen))
        mounted = Mounted(
            wanted.driver, wanted.handle, str(wanted.target(self._root.seen, pod.uid)), staging, attached=attaches
        )
        self._ledger.put(pod.uid, name, mounted)
        save(self._ledger, self._file)
        if attaches:
            await self._tell_use()
        context = await self._attached(wanted) if attaches else {}
        if staging and mounted.device not in self._staged:
            await self._stage(driver, wanted, staging, context, readers)
            self._staged.add(mounted.device)
        await self._publish(pod, driver, wanted, staging, context, readers)
        await self._set_group(pod, driver, wanted, readers, about.get("fsGroupPolicy") or "")
        if claim:
            await self._growth.grow(pod, claim, driver, wanted, staging)
        self._ledger.put(pod.uid, name, mounted.completed())
        save(self._ledger, self._file)

    async def _attached(self, wanted: Wanted) -> dict[str, str]:
        """Wait until the volume is attached to this node. Returns the VolumeAttachment's ``attachmentMetadata``."""
        name, end = wanted.attachment(self._node), self._clock.monotonic() + ATTACH_SECONDS
        while True:
            status = (await self._sources.attachment(name) or {}).get("status") or {}
            if status.get("attached"):
                return status.get("attachmentMetadata") or {}
            if self._clock.monotonic() > end:
                why = (status.get("attachError") or {}).get("message") or "timed out waiting for the attachment"
                raise RuntimeFailure("FailedAttachVolume", f'volume "{wanted.name}" is not attached to the node: {why}')
            await self._clock.sleep(POLL_SECONDS)

    async def _stage(
        self, driver: Driver, wanted: Wanted, staging: str, context: dict[str, str], readers: Readers
    ) -> None:
        from orchestrator.kubelet.csi import api_pb2 as api

        await asyncio.to_thread(_make_folder, wanted.staging(self._root.real))
        request = api.StageRequest(
            volume_id=wanted.handle,
            publish_context=context,
            staging_target_path=staging,
            volume_capability=capability(wanted, driver.capabilities, readers.group),
            secrets=await self._sources.secret_values(wanted.stage_secret),
            volume_context=wanted.attributes,
        )
        await driver.node("NodeStageVolume", request, api.Empty)

    async def _publish(
        self, pod: Pod, driver: Driver, wanted: Wanted, staging: str, context: dict[str, str], readers: Readers
    ) -> None:
        from orchestrator.kubelet.csi import api_pb2 as api

        about = await self._sources.csi_driver(wanted.driver)
        attributes, secrets = dict(wanted.attributes), await self._sources.secret_values(wanted.publish_secret)
        if about.get("podInfoOnMount"):
            attributes |= pod_info(pod, ephemeral=wanted.ephemeral)
        if about.get("tokenRequests"):
            tokens = {f"{INFO}serviceAccount.tokens": await self._tokens(pod, about["tokenRequests"])}
            (secrets if about.get("serviceAccountTokenInSecrets") else attributes).update(tokens)
        await asyncio.to_thread(_make_folder, self._path(wanted, pod.uid).parent)
        request = api.PublishRequest(
            volume_id=wanted.handle,
            publish_context=context,
            staging_target_path=staging,
            target_path=str(wanted.target(self._root.seen, pod.uid)),
            volume_capability=capability(wanted, driver.capabilities, readers.group),
            readonly=wanted.read_only,
            secrets=secrets,
            volume_context=attributes,
        )
        await driver.node("NodePublishVolume", request, api.Empty)

    async def _set_group(self, pod: Pod, driver: Driver, wanted: Wanted, readers: Readers, policy: str) -> None:
        group, path = readers.group, self._path(wanted, pod.uid)
        if group is None or MOUNTS_GROUP in driver.capabilities or not applies_group(wanted, policy):
            return

        def set_group() -> None:
            if not (readers.on_mismatch and is_owned(path, group, read_only=False)):
                own(path, group, read_only=False)

        await within(path, set_group, OWN_SECONDS)

    async def _tokens(self, pod: Pod, requests: list[Object]) -> str:
        """Tokens of the pod's service account by audience, in JSON."""
        found = {}
        for one in requests:
            audience, seconds = one.get("audience") or "", one.get("expirationSeconds") or 3600
            found[audience] = await self._sources.token_status(pod, audience=audience, seconds=seconds)
        return json.dumps(found)

    # Upkeep of mounted volumes

    def _keep(self, pod: Pod, name: str, wanted: Wanted, readers: Readers, claim: str) -> None:
        """In the background, republish the volume if its driver requires it, and expand it if needed.

        At most one such task runs for each volume of a pod.
        """
        key = (pod.uid, name)
        if key not in self._upkeep:
            task = asyncio.create_task(self._keep_one(pod, name, wanted, readers, claim), name=f"CSI {wanted.name}")
            self._upkeep[key] = task
            task.add_done_callback(lambda _: self._upkeep.pop(key, None))

    async def _keep_one(self, pod: Pod, name: str, wanted: Wanted, readers: Readers, claim: str) -> None:
        held = self._ledger.pods.get(pod.uid, {}).get(name)
        if held is None:
            return
        try:
            about = await self._sources.csi_driver(wanted.driver)
            if about.get("requiresRepublish"):
                context = await self._attached(wanted) if held.attached else {}
                await self._publish(pod, self.drivers.get(wanted.driver), wanted, held.staging, context, readers)
            if claim and await self._growth.is_due(pod, claim, wanted):
                await self._growth.grow(pod, claim, self.drivers.get(wanted.driver), wanted, held.staging)
        except RuntimeFailure as failure:
            log.warning("a CSI volume was not updated", pod=pod.title, volume=name, reason=failure.message)

    async def find(self, uid: str, wanted: Wanted) -> Path:
        """Where the volume is mounted. Raises ``RuntimeFailure`` if its file system does not answer."""
        path = self._path(wanted, uid)
        await check(path)
        return path

    async def usage(self, uid: str, name: str, wanted: Wanted) -> Disk:
        """The volume's usage from its driver, or from its file system if the driver has no statistics.

        Raises ``RuntimeFailure``.
        """
        from orchestrator.kubelet.csi import api_pb2 as api

        held, path = self._ledger.pods.get(uid, {}).get(name), self._path(wanted, uid)
        if held is None or not held.complete:
            raise RuntimeFailure("NotMounted", f'volume "{name}" is not mounted')
        driver = self.drivers.get(wanted.driver)
        if STATISTICS not in driver.capabilities:
            return await within(path, lambda: disk_usage(path))
        request = api.StatsRequest(volume_id=held.handle, volume_path=held.target, staging_target_path=held.staging)
        found = await driver.node("NodeGetVolumeStats", request, api.Stats, ANSWER_SECONDS)
        return disk_of(found.usage)

    # Unmounting

    async def release(self, uid: str) -> None:
        """Unmount the volumes of a pod whose containers have ended."""
        if uid not in self._ledger.pods:
            return
        if uid not in self._releases:
            self._ready -= {key for key in self._ready if key[0] == uid}
            task = asyncio.create_task(self._release(uid), name=f"CSI volumes of {uid}")
            self._releases[uid] = task
            task.add_done_callback(lambda _: self._releases.pop(uid, None))
        await asyncio.wait({self._releases[uid]}, timeout=PATIENCE_SECONDS)

    async def _release(self, uid: str) -> None:
        delay = 0.5
        while volumes := dict(self._ledger.pods.get(uid, {})):
            for name, mounted in volumes.items():
                try:
                    async with self._locks.setdefault(mounted.device, asyncio.Lock()):
                        await self._unmount(uid, name, mounted)
                except (RuntimeFailure, OSError) as failure:
                    log.warning("a CSI volume is still mounted", uid=uid, volume=name, reason=str(failure))
            if uid in self._ledger.pods:
                await self._clock.sleep(delay)
                delay = min(2 * delay, MAX_RETRY_SECONDS)
        with suppress(RuntimeFailure):  # The next mount or unmount reports the volumes in use again.
            await self._tell_use()

    async def _unmount(self, uid: str, name: str, mounted: Mounted) -> None:
        from orchestrator.kubelet.csi import api_pb2 as api

        driver = self.drivers.get(mounted.driver)
        request = api.UnpublishRequest(volume_id=mounted.handle, target_path=mounted.target)
        await driver.node("NodeUnpublishVolume", request, api.Empty)
        await asyncio.to_thread(self._remove, mounted.target, 2)
        if mounted.staging and not self._ledger.is_shared(uid, name, mounted.device):
            unstage = api.UnstageRequest(volume_id=mounted.handle, staging_target_path=mounted.staging)
            await driver.node("NodeUnstageVolume", unstage, api.Empty)
            self._staged.discard(mounted.device)
            await asyncio.to_thread(self._remove, mounted.staging, 2)
        self._ledger.drop(uid, name)
        save(self._ledger, self._file)

    def _remove(self, seen: str, levels: int) -> None:
        """Remove an empty mount point and its parent. Files in it belong to a mount, so they are never deleted."""
        path: Any = self._root.real_path(seen)
        for one in [path, *path.parents][:levels]:
            if is_mounted(one):
                raise RuntimeFailure("FailedUnmount", f"the driver left a mount at {one}")
            with suppress(FileNotFoundError):
                one.rmdir() if one.is_dir() else one.unlink()

    async def _tell_use(self) -> None:
        """Update the Node's ``volumesInUse``. A volume is not detached while it is listed there."""
        volumes = self._ledger.in_use()
        if volumes == self._told:
            return
        try:
            await self._record.use(volumes)
        except (StatusError, TransportError) as failure:
            raise RuntimeFailure("FailedMount", f"the node's status was not written: {failure}") from failure
        self._told = volumes


def disk_of(usage: Iterable[Any]) -> Disk:
    units = {one.unit: one for one in usage}
    space, files = units.get(BYTES), units.get(INODES)
    if space is None:
        raise RuntimeFailure("NoStatistics", "the driver does not know the volume's size")
    inodes = (files.total, files.available) if files is not None else (0, 0)
    return Disk(space.total, space.available, space.used, *inodes)


def _make_folder(path: Path) -> None:
    path.mkdir(parents=True, exist_ok=True, mode=0o750)

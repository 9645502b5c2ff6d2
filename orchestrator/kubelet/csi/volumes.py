"""Mounts the CSI volumes of pods through their drivers: stages once per node, publishes for each pod, and undoes both.

Each mount is in the ledger before the driver is asked, so that a kubelet that was killed unmounts it later. A driver
that does not answer delays only the pods that use it.
"""

import asyncio
import json
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any
from weakref import WeakValueDictionary

from actors import Clock
from actors.delays import iterate_delays
from actors.log import Log
from actors.patterns.tasks import BackgroundTasks
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.boundary import log_contained_exception
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PODS
from orchestrator.client.nodes.usage import FilesystemStats
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.csi.actual_state import ActualState
from orchestrator.kubelet.csi.csi_node import CsiNodeWriter
from orchestrator.kubelet.csi.driver import (
    CAP_EXPAND_VOLUME,
    CAP_MOUNT_GROUP,
    CAP_STAGE_UNSTAGE,
    CAP_VOLUME_STATS,
    QUICK_CALL_SECONDS,
    CsiDriver,
)
from orchestrator.kubelet.csi.drivers import CsiDriverRegistry
from orchestrator.kubelet.csi.ledger import MountLedger, MountRecord
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.csi.volume_spec import (
    POD_INFO_PREFIX,
    CsiVolumeSpec,
    build_pod_info_context,
    build_volume_capability,
    should_apply_fs_group,
)
from orchestrator.kubelet.dra.drivers import DraDriverRegistry
from orchestrator.kubelet.mountinfo import is_mounted
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.refusals.volumes import IN_USE_MESSAGE
from orchestrator.kubelet.runtime.errors import PodRejection, RuntimeFailure
from orchestrator.kubelet.runtime.process.proc_stats import disk_usage
from orchestrator.kubelet.state_file import load_state, save_state
from orchestrator.kubelet.volumes.access import VolumeAccess
from orchestrator.kubelet.volumes.expansion import VolumeExpander
from orchestrator.kubelet.volumes.mount_timeout import check_mount_responds, run_with_timeout
from orchestrator.kubelet.volumes.ownership import apply_fs_group, has_fs_group
from orchestrator.kubelet.volumes.sources import VolumeSources

ATTACH_SECONDS = 60.0
"""How long a pod waits for its volume to be attached before the failure is reported."""
POLL_SECONDS = 0.2
RELEASE_TIMEOUT_SECONDS = 5.0
"""How long the end of a pod waits for its volumes. Later attempts run in the background."""
MAX_RETRY_SECONDS = 10.0
CHOWN_CHECK_SECONDS = 600.0
"""While the files of a volume get their group, the mount must respond at this interval."""

RESOURCE_EXHAUSTED = 8
"""The ``errorCode`` of an attachment that exceeds the limit of the node."""
BYTES, INODES = 1, 2
"""The units of a volume's usage, by their numbers in CSI."""

REFRESH = BackgroundWork(
    "csi-refresh",
    "a CSI volume is not published again or expanded",
    "check the pods of the CSI driver and their logs",
    expiry_seconds=60,
)

UNMOUNTING = BackgroundWork(
    "csi-unmount", "a CSI volume of an ended pod is not released", "check the pods of the CSI driver and their logs"
)

log = Log(name="orchestrator.kubelet")

PodVolumeKey = tuple[str, str]
"""The UID of a pod and the name of its volume."""


class CsiVolumes:
    """The CSI volumes of one node. ``file`` stores the ledger, which records what is mounted for which pod."""

    def __init__(
        self,
        client: Client,
        node: str,
        root: KubeletRoot,
        sources: VolumeSources,
        clock: Clock,
        file: Path,
        dra: DraDriverRegistry | None = None,
    ) -> None:
        self._client = client
        self._node = node
        self._root = root
        self._sources = sources
        self._clock = clock
        self._file = file
        self._ledger = load_state(MountLedger, file)
        self._csi_node = CsiNodeWriter(client, node)
        self.drivers = CsiDriverRegistry(root, self._csi_node, clock, dra)
        self._expander = VolumeExpander(client, sources, clock)
        self._ready: set[PodVolumeKey] = set()
        self._staged = ActualState(mounted.device for _, _, mounted in self._ledger.entries() if mounted.staging)
        self._published = ActualState(mounted.target for _, _, mounted in self._ledger.entries())
        self._locks: WeakValueDictionary[tuple[str, str], asyncio.Lock] = WeakValueDictionary()
        self._reported_in_use: list[str] | None = []
        """The list that was last written to the Node's ``volumesInUse``."""
        self._is_report_pending = False
        """Whether that list has to be written again, because a write failed."""
        self._releases: dict[str, asyncio.Task[None]] = {}
        self._unmount_errors: dict[str, str] = {}
        """Why the last attempt to unmount a target path has failed."""
        self._refreshing: set[PodVolumeKey] = set()
        self._tasks = BackgroundTasks()

    async def open(self) -> None:
        self.drivers.open()
        if self._is_report_pending:
            self._tasks.start(self._retry_volumes_in_use(), "CSI volumes in use")
        if self._ledger.pods:
            self._tasks.start(self._release_orphans(), "CSI volumes of former pods")

    async def close(self) -> None:
        """Cancel the background tasks and disconnect from the drivers. Mounts stay; the next kubelet finds them in the
        ledger."""
        await self._tasks.close()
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
        listed_uids = {pod["metadata"]["uid"] for pod in listing.objects()}
        for uid in [uid for uid in self._ledger.pods if uid not in listed_uids]:
            await self.release(uid)

    # Mounting

    async def prepare(
        self, pod: Pod, name: str, volume: CsiVolumeSpec, volume_access: VolumeAccess, claim: str = ""
    ) -> None:
        """Mount a volume of a pod, or keep a mounted one current. ``claim`` is the name of its claim, if it has one.

        Raises ``RuntimeFailure``.
        """
        key = (pod.uid, name)
        if key in self._ready:
            self._start_refresh(pod, name, volume, volume_access, claim)
            return
        if pod.uid in self._releases:
            raise RuntimeFailure("FailedMount", "the volume is still being unmounted")
        async with self._locks.setdefault((volume.driver, volume.handle), asyncio.Lock()):
            if key not in self._ready and not await self._is_already_mounted(pod.uid, name, volume):
                await self._mount_volume(pod, name, volume, volume_access, claim)
            self._ready.add(key)

    async def _is_already_mounted(self, uid: str, name: str, volume: CsiVolumeSpec) -> bool:
        """Whether an earlier kubelet has mounted the volume. Its driver may not run yet."""
        mounted = self._ledger.pods.get(uid, {}).get(name)
        return (
            mounted is not None
            and mounted.complete
            and await asyncio.to_thread(is_mounted, self._target_path(volume, uid))
        )

    def _target_path(self, volume: CsiVolumeSpec, uid: str) -> Path:
        return volume.target_path(self._root.real, uid)

    async def _mount_volume(
        self, pod: Pod, name: str, volume: CsiVolumeSpec, volume_access: VolumeAccess, claim: str
    ) -> None:
        driver = self.drivers.get(volume.driver)
        driver_spec = await self._sources.get_csi_driver_spec(volume.driver)
        if volume.ephemeral and "Ephemeral" not in (driver_spec.get("volumeLifecycleModes") or ()):
            text = f'volume mode "Ephemeral" not supported by driver {volume.driver}'
            raise RuntimeFailure("FailedMount", text)
        attaches = not volume.ephemeral and driver_spec.get("attachRequired", True)
        staging = (
            ""
            if volume.ephemeral or CAP_STAGE_UNSTAGE not in driver.capabilities
            else str(volume.staging_path(self._root.driver_path))
        )
        mounted = MountRecord(
            volume.driver,
            volume.handle,
            str(volume.target_path(self._root.driver_path, pod.uid)),
            staging,
            attached=attaches,
        )
        if volume.modes == ("ReadWriteOncePod",) and self._is_only_published_for_others(mounted):
            raise RuntimeFailure("FailedMount", IN_USE_MESSAGE)
        self._ledger.put(pod.uid, name, mounted)
        save_state(self._ledger, self._file)
        if attaches:
            await self._report_volumes_in_use()
        context = await self._wait_for_attachment(volume) if attaches else {}
        if staging and not self._staged.is_mounted(mounted.device):
            with self._staged.mounting(mounted.device):
                await self._stage_volume(driver, volume, staging, context, volume_access)
        with self._published.mounting(mounted.target):
            await self._publish_volume(pod, driver, volume, staging, context, volume_access)
        await self._apply_fs_group(pod, driver, volume, volume_access, driver_spec.get("fsGroupPolicy") or "")
        await self._expand_volume(pod, claim, volume, mounted)
        self._ledger.put(pod.uid, name, mounted.as_complete())
        save_state(self._ledger, self._file)

    def _is_only_published_for_others(self, mounted: MountRecord) -> bool:
        targets = (other.target for _, _, other in self._ledger.entries() if other.device == mounted.device)
        return not self._published.may_be_mounted(mounted.target) and any(map(self._published.may_be_mounted, targets))

    async def _wait_for_attachment(self, volume: CsiVolumeSpec) -> dict[str, str]:
        """Wait until the volume is attached to this node. Returns the VolumeAttachment's ``attachmentMetadata``."""
        name, deadline = volume.attachment_name(self._node), self._clock.monotonic() + ATTACH_SECONDS
        while True:
            status = (await self._sources.get_attachment(name) or {}).get("status") or {}
            if status.get("attached"):
                return status.get("attachmentMetadata") or {}
            if self._clock.monotonic() > deadline:
                reason = (status.get("attachError") or {}).get("message") or "timed out waiting for the attachment"
                if (status.get("attachError") or {}).get("errorCode") == RESOURCE_EXHAUSTED:
                    await self._reject_beyond_limit(volume, reason)
                raise RuntimeFailure(
                    "FailedAttachVolume", f'volume "{volume.name}" is not attached to the node: {reason}'
                )
            await self._clock.sleep(POLL_SECONDS)

    async def _reject_beyond_limit(self, volume: CsiVolumeSpec, reason: str) -> None:
        """If the driver's limit can change, correct the limit, so that the pod's successor goes to another node."""
        if (await self._sources.get_csi_driver_spec(volume.driver)).get("nodeAllocatableUpdatePeriodSeconds"):
            await self.drivers.refresh_volume_limit_now(volume.driver)
            text = f'Node has reached its volume attachment limit, rejecting pod. volume "{volume.name}": {reason}'
            raise PodRejection("VolumeAttachmentLimitExceeded", text)

    async def _stage_volume(
        self,
        driver: CsiDriver,
        volume: CsiVolumeSpec,
        staging: str,
        context: dict[str, str],
        volume_access: VolumeAccess,
    ) -> None:
        from orchestrator.kubelet.csi import api_pb2 as api

        await asyncio.to_thread(_make_folder, volume.staging_path(self._root.real))
        request = api.StageRequest(
            volume_id=volume.handle,
            publish_context=context,
            staging_target_path=staging,
            volume_capability=build_volume_capability(volume, driver.capabilities, volume_access.group),
            secrets=await self._sources.get_secret_values(volume.stage_secret),
            volume_context=volume.attributes,
        )
        await driver.call_node_service("NodeStageVolume", request, api.Empty)

    async def _publish_volume(
        self,
        pod: Pod,
        driver: CsiDriver,
        volume: CsiVolumeSpec,
        staging: str,
        context: dict[str, str],
        volume_access: VolumeAccess,
    ) -> None:
        from orchestrator.kubelet.csi import api_pb2 as api

        driver_spec = await self._sources.get_csi_driver_spec(volume.driver)
        attributes, secrets = dict(volume.attributes), await self._sources.get_secret_values(volume.publish_secret)
        if driver_spec.get("podInfoOnMount"):
            attributes |= build_pod_info_context(pod, ephemeral=volume.ephemeral)
        if driver_spec.get("tokenRequests"):
            tokens = {
                f"{POD_INFO_PREFIX}serviceAccount.tokens": await self._request_tokens(pod, driver_spec["tokenRequests"])
            }
            (secrets if driver_spec.get("serviceAccountTokenInSecrets") else attributes).update(tokens)
        await asyncio.to_thread(_make_folder, self._target_path(volume, pod.uid).parent)
        request = api.PublishRequest(
            volume_id=volume.handle,
            publish_context=context,
            staging_target_path=staging,
            target_path=str(volume.target_path(self._root.driver_path, pod.uid)),
            volume_capability=build_volume_capability(volume, driver.capabilities, volume_access.group),
            readonly=volume.read_only,
            secrets=secrets,
            volume_context=attributes,
        )
        await driver.call_node_service("NodePublishVolume", request, api.Empty)

    async def _apply_fs_group(
        self, pod: Pod, driver: CsiDriver, volume: CsiVolumeSpec, volume_access: VolumeAccess, policy: str
    ) -> None:
        group, path = volume_access.group, self._target_path(volume, pod.uid)
        if group is None or CAP_MOUNT_GROUP in driver.capabilities or not should_apply_fs_group(volume, policy):
            return

        def set_group() -> None:
            if not (volume_access.on_mismatch and has_fs_group(path, group, read_only=False)):
                apply_fs_group(path, group, read_only=False)

        await run_with_timeout(path, set_group, CHOWN_CHECK_SECONDS, while_responsive=True)

    async def _expand_volume(self, pod: Pod, claim: str, volume: CsiVolumeSpec, mounted: MountRecord) -> None:
        from orchestrator.kubelet.csi import api_pb2 as api

        async def grow(size_bytes: int) -> None:
            driver = self.drivers.get(volume.driver)
            if CAP_EXPAND_VOLUME in driver.capabilities:
                request = api.ExpandRequest(
                    volume_id=volume.handle,
                    volume_path=mounted.target,
                    capacity_range=api.CapacityRange(required_bytes=size_bytes),
                    staging_target_path=mounted.staging,
                    volume_capability=build_volume_capability(volume, driver.capabilities, None),
                    secrets=await self._sources.get_secret_values(volume.expand_secret),
                )
                await driver.call_node_service("NodeExpandVolume", request, api.ExpandResponse)

        if claim and not volume.read_only:
            await self._expander.expand(pod.metadata.namespace, claim, volume.size, grow)

    async def _request_tokens(self, pod: Pod, requests: list[Object]) -> str:
        """Tokens of the pod's service account by audience, in JSON."""
        tokens = {}
        for token_request in requests:
            audience, seconds = token_request.get("audience") or "", token_request.get("expirationSeconds") or 3600
            tokens[audience] = await self._sources.get_token_status(pod, audience=audience, seconds=seconds)
        return json.dumps(tokens)

    # Refreshing mounted volumes

    def _start_refresh(
        self, pod: Pod, name: str, volume: CsiVolumeSpec, volume_access: VolumeAccess, claim: str
    ) -> None:
        """In the background, republish the volume if its driver requires it, and expand it if needed.

        At most one such task runs for each volume of a pod.
        """
        key = (pod.uid, name)
        if key not in self._refreshing:
            self._refreshing.add(key)
            task = self._tasks.start(
                self._refresh_volume(pod, name, volume, volume_access, claim), f"CSI {volume.name}"
            )
            task.add_done_callback(lambda _: self._refreshing.discard(key))

    async def _refresh_volume(
        self, pod: Pod, name: str, volume: CsiVolumeSpec, volume_access: VolumeAccess, claim: str
    ) -> None:
        mounted = self._ledger.pods.get(pod.uid, {}).get(name)
        if mounted is None:
            return
        subject = f"volume {name} of {pod.title}"
        try:
            driver_spec = await self._sources.get_csi_driver_spec(volume.driver)
            if driver_spec.get("requiresRepublish"):
                context = await self._wait_for_attachment(volume) if mounted.attached else {}
                await self._publish_volume(
                    pod, self.drivers.get(volume.driver), volume, mounted.staging, context, volume_access
                )
            await self._expand_volume(pod, claim, volume, mounted)
        except (RuntimeFailure, OSError) as failure:
            log.warning("a CSI volume was not updated", pod=pod.title, volume=name, reason=str(failure))
            REFRESH.report_failure(failure, subject=subject)
        except Exception as error:
            REFRESH.report_failure(log_contained_exception(subject, error), subject=subject)
        else:
            REFRESH.report_success(subject=subject)

    async def mount_path(self, uid: str, volume: CsiVolumeSpec) -> Path:
        """Where the volume is mounted. Raises ``RuntimeFailure`` if its file system does not answer."""
        path = self._target_path(volume, uid)
        await check_mount_responds(path)
        return path

    async def usage(self, uid: str, name: str, volume: CsiVolumeSpec) -> FilesystemStats:
        """The volume's usage from its driver, or from its file system if the driver has no statistics.

        Raises ``RuntimeFailure``.
        """
        from orchestrator.kubelet.csi import api_pb2 as api

        mounted, path = self._ledger.pods.get(uid, {}).get(name), self._target_path(volume, uid)
        if mounted is None or not mounted.complete:
            raise RuntimeFailure("NotMounted", f'volume "{name}" is not mounted')
        driver = self.drivers.get(volume.driver)
        if CAP_VOLUME_STATS not in driver.capabilities:
            return await run_with_timeout(path, lambda: disk_usage(path))
        request = api.StatsRequest(
            volume_id=mounted.handle, volume_path=mounted.target, staging_target_path=mounted.staging
        )
        stats = await driver.call_node_service("NodeGetVolumeStats", request, api.Stats, QUICK_CALL_SECONDS)
        return disk_from_csi_usage(stats.usage)

    # Unmounting

    async def release(self, uid: str) -> None:
        """Unmount the volumes of a pod whose containers have ended."""
        if uid not in self._ledger.pods:
            return
        if uid not in self._releases:
            self._ready -= {key for key in self._ready if key[0] == uid}
            task = self._tasks.start(self._unmount_with_retries(uid), f"CSI volumes of {uid}")
            self._releases[uid] = task
            task.add_done_callback(lambda _: self._releases.pop(uid, None))
        await asyncio.wait({self._releases[uid]}, timeout=RELEASE_TIMEOUT_SECONDS)

    async def check_unmounted(self, uid: str) -> None:
        """Raise ``RuntimeFailure`` while the pod has a volume that is mounted, or that its driver is still releasing.

        A driver that is gone, as after a reboot, is not awaited unless it has left a mount.
        """
        for name, mounted in list(self._ledger.pods.get(uid, {}).items()):
            is_last_user = not self._ledger.is_shared(uid, name, mounted.device)
            paths = filter(None, map(self._root.real_path, (mounted.target, mounted.staging * is_last_user)))
            if self.drivers.is_registered(mounted.driver) or await asyncio.to_thread(any, map(is_mounted, paths)):
                cause = self._unmount_errors.get(mounted.target, "it has not answered yet")
                text = f'the CSI driver {mounted.driver} has not unmounted the volume "{name}": {cause}'
                raise RuntimeFailure("FailedUnmount", text)

    async def _unmount_with_retries(self, uid: str) -> None:
        delays = iterate_delays(0.5, MAX_RETRY_SECONDS)
        while volumes := dict(self._ledger.pods.get(uid, {})):
            for name, mounted in volumes.items():
                try:
                    async with self._locks.setdefault(mounted.device, asyncio.Lock()):
                        await self._unmount_volume(uid, name, mounted)
                except (RuntimeFailure, OSError) as failure:
                    log.warning("a CSI volume is still mounted", uid=uid, volume=name, reason=str(failure))
                    UNMOUNTING.report_failure(failure, subject=mounted.target)
                    self._unmount_errors[mounted.target] = getattr(failure, "message", str(failure))
                except Exception as error:
                    UNMOUNTING.report_failure(log_contained_exception(mounted.target, error), subject=mounted.target)
                else:
                    UNMOUNTING.report_success(subject=mounted.target)
                    self._unmount_errors.pop(mounted.target, None)
            if uid in self._ledger.pods:
                await self._clock.sleep(next(delays))
        if not await self._try_report_volumes_in_use() and not self._is_report_pending:
            self._is_report_pending = True
            self._tasks.start(self._retry_volumes_in_use(), "CSI volumes in use")

    async def _retry_volumes_in_use(self) -> None:
        while self._is_report_pending:
            await self._clock.sleep(MAX_RETRY_SECONDS)
            self._is_report_pending = not await self._try_report_volumes_in_use()

    async def _try_report_volumes_in_use(self) -> bool:
        try:
            await self._report_volumes_in_use()
        except RuntimeFailure as failure:
            UNMOUNTING.report_failure(
                failure.message, subject=self._node, remedy="check that the API server is reachable"
            )
            return False
        UNMOUNTING.report_success(subject=self._node)
        return True

    async def _unmount_volume(self, uid: str, name: str, mounted: MountRecord) -> None:
        from orchestrator.kubelet.csi import api_pb2 as api

        with self._published.unmounting(mounted.target) as may_be_published:
            if may_be_published:
                request = api.UnpublishRequest(volume_id=mounted.handle, target_path=mounted.target)
                await self.drivers.get(mounted.driver).call_node_service("NodeUnpublishVolume", request, api.Empty)
            await asyncio.to_thread(self._remove_mount_point, mounted.target)
        if mounted.staging and not self._ledger.is_shared(uid, name, mounted.device):
            with self._staged.unmounting(mounted.device) as may_be_staged:
                if may_be_staged:
                    unstage = api.UnstageRequest(volume_id=mounted.handle, staging_target_path=mounted.staging)
                    await self.drivers.get(mounted.driver).call_node_service("NodeUnstageVolume", unstage, api.Empty)
                await asyncio.to_thread(self._remove_mount_point, mounted.staging)
        self._ledger.drop(uid, name)
        save_state(self._ledger, self._file)

    def _remove_mount_point(self, driver_path: str) -> None:
        """Remove an empty mount point and its parent. Files in it belong to a mount, so they are never deleted."""
        path: Any = self._root.real_path(driver_path)
        if is_mounted(path):
            raise RuntimeFailure("FailedUnmount", f"the driver left a mount at {path}")
        with suppress(FileNotFoundError):
            path.rmdir() if path.is_dir() else path.unlink()
        with suppress(OSError):  # Block volumes share the parent.
            path.parent.rmdir()

    async def _report_volumes_in_use(self) -> None:
        """Update the Node's ``volumesInUse``. A volume is not detached while it is listed there."""
        volumes = self._ledger.attached_volume_names()
        if volumes == self._reported_in_use:
            return
        self._reported_in_use = None  # A write that fails may have taken effect.
        try:
            await self._csi_node.set_volumes_in_use(volumes)
        except (StatusError, TransportError) as failure:
            raise RuntimeFailure("FailedMount", f"the node's status was not written: {failure}") from failure
        self._reported_in_use = volumes


def disk_from_csi_usage(usage: Iterable[Any]) -> FilesystemStats:
    units = {entry.unit: entry for entry in usage}
    space, files = units.get(BYTES), units.get(INODES)
    if space is None:
        raise RuntimeFailure("NoStatistics", "the driver does not know the volume's size")
    inodes = (files.total, files.available) if files is not None else (0, 0)
    return FilesystemStats(space.total, space.available, space.used, *inodes)


def _make_folder(path: Path) -> None:
    path.mkdir(parents=True, exist_ok=True, mode=0o750)

"""Deletes unused images, the least recently used first, by the rules of ``pkg/kubelet/images``.

Unlike Kubernetes' kubelet it does not own the runtime, so it notes which images it pulls and leaves all others alone.
"""

from collections.abc import Awaitable, Callable, Iterable
from typing import Protocol

from actors import Clock
from actors.log import Log
from orchestrator.client.nodes.images import NodeImage
from orchestrator.client.nodes.usage import FilesystemStats
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.garbage.pulled import PulledImage, PulledImages
from orchestrator.kubelet.images.manager import ImageStore
from orchestrator.kubelet.images.provider import ImageProvider
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.runtime.errors import ImageInUse, RuntimeFailure
from orchestrator.kubelet.runtime.runtime import FindLogins, Logins, Runtime
from orchestrator.kubelet.settings import ImagePolicy

RECENT_SECONDS = 30.0
"""The time after its last use during which an image is not deleted: its container may be about to be created."""

IMAGE_REMOVAL = BackgroundWork(
    "image-removal", "unused images are not removed", "check the container engine and its log", expiry_seconds=180
)

log = Log(name="orchestrator.kubelet")


class PullingImageStore(ImageStore, Protocol):
    async def ensure_image(self, image: str, policy: str, logins: FindLogins | None = None) -> str: ...


class ImageCollector:
    """The image garbage collector of one node.

    ``disk`` measures the file system of the images; it returns None if that is on another machine. Methods may raise
    ``RuntimeFailure``.
    """

    def __init__(
        self,
        node: str,
        store: PullingImageStore,
        pulled: PulledImages,
        *,
        policy: ImagePolicy,
        disk: Callable[[], Awaitable[FilesystemStats | None]],
        clock: Clock,
    ) -> None:
        self._node = node
        self._store = store
        self._policy = policy
        self._clock = clock
        self.pulled = pulled
        self.disk = disk

    async def ensure_image(self, image: str, policy: str, logins: FindLogins | None = None) -> str:
        """Wraps ``Runtime.ensure_image`` to detect pulls: the runtime asks for credentials only before a pull."""
        before: dict[str, NodeImage] | None = None

        async def snapshot_and_find_logins(name: str) -> Logins:
            nonlocal before
            if before is None:
                before = await self._images_by_id()
            return Logins() if logins is None else await logins(name)

        image_id = await self._store.ensure_image(image, policy, snapshot_and_find_logins)
        if before is not None:
            await self._record_pull(image_id, before.get(image_id))
        if (entry := self.pulled.entries.get(image_id)) is not None:
            entry.used_at = self._clock.time()
        return image_id

    async def _record_pull(self, image_id: str, before: NodeImage | None) -> None:
        entries = self.pulled.entries
        if before is not None and image_id not in entries:
            return
        store, after, now = (
            await self._store.image_store_id(),
            (await self._images_by_id()).get(image_id),
            self._clock.time(),
        )
        names = set(after.names if after else ()) - set(before.names if before else ())
        if before is None:
            entries[image_id] = PulledImage(store, names, now, now)
        elif image_id in entries:
            entries[image_id].names |= names
        self.pulled.save()

    async def _images_by_id(self) -> dict[str, NodeImage]:
        return {image.id: image for image in await self._store.images()}

    def record_image_use(self, pod_states: Iterable[PodState]) -> None:
        """Record the images of this node's containers, running or not, so that other nodes do not delete them."""
        if not self.pulled.entries:
            return
        containers = (container for pod_state in pod_states for container in pod_state.observed.containers.values())
        used = self.pulled.used[self._node] = {container.image_id for container in containers}
        for image_id in used & self.pulled.entries.keys():
            self.pulled.entries[image_id].used_at = self._clock.time()

    async def collect(self) -> None:
        """Delete images that are beyond the maximum age, then others if the disk is fuller than the policy allows."""
        if not self.pulled.entries:
            return
        policy = self._policy
        async with self.pulled.deleting:
            remaining = []
            for image, entry in await self._deletion_candidates():
                if not 0 < policy.max_age_seconds < self._clock.time() - entry.used_at:
                    remaining.append((image, entry))
                else:
                    await self._try_delete_image(image, entry)
            if remaining and policy.high_percent < 100 and await self._disk_usage_percent() >= policy.high_percent:
                # Images share layers, so their sizes do not tell what a deletion frees.
                while remaining and await self._disk_usage_percent() > policy.low_percent:
                    await self._try_delete_image(*remaining.pop(0))
            self.pulled.save()

    async def delete_unused(self, pod_states: Iterable[PodState]) -> bool:
        """Delete every image that may be deleted, to avoid evicting pods. Returns whether any was deleted."""
        if not self.pulled.entries:
            return False
        self.record_image_use(pod_states)
        async with self.pulled.deleting:
            deleted = [await self._try_delete_image(image, entry) for image, entry in await self._deletion_candidates()]
            self.pulled.save()
        return any(deleted)

    async def _disk_usage_percent(self) -> float:
        disk = await self.disk()
        return 100 - 100 * disk.available_bytes / disk.capacity_bytes if disk and disk.capacity_bytes else -1.0

    async def _deletion_candidates(self) -> list[tuple[NodeImage, PulledImage]]:
        """The images that the cluster pulled, least recently used first.

        Drops the entries of images that are gone or that somebody else has tagged.
        """
        # The entries are copied before the listing, which may lack an image that is pulled meanwhile.
        entries = dict(self.pulled.entries)
        store, listed = await self._store.image_store_id(), await self._images_by_id()
        candidates = []
        for image_id, entry in entries.items():
            if entry.store != store or self.pulled.entries.get(image_id) is not entry:
                continue
            if image_id in listed and entry.owns(listed[image_id]):
                candidates.append((listed[image_id], entry))
            else:
                del self.pulled.entries[image_id]
        return sorted(candidates, key=lambda pair: (pair[1].used_at, pair[1].pulled_at))

    async def _try_delete_image(self, image: NodeImage, entry: PulledImage) -> bool:
        """Delete an image; False if it is too recent or in use. The runtime refuses if a foreign container uses it."""
        now = self._clock.time()
        if abs(now - entry.pulled_at) < self._policy.min_age_seconds or abs(now - entry.used_at) < RECENT_SECONDS:
            return False
        if self.pulled.entries.get(image.id) is not entry or any(
            image.id in used_ids for used_ids in self.pulled.used.values()
        ):
            return False
        names = image.names or [image.id]
        try:
            for name in names:
                await self._store.remove_image(name, exact=True)  # The user's build may have another spelling.
        except RuntimeFailure as failure:
            log.info("an image stays", image=names[0], reason=failure.message)
            if not isinstance(failure, ImageInUse):
                IMAGE_REMOVAL.report_failure(failure.message, subject=names[0])
            return False
        IMAGE_REMOVAL.report_success(subject=names[0])
        if image.id in await self._images_by_id():
            return False  # The image had a further name, such as a digest. The next collection removes that name.
        self.pulled.records.forget_image(image.id)
        log.info("unused image deleted", image=names[0], bytes=image.size_bytes)
        return True


def create_image_provider(runtime: Runtime, collector: ImageCollector | None, *, requires_pulls: bool) -> ImageProvider:
    """The provider of a node's images. Pulls go through the collector, if the node has one."""
    if collector is None:
        return ImageProvider(runtime.ensure_image, requires_pulls=requires_pulls)
    return ImageProvider(collector.ensure_image, collector.pulled.records, requires_pulls=requires_pulls)

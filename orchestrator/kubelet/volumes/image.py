"""Volumes of type ``image``: the files of an image, read-only.

Each image is unpacked once for all pods of the node. A pod's volume is a symbolic link to the unpacked files, and an
image that no link leads to any more is deleted.
"""

import asyncio
from pathlib import Path

from actors.log import Log
from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.images.provider import ImageProvider
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import FindLogins, ImageUnpacker, Runtime
from orchestrator.kubelet.volumes.removal import RemoveDirectory

log = Log(name="orchestrator.kubelet")


class ImageVolumes:
    """The image volumes of one node. ``folder`` holds the unpacked images, ``volumes`` the volumes of all pods."""

    def __init__(
        self,
        runtime: Runtime,
        folder: Path,
        volumes: Path,
        remove: RemoveDirectory,
        images: ImageProvider | None = None,
    ) -> None:
        self._images = images
        self._runtime = runtime
        self._folder = folder
        self._volumes = volumes
        self._remove = remove
        self._lock = asyncio.Lock()

    async def prepare(self, link: Path, source: Object, logins: FindLogins) -> None:
        """Create ``link``, a symbolic link to the unpacked image, unless it exists. Raises ``RuntimeFailure``."""
        if await asyncio.to_thread(link.is_symlink):
            return
        if not isinstance(self._runtime, ImageUnpacker):
            raise RuntimeFailure("FailedMount", f"the {self._runtime.name} runtime has no image volumes")
        images = self._images or ImageProvider(self._runtime.ensure_image)
        image, _, pull_error = await images.provide_image(
            source["reference"], source.get("pullPolicy") or "Always", logins
        )
        if pull_error:
            log.warning("a volume uses an image that was built or loaded on this machine", reason=pull_error)
        async with self._lock:
            files = self._folder / image.removeprefix("sha256:")
            if not files.exists():
                await self._unpack_image(self._runtime, image, files)
            await asyncio.to_thread(_create_symlink, link, files)

    async def _unpack_image(self, runtime: ImageUnpacker, image: str, files: Path) -> None:
        """Unpack an image into a temporary directory and then rename it, so that ``files`` is never incomplete."""
        draft = files.with_name(f".{files.name}")
        await self._remove(draft)
        draft.mkdir(parents=True)
        await runtime.unpack_image(image, draft)
        draft.rename(files)

    async def remove_unused_images(self) -> None:
        """Delete the images that no pod uses. Raises the last failure, after trying every image."""
        if not self._folder.exists():
            return
        failures = []
        async with self._lock:
            for files in await asyncio.to_thread(self._list_unused_images):
                try:
                    await self._remove(files)
                except (RuntimeFailure, OSError) as failure:
                    failures.append(failure)
        if failures:
            raise failures[-1]

    def _list_unused_images(self) -> list[Path]:
        used = {link.readlink() for link in self._volumes.glob("*/volumes/*") if link.is_symlink()}
        return [files for files in self._folder.iterdir() if files not in used]


def _create_symlink(link: Path, files: Path) -> None:
    link.parent.mkdir(parents=True, exist_ok=True)
    link.symlink_to(files, target_is_directory=True)

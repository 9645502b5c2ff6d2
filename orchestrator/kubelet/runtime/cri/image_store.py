"""Loads images from archives into containerd, and removes them."""

import asyncio
import tarfile
import tempfile
from collections.abc import AsyncIterator
from pathlib import Path

from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri import containerd, images
from orchestrator.kubelet.runtime.cri.client import CallFailure, CriClient
from orchestrator.kubelet.runtime.cri.oci import OciImage, decompress_archive, read_archive_images
from orchestrator.kubelet.runtime.docker.mirrors import add_default_tag, qualify_image_name
from orchestrator.kubelet.runtime.errors import ImageInUse, RuntimeFailure

LOAD_FAILED, REMOVE_FAILED = "LoadFailed", "RemoveFailed"


async def load_images(client: CriClient, archive: AsyncIterator[bytes], folder: Path) -> list[str]:
    """Store the images of an archive of ``docker save`` and return their names. ``folder`` has room for the archive.

    Raises ``RuntimeFailure``.
    """
    with tempfile.TemporaryFile(dir=folder) as file, tempfile.TemporaryFile(dir=folder) as scratch:
        async for chunk in archive:
            await asyncio.to_thread(file.write, chunk)
        file.seek(0)
        try:
            with tarfile.open(fileobj=await asyncio.to_thread(decompress_archive, file, scratch)) as tar:
                archive_images = await asyncio.to_thread(read_archive_images, tar)
                return [name for image in archive_images for name in await _import_image(client, image)]
        except CallFailure as failure:
            if failure.is_unknown_method:
                raise RuntimeFailure(
                    LOAD_FAILED, "only containerd can load images; CRI has no method for it"
                ) from failure
            raise
        except (KeyError, TypeError, ValueError, EOFError, OSError, tarfile.TarError) as failure:
            raise RuntimeFailure(LOAD_FAILED, f"expected an archive of docker save: {failure}") from failure


async def _import_image(client: CriClient, image: OciImage) -> list[str]:
    for name in image.names:
        await containerd.import_image(client, qualify_image_name(name), image)
    return list(image.names)


async def remove_image(client: CriClient, name: str) -> None:
    """Remove an image name, and the image too if that was its last name.

    Raises ``RuntimeFailure`` if a container uses the image.
    """
    tagged_name = add_default_tag(qualify_image_name(name))
    image = await images.find_image(client, tagged_name)
    if not image.id:
        raise RuntimeFailure(REMOVE_FAILED, f"there is no image {name}")
    if [tag for tag in image.repo_tags if tag != tagged_name] and tagged_name in image.repo_tags:
        await containerd.remove_image_name(client, tagged_name)
        return
    containers = (
        await client.call("ListContainers", api.ListContainers(), api.Containers, reason=REMOVE_FAILED)
    ).containers
    holders = [
        container.metadata.name for container in containers if container.image_ref in (image.id, *image.repo_digests)
    ]
    if holders:
        raise ImageInUse(f"image {name} is used by the container {holders[0]}")
    request = api.ImageRequest(image=api.Image(image=image.id))
    await client.call("RemoveImage", request, api.Empty, reason=REMOVE_FAILED)

"""Loads images from archives into containerd, and removes them."""

from __future__ import annotations

import asyncio
import tarfile
import tempfile
from collections.abc import AsyncIterator
from pathlib import Path

from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri import containerd, images
from orchestrator.kubelet.runtime.cri.client import CallFailure, Client
from orchestrator.kubelet.runtime.cri.oci import OciImage, images_in, unpacked
from orchestrator.kubelet.runtime.docker.mirrors import full_name
from orchestrator.kubelet.runtime.errors import RuntimeFailure

LOAD, REMOVE = "LoadFailed", "RemoveFailed"
LATEST = "latest"


async def load(client: Client, archive: AsyncIterator[bytes], folder: Path) -> list[str]:
    """Store the images of an archive of ``docker save`` and return their names. ``folder`` has room for the archive.

    Raises ``RuntimeFailure``.
    """
    with tempfile.TemporaryFile(dir=folder) as file, tempfile.TemporaryFile(dir=folder) as scratch:
        async for piece in archive:
            await asyncio.to_thread(file.write, piece)
        file.seek(0)
        try:
            with tarfile.open(fileobj=await asyncio.to_thread(unpacked, file, scratch)) as tar:
                found = await asyncio.to_thread(images_in, tar)
                return [name for image in found for name in await _import(client, image)]
        except CallFailure as failure:
            if failure.is_unknown_method:
                raise RuntimeFailure(LOAD, "only containerd can load images; CRI has no method for it") from failure
            raise
        except (KeyError, TypeError, ValueError, EOFError, OSError, tarfile.TarError) as failure:
            raise RuntimeFailure(LOAD, f"expected an archive of docker save: {failure}") from failure


async def _import(client: Client, image: OciImage) -> list[str]:
    for name in image.names:
        await containerd.import_image(client, full_name(name), image)
    return list(image.names)


async def remove(client: Client, name: str) -> None:
    """Remove an image name, and the image too if that was its last name.

    Raises ``RuntimeFailure`` if a container uses the image.
    """
    complete = _tagged(full_name(name))
    found = await images.find(client, complete)
    if not found.id:
        raise RuntimeFailure(REMOVE, f"there is no image {name}")
    if [tag for tag in found.repo_tags if tag != complete] and complete in found.repo_tags:
        await containerd.remove_name(client, complete)
        return
    used = (await client.call("ListContainers", api.ListContainers(), api.Containers, reason=REMOVE)).containers
    holders = [one.metadata.name for one in used if one.image_ref == found.id]
    if holders:
        raise RuntimeFailure(REMOVE, f"image {name} is used by the container {holders[0]}")
    request = api.ImageRequest(image=api.Image(image=found.id))
    await client.call("RemoveImage", request, api.Empty, reason=REMOVE)


def _tagged(name: str) -> str:
    return name if ":" in name.rpartition("/")[2] or "@" in name else f"{name}:{LATEST}"

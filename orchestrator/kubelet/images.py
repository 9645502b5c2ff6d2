"""Lists, loads and removes the images of a node. Users see the messages of its errors."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from typing import Protocol, runtime_checkable

import msgspec

from actors import Context, Refused, temporary
from orchestrator.client.node import STDOUT, Opened
from orchestrator.client.node_images import Image, Images, LoadImages
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.sessions import SessionActor

PENDING_FRAMES = 16
"""The most chunks of an image archive that are queued for the runtime."""

Loaded = Callable[[list[str]], None]
"""A callback that receives the names of the images in an archive."""


@runtime_checkable
class ImageStore(Protocol):
    """A runtime that stores images. Its methods may raise ``RuntimeFailure``."""

    async def image_store(self) -> str:
        """An identifier of the image store. Nodes that share their images return the same one."""

    async def images(self) -> list[Image]: ...

    async def load_images(self, archive: AsyncIterator[bytes]) -> list[str]:
        """Store the images of a tar archive as ``docker save`` writes it; returns their names."""

    async def remove_image(self, name: str) -> None: ...


@runtime_checkable
class WithoutImages(Protocol):
    """A runtime that stores no images."""

    def explain_images(self) -> Images:
        """How the runtime treats the names of images."""


async def list_images(runtime: Runtime) -> Images:
    if isinstance(runtime, WithoutImages):
        return runtime.explain_images()
    if not isinstance(runtime, ImageStore):
        return Images(note=f"the {runtime.name} runtime cannot list, load or remove images")
    try:
        return Images(await runtime.images(), await runtime.image_store())
    except RuntimeFailure as failure:
        raise Refused("failed", failure.message) from failure


async def load_images(message: LoadImages, runtime: Runtime, context: Context, loaded: Loaded | None) -> Opened:
    """Start the child actor that receives the archive."""
    stream = ArchiveStream(await _store(runtime), loaded)
    return Opened(await context.spawn(SessionActor, stream, message.subscriber, restart=temporary))


async def remove_image(name: str, runtime: Runtime) -> None:
    store = await _store(runtime)
    try:
        await store.remove_image(name)
    except RuntimeFailure as failure:
        raise Refused("failed", failure.message) from failure


async def _store(runtime: Runtime) -> ImageStore:
    if not isinstance(runtime, ImageStore):
        raise Refused("invalid", (await list_images(runtime)).note)
    return runtime


class ArchiveStream:
    """Hands an archive to the runtime while it arrives."""

    def __init__(self, store: ImageStore, loaded: Loaded | None) -> None:
        self._loaded = loaded
        self._store = store
        self._pieces: asyncio.Queue[bytes] = asyncio.Queue(PENDING_FRAMES)

    async def output(self) -> AsyncIterator[tuple[int, bytes]]:
        names = await self._store.load_images(self._received())
        if self._loaded is not None:
            self._loaded(names)
        yield STDOUT, msgspec.json.encode(names)

    async def _received(self) -> AsyncIterator[bytes]:
        while piece := await self._pieces.get():
            yield piece

    async def finish(self) -> int | None:
        return None

    async def input(self, data: bytes) -> None:
        await self._pieces.put(data)

    async def end_input(self) -> None:
        await self._pieces.put(b"")

    async def resize(self, columns: int, rows: int) -> None:
        return None

    async def close(self) -> None:
        return None

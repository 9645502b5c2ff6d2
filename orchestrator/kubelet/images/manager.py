"""Lists, loads and removes the images of a node. Users see the messages of its errors."""

import asyncio
from collections.abc import AsyncIterator, Callable
from typing import Protocol, runtime_checkable

import msgspec

from actors import Context, Refused, temporary
from orchestrator.client.nodes.images import LoadImages, NodeImage, NodeImageList
from orchestrator.client.nodes.sessions import STDOUT, SessionOpened
from orchestrator.kubelet.runtime.docker.mirrors import qualify_image_name
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.streaming.sessions import SessionActor

MAX_PENDING_CHUNKS = 16
"""The most chunks of an image archive that are queued for the runtime."""

ImagesLoadedCallback = Callable[[list[str], list[str]], None]
"""A callback that receives the names and the ids of the images in an archive."""


@runtime_checkable
class ImageStore(Protocol):
    """A runtime that stores images. Its methods may raise ``RuntimeFailure``."""

    async def image_store_id(self) -> str:
        """An identifier of the image store. Nodes that share their images return the same one."""

    async def images(self) -> list[NodeImage]: ...

    async def load_images(self, archive: AsyncIterator[bytes]) -> list[str]:
        """Store the images of a tar archive as ``docker save`` writes it; returns their names."""

    async def remove_image(self, name: str, *, exact: bool = False) -> None:
        """Unless ``exact``, also remove the other spellings of the name, which other images may have."""


@runtime_checkable
class ImagelessRuntime(Protocol):
    """A runtime that stores no images."""

    def explain_image_handling(self) -> NodeImageList:
        """How the runtime treats the names of images."""


async def list_images(runtime: Runtime) -> NodeImageList:
    if isinstance(runtime, ImagelessRuntime):
        return runtime.explain_image_handling()
    if not isinstance(runtime, ImageStore):
        return NodeImageList(note=f"the {runtime.name} runtime cannot list, load or remove images")
    try:
        return NodeImageList([image for image in await runtime.images() if image.names], await runtime.image_store_id())
    except RuntimeFailure as failure:
        raise Refused("failed", failure.message) from failure


async def load_images(
    message: LoadImages, runtime: Runtime, context: Context, on_loaded: ImagesLoadedCallback | None
) -> SessionOpened:
    """Start the child actor that receives the archive."""
    stream = ArchiveStream(await _require_image_store(runtime), on_loaded)
    return SessionOpened(await context.spawn(SessionActor, stream, message.subscriber, restart=temporary))


async def remove_image(name: str, runtime: Runtime) -> None:
    store = await _require_image_store(runtime)
    try:
        await store.remove_image(name)
    except RuntimeFailure as failure:
        raise Refused("failed", failure.message) from failure


async def _require_image_store(runtime: Runtime) -> ImageStore:
    if not isinstance(runtime, ImageStore):
        raise Refused("invalid", (await list_images(runtime)).note)
    return runtime


class ArchiveStream:
    """Hands an archive to the runtime while it arrives."""

    def __init__(self, store: ImageStore, on_loaded: ImagesLoadedCallback | None) -> None:
        self._on_loaded = on_loaded
        self._store = store
        self._chunks: asyncio.Queue[bytes] = asyncio.Queue(MAX_PENDING_CHUNKS)

    async def output(self) -> AsyncIterator[tuple[int, bytes]]:
        names = await self._store.load_images(self._iter_chunks())
        if self._on_loaded is not None:
            loaded, images = set(map(qualify_image_name, names)), await self._store.images()
            ids = [image.id for image in images if not loaded.isdisjoint(map(qualify_image_name, image.names))]
            self._on_loaded(names, ids)
        yield STDOUT, msgspec.json.encode(names)

    async def _iter_chunks(self) -> AsyncIterator[bytes]:
        while chunk := await self._chunks.get():
            yield chunk

    async def finish(self) -> int | None:
        return None

    async def input(self, data: bytes) -> None:
        await self._chunks.put(data)

    async def end_input(self) -> None:
        await self._chunks.put(b"")

    async def resize(self, columns: int, rows: int) -> None:
        return None

    async def close(self) -> None:
        return None

"""The requests of an HTTP server that run until somebody ends them: watches, logs, exec, port-forward and proxied
requests."""

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apiserver.http.watching import FinishWatch

FINISH_SECONDS = 0.2
"""How long a watch may take to send its last bytes when the server stops. A client that does not read is cut off."""


class OpenStreams:
    """Tracks long-running requests and ends them when the server stops, because aiohttp would wait for them."""

    def __init__(self, on_custom: Callable[[], None] = lambda: None) -> None:
        """Create an empty set of streams. ``on_custom`` is called when a custom kind is watched."""
        self._on_custom = on_custom
        self._open: dict[asyncio.Task[Any], asyncio.Queue[Any] | None] = {}
        self.custom_watches: dict[asyncio.Queue[Any], CustomResource] = {}
        """The resource of each open watch of a custom kind, keyed by the watch's frame queue."""
        self._stopping = False

    @contextmanager
    def track(self, frames: asyncio.Queue[Any] | None = None, resource: Resource | None = None) -> Iterator[None]:
        """Track the request of the current task. For a watch of ``resource``, pass its queue as ``frames``: the watch
        is then ended cleanly instead of being cancelled.

        Raises ServiceUnavailable while the server stops: clients watch again as soon as a watch has ended.
        """
        if self._stopping:
            raise errors.service_unavailable("the server is stopping")
        task = asyncio.current_task()
        assert task is not None, "a request is handled by a task"
        self._open[task] = frames
        try:
            with self.track_definition(frames, resource):
                yield
        finally:
            del self._open[task]

    @contextmanager
    def track_definition(self, frames: asyncio.Queue[Any] | None, resource: Resource | None) -> Iterator[None]:
        """Put ``FinishWatch`` into ``frames`` when the definition of a custom ``resource`` changes."""
        if frames is not None and isinstance(resource, CustomResource):
            self.custom_watches[frames] = resource
            self._on_custom()
        try:
            yield
        finally:
            if frames is not None:
                self.custom_watches.pop(frames, None)

    def end_outdated_watches(self, catalog: ResourceCatalog) -> None:
        """End the watches of custom kinds whose definition was changed or removed: their objects look different now."""
        for frames, resource in self.custom_watches.items():
            current = catalog.resource(resource.group, resource.version, resource.plural)
            if not isinstance(current, CustomResource) or current.spec != resource.spec:
                frames.put_nowait(FinishWatch())

    async def end_all(self) -> None:
        self._stopping = True
        tasks = list(self._open)
        for task, frames in self._open.items():
            if frames is None:
                task.cancel()
            else:
                frames.put_nowait(FinishWatch())
        if tasks:
            _, late = await asyncio.wait(tasks, timeout=FINISH_SECONDS)
            for task in late:
                task.cancel()

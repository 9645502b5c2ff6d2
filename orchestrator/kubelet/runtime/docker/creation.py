"""Creates containers on an engine that may have been interrupted in an earlier creation."""

import re
from typing import Any

from aiodocker import DockerError
from aiodocker.containers import DockerContainer, DockerContainers

PODMAN_NAME_IN_USE = re.compile(r"is already in use by ([0-9a-f]{64})\b")


class RecoveringContainers(DockerContainers):
    """Podman reserves a name in its storage before it records the container. If Podman is killed in between, as by a
    power cut, the name belongs to an entry that no request lists, and every further creation would fail.
    """

    async def create(self, config: Any, *, name: str | None = None) -> DockerContainer:
        try:
            return await super().create(config, name=name)
        except DockerError as error:
            holder = PODMAN_NAME_IN_USE.search(str(error.message))
            if holder is None or await self._is_recorded(holder[1]):
                raise
        await self.container(holder[1]).delete()
        return await super().create(config, name=name)

    async def _is_recorded(self, container_id: str) -> bool:
        try:
            await self.get(container_id)
        except DockerError as error:
            if error.status != 404:
                raise
            return False
        return True

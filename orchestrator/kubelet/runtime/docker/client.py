"""The client of the engine. Importing aiodocker is slow, so only ``DockerEngine.connect`` imports this module."""

from aiodocker import Docker


class EngineClient(Docker):
    async def _check_version(self) -> None:
        """Take the API version from a ping, as the ``docker`` command does. For ``/version``, which aiodocker asks,
        the engine starts two programs."""
        if self.api_version == "auto":
            async with self._query("_ping", versioned_api=False) as response:
                await response.read()
            if version := response.headers.get("API-Version"):
                self.api_version = f"v{version}"
        await super()._check_version()

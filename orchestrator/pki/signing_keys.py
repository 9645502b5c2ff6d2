"""What controllers know about the cluster's keys, and how they learn of a rotation."""

import asyncio
from typing import NamedTuple


class SigningKeys(NamedTuple):
    certificate: str = ""
    """The cluster's authorities as PEM; empty if the cluster has none."""
    token_key_id: str = ""
    """The ``kid`` of new tokens; empty if the token key was never rotated."""


class SigningKeyFeed:
    """Holds the ``current`` keys, and wakes the tasks that wait for a change."""

    def __init__(self) -> None:
        self.current = SigningKeys()
        self._changed = asyncio.Event()

    def publish(self, keys: SigningKeys) -> None:
        self.current = keys
        self._changed.set()
        self._changed = asyncio.Event()

    async def wait_for_change(self, known: SigningKeys) -> SigningKeys:
        """Wait until the keys differ from ``known``, and return them."""
        while self.current == known:
            await self._changed.wait()
        return self.current

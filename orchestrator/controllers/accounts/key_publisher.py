"""The base class of controllers that copy the cluster's authority or its tokens into objects."""

from collections.abc import Iterable
from typing import Any

from orchestrator.controllers.framework.controller import Controller
from orchestrator.pki.signing_keys import SigningKeyFeed, SigningKeys


class KeyPublisher(Controller):
    """``certificate`` is the cluster's CA certificate (PEM). With ``key_feed`` the controller follows rotations."""

    def __init__(
        self, *args: Any, certificate: str = "", key_feed: SigningKeyFeed | None = None, **options: Any
    ) -> None:
        super().__init__(*args, **options)
        self._key_feed = key_feed
        self.signing_keys = SigningKeys(certificate) if key_feed is None else key_feed.current

    def list_affected_keys(self) -> Iterable[str]:
        """The keys to reconcile after a rotation."""
        return self.cache(self.kind).keys()

    async def start(self) -> None:
        await super().start()
        if self._key_feed is not None:
            self.context.task(self._follow_rotations(self._key_feed), "rotations")

    async def _follow_rotations(self, feed: SigningKeyFeed) -> None:
        while True:
            self.signing_keys = await feed.wait_for_change(self.signing_keys)
            for key in list(self.list_affected_keys()):
                self.queue.add(key)

"""Provides the image of a container or a volume, and decides whether a pod may use an image that is already present."""

from collections.abc import Callable
from contextlib import ExitStack
from typing import NamedTuple

from orchestrator.kubelet.images.pull_records import Grant, PullRecords, hash_logins
from orchestrator.kubelet.runtime.errors import ImageFailure, OnlyLocalImage, never_pull_error
from orchestrator.kubelet.runtime.runtime import EnsureImage, FindLogins, Logins

DOUBTFUL_IMAGE = "the node's image of that name may be an old copy, and runs only with imagePullPolicy: IfNotPresent"


class ProvidedImage(NamedTuple):
    id: str
    was_pulled: bool = False
    pull_error: str = ""
    """Why the pull failed, if an image that was built or loaded on the node is used instead."""


class ImageProvider:
    """Provides the images of one node. ``records`` is None for a runtime that stores no images.

    With ``requires_pulls``, no image of the node replaces a pull that has failed.
    """

    def __init__(
        self, ensure_image: EnsureImage, records: PullRecords | None = None, *, requires_pulls: bool = False
    ) -> None:
        self._ensure_image = ensure_image
        self._records = records
        self._requires_pulls = requires_pulls

    async def provide_image(
        self, image: str, policy: str, find_logins: FindLogins, on_pull: Callable[[], None] | None = None
    ) -> ProvidedImage:
        """Provide an image by its pull policy. ``on_pull`` is called when a pull begins. Raises ``RuntimeFailure``."""
        records = self._records
        try:
            provided = await self._ensure_and_record(image, policy, find_logins, on_pull)
            if provided.was_pulled or records is None or await records.may_use_cached(image, provided.id, find_logins):
                return provided
            if policy == "Never":
                raise never_pull_error(image)
            return await self._ensure_and_record(image, "Always", find_logins, on_pull)
        except OnlyLocalImage as failure:
            if self._requires_pulls:
                raise
            if records is not None and not await records.may_replace_pull(image, failure.image_id, find_logins):
                raise
            if failure.is_doubtful and not (records is not None and records.was_loaded(failure.image_id)):
                raise ImageFailure(failure.reason, f"{failure.message}; {DOUBTFUL_IMAGE}") from failure
            return ProvidedImage(failure.image_id, pull_error=failure.message)

    async def _ensure_and_record(
        self, image: str, policy: str, find_logins: FindLogins, on_pull: Callable[[], None] | None
    ) -> ProvidedImage:
        """A runtime asks for credentials before each attempt to pull, so its last question names the image's source."""
        records, is_pending = self._records, False
        grant: Grant | None = None

        async def prepare_attempt(source: str) -> Logins:
            nonlocal grant, is_pending
            if grant is None and on_pull is not None:
                on_pull()
            logins = await find_logins(source)
            grant = Grant(image, source, hash_logins(logins.from_secrets))
            if records is not None and logins.from_secrets and not is_pending:
                tracking.enter_context(records.track_pull(image))
                is_pending = True
            return logins

        with ExitStack() as tracking:
            image_id = await self._ensure_image(image, policy, prepare_attempt)
        if records is not None and grant is not None:
            records.finish_pull(image_id, grant)
        return ProvidedImage(image_id, was_pulled=grant is not None)

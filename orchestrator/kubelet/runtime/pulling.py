"""Applies a pull policy for the runtimes that store images: tries each mirror and each credential in turn."""

import asyncio
import re
from collections.abc import AsyncIterator
from typing import Protocol
from weakref import WeakValueDictionary

from orchestrator.kubelet.runtime.docker.mirrors import Mirrors, has_registry, mirror_names, qualify_image_name
from orchestrator.kubelet.runtime.errors import (
    ImageFailure,
    OnlyLocalImage,
    RuntimeFailure,
    never_pull_error,
    pull_error,
)
from orchestrator.kubelet.runtime.runtime import FindLogins, Login, Logins

BUILT_IN_REPOSITORIES = ("podium/web", "podium/sh", "podium.dev/web", "podium.dev/sh", "podium.dev/pause")
_build_locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
"""A lock for each built-in image, so that the replicas of a workload build their image only once."""

# Docker, Podman, containerd and CRI-O report the cause of a failed pull only as text.
_OVERLOADED = re.compile(
    r"too ?many ?requests|(?:status|code|http|registry)\W{1,3}(?:429|5\d\d)\b|: (?:429|5\d\d) ", re.IGNORECASE
)
_MISSING = re.compile(
    r"not found|(?:manifest|name) unknown|(?:status|code|http)\W{1,3}40[134]\b"
    # Most registries deny access to a repository that does not exist, so that private names stay secret.
    r"|denied: |access denied|: denied|unauthorized|forbidden|authentication required|no basic auth credentials",
    re.IGNORECASE,
)
_UNREACHABLE = re.compile(
    r'\b(?:Get|Head) "?https?://|dial tcp|failed to do request|pinging container registry'
    # Podman reports only the innermost cause.
    r"|^(?:connection refused|no route to host|network is unreachable|lookup \S+.*: .+|i/o timeout)$"
    r"|^net/http: TLS handshake timeout$"
)


class ImagePuller(Protocol):
    """The operations of a runtime on images. Methods may raise ``RuntimeFailure``."""

    async def find_image_id(self, names: tuple[str, ...]) -> str:
        """The id of the image that is present under one of these names, the original name being last; "" if none is."""

    async def pull_image(self, name: str, login: Login | None) -> str:
        """Pull the image from ``name`` and return its id."""

    async def list_pulled_names(self, image_id: str) -> list[str] | None:
        """The names under which the image is in a registry; None if the runtime does not know where it came from."""

    async def load_archive(self, archive: AsyncIterator[bytes]) -> None:
        """Store the image of an archive in the format of ``docker save``."""


async def apply_pull_policy(
    puller: ImagePuller, image: str, policy: str, logins: FindLogins | None, mirrors: Mirrors
) -> str:
    """Provide an image and return its id. Raises ``ImageFailure``, which may be an ``OnlyLocalImage``."""
    if is_built_in(image):
        return await _provide_built_in_image(puller, image)
    names = (*mirror_names(image, mirrors), qualify_image_name(image))
    local_id = await puller.find_image_id(names)
    if local_id and policy != "Always":
        return local_id
    if policy == "Never":
        raise never_pull_error(image)
    errors: list[str] = []
    notes: tuple[str, ...] = ()
    for name in names:
        # A mirror gets only credentials of its own.
        credentials = Logins() if logins is None else await logins(name)
        notes = credentials.errors
        for login in credentials.credentials or (None,):
            try:
                return await puller.pull_image(name, login)
            except RuntimeFailure as failure:
                errors.append(failure.message)
    error = pull_error(image, "; ".join(dict.fromkeys((*errors, *notes))))
    if local_id and all(map(is_missing_or_unreachable, errors)):
        pulled_names = await puller.list_pulled_names(local_id)
        if set(map(get_repository, pulled_names or ())).isdisjoint(map(get_repository, names)):
            raise OnlyLocalImage(error, local_id, is_doubtful=pulled_names is None and has_registry(image))
    raise error


async def _provide_built_in_image(puller: ImagePuller, image: str) -> str:
    """Build the image unless it is present. No registry is asked, because strangers could own these names there."""
    from orchestrator.kubelet.runtime.images.archive import build_image_archive

    async def stream_archive(archive: bytes) -> AsyncIterator[bytes]:
        yield archive

    names = (qualify_image_name(image),)
    async with _build_locks.setdefault(names[0], asyncio.Lock()):
        if image_id := await puller.find_image_id(names):
            return image_id
        try:
            await puller.load_archive(stream_archive(await asyncio.to_thread(build_image_archive, image)))
        except (OSError, ValueError, RuntimeFailure) as error:
            reason = error.message if isinstance(error, RuntimeFailure) else error
            raise ImageFailure("ErrImagePull", f'the built-in image "{image}" cannot be built: {reason}') from error
        return await puller.find_image_id(names)


def is_built_in(image: str) -> bool:
    """Whether Podium builds the image itself. Any tag is accepted, but no digest."""
    return "@" not in image and get_repository(image).removeprefix("docker.io/") in BUILT_IN_REPOSITORIES


def is_missing_or_unreachable(error: str) -> bool:
    """Whether the text of a failed pull says that the registry does not offer the image, or did not respond at all."""
    return not _OVERLOADED.search(error) and bool(_MISSING.search(error) or _UNREACHABLE.search(error))


def get_repository(image: str) -> str:
    """The name with its registry, but without tag and digest."""
    path, slash, last = qualify_image_name(image).partition("@")[0].rpartition("/")
    return f"{path}{slash}{last.partition(':')[0]}"

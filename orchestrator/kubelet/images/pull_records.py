"""Records which pull secrets gave access to each image, so that other pods cannot run the image from the node's cache.

The rules follow KEP-2535 with its default policy: an image without a record was preloaded, and every pod may use it.
"""

import contextlib
import hashlib
from collections import Counter
from collections.abc import Collection, Iterable, Iterator
from functools import cached_property
from pathlib import Path

import msgspec

from actors.log import Log
from orchestrator.kubelet.runtime.docker.mirrors import qualify_image_name
from orchestrator.kubelet.runtime.errors import ImageFailure, pull_error
from orchestrator.kubelet.runtime.pulling import get_repository
from orchestrator.kubelet.runtime.runtime import FindLogins, Login
from orchestrator.kubelet.state_file import STATE_WRITING
from orchestrator.private_files import write_private_file

MAX_GRANTS = 100
"""The most grants that are kept for an image. A pod whose grant was dropped has to ask the registry again."""
MAX_LOADED = 1000
"""The most loaded images that are remembered. After a failed pull, an older image counts as one of unknown origin."""

log = Log(name="orchestrator.kubelet")


class Grant(msgspec.Struct, frozen=True):
    """A pull that succeeded. ``source`` is ``image`` at its registry or at a mirror."""

    image: str
    source: str
    secrets_hash: str
    """The hash of the pod's credentials for ``source``; empty if the pod had none, so that every pod could pull."""


class StoredRecords(msgspec.Struct):
    grants: dict[str, list[Grant]] = {}
    """The grants by image id, oldest first."""
    pending: dict[str, int] = {}
    """The number of pulls with secrets whose result is unknown, by image name. After a crash, such a pull may have left
    an image that has no grant and is not preloaded."""
    loaded: list[str] = []
    """The ids of the images from ``podium image load``, oldest first."""


class PullRecords:
    """The records in ``file``, which is read on first use. All nodes of a process share one instance."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._running: Counter[str] = Counter()

    @cached_property
    def _stored(self) -> StoredRecords:
        """Raises ``ImageFailure`` while the file is unreadable, because private images would count as preloaded."""
        try:
            return msgspec.json.decode(self._file.read_bytes(), type=StoredRecords)
        except FileNotFoundError:
            return StoredRecords()
        except (OSError, msgspec.DecodeError) as failure:
            remedy = "delete the file to let all pods use the images that the node has"
            message = f"cannot read which pods may use which image from {self._file} ({failure}); {remedy}"
            raise ImageFailure("ErrImagePull", message) from failure

    async def may_use_cached(self, image: str, image_id: str, find_logins: FindLogins) -> bool:
        """Whether a pod may run an image that is present without asking the registry."""
        if image_id not in self._stored.grants:
            return get_repository(image) not in map(get_repository, self._stored.pending)
        return await self._has_grant(image_id, find_logins)

    async def may_replace_pull(self, image: str, image_id: str, find_logins: FindLogins) -> bool:
        """Whether a pod may run an image after a failed pull. Not every runtime remembers where an image came from."""
        grants = self._stored.grants.get(image_id)
        if grants is None:
            return get_repository(image) not in map(get_repository, self._interrupted_pulls())
        was_pulled = any(get_repository(grant.image) == get_repository(image) for grant in grants)
        return not was_pulled and await self._has_grant(image_id, find_logins)

    def _interrupted_pulls(self) -> Iterable[str]:
        return Counter(self._stored.pending) - self._running

    async def _has_grant(self, image_id: str, find_logins: FindLogins) -> bool:
        grants = tuple(self._stored.grants[image_id])
        if any(not grant.secrets_hash for grant in grants):
            return True
        for source in {grant.source for grant in grants}:
            secrets_hash = hash_logins((await find_logins(source)).from_secrets)
            if any((grant.source, grant.secrets_hash) == (source, secrets_hash) for grant in grants):
                return True
        return False

    @contextlib.contextmanager
    def track_pull(self, image: str) -> Iterator[None]:
        """Mark a pull with secrets as pending. Raises ``ImageFailure`` if the mark cannot be stored.

        ``finish_pull`` or an ``ImageFailure`` removes the mark. After any other error, the pull may have succeeded.
        """
        name, pending = qualify_image_name(image), self._stored.pending
        pending[name] = pending.get(name, 0) + 1
        self._running[name] += 1
        try:
            if error := self._save():
                raise pull_error(image, f"the pull cannot be recorded: {error}")
            yield
        except ImageFailure:
            if (count := pending.pop(name, 0)) > 1:
                pending[name] = count - 1
            self._save()
            raise
        finally:
            self._running -= Counter([name])

    def finish_pull(self, image_id: str, grant: Grant) -> None:
        grants = self._stored.grants.setdefault(image_id, [])
        was_pending = self._stored.pending.pop(qualify_image_name(grant.image), 0)
        if was_pending or grant not in grants:
            grants[:] = [*(older for older in grants if older != grant), grant][-MAX_GRANTS:]
            self._save()

    def record_load(self, image_ids: Collection[str]) -> None:
        with contextlib.suppress(ImageFailure):  # Each pull reports that the file is unreadable.
            older = [image_id for image_id in self._stored.loaded if image_id not in image_ids]
            self._stored.loaded = [*older, *image_ids][-MAX_LOADED:]
            self._save()

    def was_loaded(self, image_id: str) -> bool:
        return image_id in self._stored.loaded

    def forget_image(self, image_id: str) -> None:
        with contextlib.suppress(ImageFailure):  # A grant for a deleted image does no harm.
            if self._stored.grants.pop(image_id, None) is not None:
                self._save()

    def _save(self) -> str:
        """Write the file. Returns the error, or "" on success."""
        try:
            write_private_file(self._file, msgspec.json.encode(self._stored))
        except OSError as failure:
            log.warning("the records of image pulls were not saved", file=str(self._file), reason=str(failure))
            STATE_WRITING.report_failure(failure, subject=str(self._file))
            return str(failure)
        STATE_WRITING.report_success(subject=str(self._file))
        return ""


def hash_logins(logins: Iterable[Login]) -> str:
    """A hash of a set of credentials; "" for the empty set."""
    encoded = sorted(set(map(msgspec.json.encode, logins)))
    return hashlib.sha256(b"".join(encoded)).hexdigest() if encoded else ""

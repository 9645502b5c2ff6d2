"""The users and groups that images name, which decide about the groups of their programs.

The engine adds the groups that the image gives a user only if no primary group is configured. Kubernetes adds them in
any case, unless ``supplementalGroupsPolicy`` is Strict.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import msgspec

from orchestrator.kubelet.runtime.docker import images
from orchestrator.kubelet.runtime.docker.engine import engine
from orchestrator.kubelet.runtime.docker.unpacking import NEVER_RUN
from orchestrator.kubelet.runtime.image_user import check_non_root
from orchestrator.kubelet.runtime.runtime import ContainerConfig

if TYPE_CHECKING:
    import aiodocker

PASSWD, GROUP = "/etc/passwd", "/etc/group"
ROOT = "0"


class Accounts(NamedTuple):
    """The lines of an image's ``/etc/passwd`` and ``/etc/group``, split at their colons."""

    users: tuple[tuple[str, ...], ...] = ()
    groups: tuple[tuple[str, ...], ...] = ()

    def primary_group(self, user: str) -> int:
        """The primary group of a user, given by name or id. As in Docker, it is 0 if ``/etc/passwd`` has no entry."""
        return next((int(one[3]) for one in self.users if len(one) > 3 and user in (one[0], one[2])), 0)

    def other_groups(self, user: str) -> tuple[int, ...]:
        """The groups that list the user as a member."""
        name = next((one[0] for one in self.users if len(one) > 2 and user in (one[0], one[2])), None)
        return tuple(int(one[2]) for one in self.groups if len(one) > 3 and name in one[3].split(","))


class ImageUsers:
    """Reads and caches the users and groups of one engine's images. The content of an image id never changes."""

    def __init__(self) -> None:
        self._names: dict[str, str] = {}
        self._accounts: dict[str, Accounts] = {}

    async def resolve(self, docker: aiodocker.Docker, config: ContainerConfig) -> tuple[ContainerConfig, str]:
        """Returns ``config`` with its groups set by ``supplementalGroupsPolicy``, and the image's default user.

        Raises ``RuntimeFailure``.
        """
        image = config.image_id
        if image not in self._names:
            self._names[image] = await images.user_of(docker, image)
        own = self._names[image]
        if config.user is None and config.non_root:
            check_non_root(own, config.name)
        user = (own.partition(":")[0] or ROOT) if config.user is None else str(config.user)
        grouped = config.group is not None or (config.user is None and ":" in own)
        if grouped is config.only_these_groups:
            return config, own
        if image not in self._accounts:
            self._accounts[image] = await _read(docker, image)
        accounts = self._accounts[image]
        if config.only_these_groups:
            return msgspec.structs.replace(config, group=accounts.primary_group(user)), own
        groups = (*config.supplemental_groups, *accounts.other_groups(user))
        return msgspec.structs.replace(config, supplemental_groups=tuple(dict.fromkeys(groups))), own


async def _read(docker: aiodocker.Docker, image: str) -> Accounts:
    with engine("CreateContainerError"):
        made = await docker.containers.create({"Image": image, "Cmd": NEVER_RUN})
        try:
            return Accounts(await _lines(made, PASSWD), await _lines(made, GROUP))
        finally:
            await made.delete(force=True, v=True)


async def _lines(container: aiodocker.containers.DockerContainer, path: str) -> tuple[tuple[str, ...], ...]:
    """The fields of each line of the file ``path`` in the container; empty if there is no such file."""
    import aiodocker

    try:
        archive = await container.get_archive(path)
    except aiodocker.DockerError as refusal:
        if refusal.status != 404:
            raise
        return ()
    with archive:
        entry = archive.next()
        file = archive.extractfile(entry) if entry is not None and entry.isfile() else None
        text = "" if file is None else file.read().decode(errors="replace")
    return tuple(tuple(line.split(":")) for line in text.splitlines())

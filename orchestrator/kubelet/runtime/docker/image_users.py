"""The users and groups that images name, which decide about the groups of their programs.

The engine adds the groups that the image gives a user only if no primary group is configured. Kubernetes adds them in
any case, unless ``supplementalGroupsPolicy`` is Strict.
"""

from typing import TYPE_CHECKING, NamedTuple

import msgspec

from orchestrator.apimachinery.bounded_cache import BoundedDict
from orchestrator.kubelet.runtime.docker import images
from orchestrator.kubelet.runtime.docker.engine import translate_engine_errors
from orchestrator.kubelet.runtime.docker.unpacking import NEVER_RUN
from orchestrator.kubelet.runtime.image_user import check_non_root
from orchestrator.kubelet.runtime.runtime import ContainerConfig

if TYPE_CHECKING:
    import aiodocker

PASSWD, GROUP = "/etc/passwd", "/etc/group"
ROOT_UID = "0"

MAX_IMAGES = 256
"""The most images whose users are cached. Every build of an image has a new ID."""


class ImageAccounts(NamedTuple):
    """The lines of an image's ``/etc/passwd`` and ``/etc/group``, split at their colons."""

    users: tuple[tuple[str, ...], ...] = ()
    groups: tuple[tuple[str, ...], ...] = ()

    def primary_group(self, user: str) -> int:
        """The primary group of a user, given by name or id. As in Docker, it is 0 if ``/etc/passwd`` has no entry."""
        return next((int(entry[3]) for entry in self.users if len(entry) > 3 and user in (entry[0], entry[2])), 0)

    def supplementary_groups(self, user: str) -> tuple[int, ...]:
        """The groups that list the user as a member."""
        name = next(
            (
                user_entry[0]
                for user_entry in self.users
                if len(user_entry) > 2 and user in (user_entry[0], user_entry[2])
            ),
            None,
        )
        return tuple(
            int(group_entry[2])
            for group_entry in self.groups
            if len(group_entry) > 3 and name in group_entry[3].split(",")
        )


class ImageUserCache:
    """Reads and caches the users and groups of one engine's images. The content of an image id never changes."""

    def __init__(self) -> None:
        self._names: BoundedDict[str, str] = BoundedDict(MAX_IMAGES)
        self._accounts: BoundedDict[str, ImageAccounts] = BoundedDict(MAX_IMAGES)

    async def resolve_groups(self, docker: aiodocker.Docker, config: ContainerConfig) -> tuple[ContainerConfig, str]:
        """Returns ``config`` with its groups set by ``supplementalGroupsPolicy``, and the image's default user.

        Raises ``RuntimeFailure``.
        """
        image = config.image_id
        if image not in self._names:
            self._names.put(image, await images.image_user(docker, image))
        image_user = self._names[image]
        if config.user is None and config.non_root:
            check_non_root(image_user, config.name)
        user = (image_user.partition(":")[0] or ROOT_UID) if config.user is None else str(config.user)
        has_group = config.group is not None or (config.user is None and ":" in image_user)
        if has_group is config.only_these_groups:
            return config, image_user
        if image not in self._accounts:
            self._accounts.put(image, await _read_accounts(docker, image))
        accounts = self._accounts[image]
        if config.only_these_groups:
            return msgspec.structs.replace(config, group=accounts.primary_group(user)), image_user
        groups = (*config.supplemental_groups, *accounts.supplementary_groups(user))
        return msgspec.structs.replace(config, supplemental_groups=tuple(dict.fromkeys(groups))), image_user


async def _read_accounts(docker: aiodocker.Docker, image: str) -> ImageAccounts:
    with translate_engine_errors("CreateContainerError"):
        container = await docker.containers.create({"Image": image, "Cmd": NEVER_RUN})
        try:
            return ImageAccounts(await _read_colon_file(container, PASSWD), await _read_colon_file(container, GROUP))
        finally:
            await container.delete(force=True, v=True)


async def _read_colon_file(container: aiodocker.containers.DockerContainer, path: str) -> tuple[tuple[str, ...], ...]:
    """The fields of each line of the file ``path`` in the container; empty if there is no such file."""
    import aiodocker

    try:
        archive = await container.get_archive(path)
    except aiodocker.DockerError as error:
        if error.status != 404:
            raise
        return ()
    with archive:
        entry = archive.next()
        file = archive.extractfile(entry) if entry is not None and entry.isfile() else None
        text = "" if file is None else file.read().decode(errors="replace")
    return tuple(tuple(line.split(":")) for line in text.splitlines())

"""Records the images that a cluster has pulled. Only these may be deleted: the runtime also holds the user's images."""

import asyncio
from collections.abc import Iterable
from functools import cached_property
from pathlib import Path

import msgspec

from actors.log import Log
from orchestrator.client.nodes.images import NodeImage
from orchestrator.kubelet.images.pull_records import PullRecords
from orchestrator.kubelet.runtime.docker.mirrors import qualify_image_name
from orchestrator.kubelet.runtime.pulling import get_repository
from orchestrator.kubelet.state_file import STATE_WRITING
from orchestrator.private_files import replace_file

PULL_RECORDS_FILE = "image_pull_records.json"

log = Log(name="orchestrator.kubelet")


class PulledImage(msgspec.Struct):
    """An image that ``store`` did not have before a pull. ``names`` are those that pulls gave it.

    Times are in Unix seconds.
    """

    store: str
    names: set[str]
    pulled_at: float
    used_at: float

    def owns(self, image: NodeImage) -> bool:
        """False if somebody else has tagged the image.

        An image that lost its tag is listed by its digest or without a name, and still counts as ours.
        """
        repositories = {get_repository(name) for name in self.names}
        return all(name in self.names or ("@" in name and get_repository(name) in repositories) for name in image.names)


class PulledImages:
    """The record of pulled images, read from ``file`` on first use. All nodes of a process share it, as they share
    their runtime's images."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self.used: dict[str, set[str]] = {}
        """For each node name, the ids of the images that the node's containers use."""
        self.records = PullRecords(file.with_name(PULL_RECORDS_FILE))
        self.deleting = asyncio.Lock()

    @cached_property
    def entries(self) -> dict[str, PulledImage]:
        """The pulled images by image id, as read from the file."""
        try:
            return msgspec.json.decode(self._file.read_bytes(), type=dict[str, PulledImage])
        except FileNotFoundError:
            return {}
        except (OSError, msgspec.DecodeError) as failure:
            log.warning("images that were pulled before will stay", file=str(self._file), reason=str(failure))
            return {}

    def record_load(self, names: list[str], image_ids: list[str]) -> None:
        self.disown(names)
        self.records.record_load(image_ids)

    def disown(self, names: Iterable[str]) -> None:
        """Drop the entries of the images with these names or ids, so that they are never garbage collected."""
        protected = {qualify_image_name(name) for name in names}
        for image_id, entry in list(self.entries.items()):
            if not protected.isdisjoint(map(qualify_image_name, (image_id, *entry.names))):
                del self.entries[image_id]
                self.save()

    def save(self) -> None:
        """Write the file. A failure is only reported, because image deletion must continue when the disk is full."""
        try:
            with replace_file(self._file, sync=False) as file:
                file.write(msgspec.json.encode(self.entries))
        except OSError as failure:
            log.warning("the list of pulled images was not saved", file=str(self._file), reason=str(failure))
            STATE_WRITING.report_failure(failure, subject=str(self._file))
        else:
            STATE_WRITING.report_success(subject=str(self._file))

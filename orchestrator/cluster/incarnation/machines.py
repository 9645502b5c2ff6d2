"""Compares the machines with a state that may have gone back: which are missing, and which files they hold."""

from collections.abc import Collection, Iterable
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import Never

from actors import Actor, ActorError
from orchestrator.api.volumes import get_volume_path, is_legacy_volume, list_volume_nodes
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import NODES, PERSISTENTVOLUMES
from orchestrator.client.messages import Enqueue
from orchestrator.client.nodes.volumes import ManageVolumeDirectory, VolumeDirectory
from orchestrator.client.view import View
from orchestrator.cluster.incarnation.gate import INCARNATION_RECORD
from orchestrator.cluster.incarnation.record import read_incarnation_record, update_incarnation_record
from orchestrator.controllers.volumes.provisioner import AskNode, is_local_volume
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.volumes.local import CLAIMS_DIRECTORY

FIRST_AUDIT_SECONDS, AUDIT_SECONDS = 5.0, 30.0
LIST_DIRECTORIES = ManageVolumeDirectory("inspect", f"/{CLAIMS_DIRECTORY}/any", with_siblings=True)
STRAY_VOLUMES = BackgroundWork(
    "stray-volumes",
    "since the state has gone back, no volume leads to some directories with files",
    "copy the files that you need into the volume of a claim, and delete the directories",
    min_failures=1,
    min_seconds=0,
)


class NodeRecorder(Actor):
    """Keeps the names of the nodes of other machines in the incarnation record, which outlasts the state."""

    def __init__(self, informers: Informers, data_dir: Path, own_nodes: Collection[str]) -> None:
        self._informers = informers
        self._data_dir = data_dir
        self._own_nodes = own_nodes

    async def start(self) -> None:
        own_nodes = self._own_nodes

        def select_added_or_deleted(old: View | None, new: View | None) -> Iterable[str]:
            node = new if old is None else old if new is None else None
            return () if node is None or node.name in own_nodes else (node.name,)

        await self._informers.subscribe(NODES, self.context.ref, select_added_or_deleted)

    async def receive(self, message: Enqueue) -> None:
        names = {node.name for node in (await self._informers.synced(NODES)).list()}
        if (record := read_incarnation_record(self._data_dir)) is None:
            return
        nodes = tuple(sorted(name for name in names if name not in self._own_nodes))
        missing_nodes = tuple(name for name in record.missing_nodes if name not in names)
        try:
            update_incarnation_record(self._data_dir, nodes=nodes, missing_nodes=missing_nodes)
        except OSError as error:
            INCARNATION_RECORD.report_failure(error, subject="nodes")
        else:
            INCARNATION_RECORD.report_success(subject="nodes")


class VolumeAuditor(Actor):
    """Reports the volume directories that the state does not know. The first incarnation is not checked."""

    def __init__(self, informers: Informers, data_dir: Path, ask_node: AskNode) -> None:
        self._informers = informers
        self._data_dir = data_dir
        self._ask_node = ask_node

    async def start(self) -> None:
        self.context.task(self._audit_forever(), "audit")

    async def receive(self, message: Never) -> None:
        await super().receive(message)

    async def _audit_forever(self) -> None:
        await self.context.clock.sleep(FIRST_AUDIT_SECONDS)
        while True:
            record = read_incarnation_record(self._data_dir)
            with suppress(ActorError):  # The informers report why they cannot list.
                if record and record.incarnation.began and (strays := await self._find_strays()):
                    STRAY_VOLUMES.report_failure(", ".join(strays))
                else:
                    STRAY_VOLUMES.report_success()
            await self.context.clock.sleep(AUDIT_SECONDS)

    async def _find_strays(self) -> list[str]:
        """The stray directories of the machines that answer."""
        strays, answered, cache = [], set[str](), await self._informers.synced(PERSISTENTVOLUMES)
        for node in (await self._informers.synced(NODES)).list():
            if node.name not in answered:
                volumes = cache.list()  # Taken first, because a directory is removed before its volume.
                with suppress(ActorError):
                    machine = await self._ask_node(node, LIST_DIRECTORIES)
                    answered.update(machine.nodes)
                    strays += [f"{path} on {node.name}" for path in list_stray_directories(machine, volumes)]
        return strays


def list_stray_directories(machine: VolumeDirectory, volumes: Iterable[View]) -> list[PurePosixPath]:
    """The machine's directories that have no volume, or whose volume has its directory on another machine. Pure."""
    strays = set(machine.siblings)
    for volume in volumes if strays else ():
        holders = (
            list_volume_nodes(volume.spec) if is_local_volume(volume) and not is_legacy_volume(volume.spec) else []
        )
        if not holders or not set(holders).isdisjoint(machine.nodes):
            strays.discard(PurePosixPath(get_volume_path(volume.spec)).name)
    return [PurePosixPath(machine.path).with_name(name) for name in sorted(strays)]

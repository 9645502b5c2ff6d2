"""Machines that keep the directories of local volumes in memory, for tests of the provisioner."""

from pathlib import PurePosixPath

from actors import Refused
from orchestrator.client.kinds import NODES
from orchestrator.client.nodes.volumes import VolumeDirectory
from orchestrator.controllers.volumes.provisioner import VolumeProvisioner

BASE = "/data/claims"


class Machine:
    def __init__(self, *nodes):
        self.nodes = nodes
        self.directories = {}
        """Whether each directory has files, by its name."""
        self.error = ""

    def handle_request(self, request):
        if self.error:
            raise Refused("failed", self.error)
        name = PurePosixPath(request.path).name
        if request.action == "create":
            self.directories.setdefault(name, False)
        elif request.action == "remove":
            self.directories.pop(name, None)
        return VolumeDirectory(self.nodes, request.path, name in self.directories, self.directories.get(name, False))


async def add_nodes(harness, machine):
    for name in machine.nodes:
        await harness.client.create(NODES, {"metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}}})


async def start_provisioner(harness, *machines, unregistered=(), **options):
    """Register the nodes of ``machines``, and start a provisioner that sends its requests to them."""
    for machine in machines:
        if machine not in unregistered:
            await add_nodes(harness, machine)

    async def ask_node(node, request):
        return next(machine for machine in machines if node.name in machine.nodes).handle_request(request)

    return await harness.start_controller(VolumeProvisioner, base_path=BASE, ask_node=ask_node, **options)

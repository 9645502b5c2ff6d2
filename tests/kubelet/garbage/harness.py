"""A garbage collector over a runtime whose images a test controls."""

import asyncio
import random
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from actors import LoopClock
from orchestrator.client.nodes.images import NodeImage
from orchestrator.client.nodes.usage import FilesystemStats, MachineUsage
from orchestrator.kubelet.garbage.collector import ImageCollector
from orchestrator.kubelet.garbage.pulled import PulledImages
from orchestrator.kubelet.runtime.behaviour import Behaviours
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import FindLogins
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from orchestrator.kubelet.runtime.simulated_world import SimulatedWorld
from orchestrator.kubelet.settings import ImagePolicy

GIB = 1024**3
DEFAULT_POLICY = ImagePolicy()


class FakeImageRuntime(SimulatedRuntime):
    """Its disk has 100 GiB, of which each image takes 4. The id of an image is its name without the tag."""

    def __init__(self, world: SimulatedWorld) -> None:
        super().__init__(world)
        self.names: dict[str, list[str]] = {}
        self.other_gib = 0.0
        self.busy = ""

    async def ensure_image(self, image: str, policy: str, logins: FindLogins | None = None) -> str:
        names = self.names.get(image_id := image.partition(":")[0], [])
        if logins is not None and (image not in names or policy == "Always"):
            await logins(image)
        self.names[image_id] = sorted({*names, image})
        return image_id

    async def image_store_id(self) -> str:
        return "engine"

    async def images(self) -> list[NodeImage]:
        return [NodeImage(image_id, [*names]) for image_id, names in self.names.items()]

    async def remove_image(self, name: str, *, exact: bool = False) -> None:
        if name == self.busy:
            raise RuntimeFailure("RemoveFailed", "a container uses it")
        if not exact:
            await self.remove_image(f"localhost/{name}", exact=True)  # As on Podman.
        self.names.pop(name, None)
        self.names = {
            image_id: [tag for tag in names if tag != name] for image_id, names in self.names.items() if names != [name]
        }

    async def disk(self) -> FilesystemStats:
        return FilesystemStats(100 * GIB, int((100 - self.other_gib - 4 * len(self.names)) * GIB), 0, 0, 0)

    async def machine_usage(self) -> MachineUsage:
        return MachineUsage(0, 0, disk=await self.disk())


@pytest.fixture
async def engine() -> AsyncIterator[FakeImageRuntime]:
    world = SimulatedWorld(LoopClock(), random.Random(1), Behaviours(()))
    yield FakeImageRuntime(world)
    world.close()


def make_collector(engine: FakeImageRuntime, folder: Path, policy: ImagePolicy = DEFAULT_POLICY) -> ImageCollector:
    pulled = PulledImages(folder / "pulled.json")
    return ImageCollector("node-1", engine, pulled, policy=policy, disk=engine.disk, clock=LoopClock())


async def use_images(images: ImageCollector, *names: str, policy: str = "IfNotPresent") -> None:
    for name in names:
        await images.ensure_image(name, policy)
        await asyncio.sleep(200)

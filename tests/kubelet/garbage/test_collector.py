"""Which images are deleted, and when."""

import asyncio
from pathlib import Path

import pytest

from actors import LoopClock, System
from orchestrator.client.client import Client
from orchestrator.client.kinds import PODS
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.client.protocol import Identity
from orchestrator.client.recorder import EventRecorder
from orchestrator.kubelet.kubelet import Kubelet
from orchestrator.kubelet.node.heartbeats import HeartbeatScheduler
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.node.registrations import RegistrationLimiter
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.probes.prober import SimulatedProber
from orchestrator.kubelet.runtime.runtime import FindLogins, Logins
from orchestrator.kubelet.settings import ImagePolicy
from tests.client.fake import FakeApi
from tests.kubelet.eviction.harness import RefreshingVolumeManager
from tests.kubelet.garbage.harness import (
    FakeImageRuntime,
    make_collector,
    use_images,
)
from tests.kubelet.pod_builders import container, manifest


async def test_the_least_recently_used_go_from_the_high_threshold_to_the_low(
    engine: FakeImageRuntime, tmp_path: Path
) -> None:
    images = make_collector(engine, tmp_path)
    await use_images(images, "a:1", "b:1", "c:1", "d:1", "a:1")
    engine.other_gib = 68
    await images.collect()
    assert len(engine.names) == 4
    engine.other_gib = 70
    await make_collector(engine, tmp_path).collect()  # of the next daemon
    assert sorted(engine.names) == ["a", "d"]


async def test_a_build_with_the_name_of_a_pulled_image_stays(engine: FakeImageRuntime, tmp_path: Path) -> None:
    images = make_collector(engine, tmp_path)
    await use_images(images, "shop:1")
    engine.names["built"], engine.other_gib = ["localhost/shop:1"], 90
    await images.collect()
    assert engine.names == {"built": ["localhost/shop:1"]}


async def test_an_image_that_has_lost_all_names_is_deleted_by_its_id(engine: FakeImageRuntime, tmp_path: Path) -> None:
    images = make_collector(engine, tmp_path)
    await use_images(images, "replaced:1")
    engine.names = {"replaced": [], "foreign": []}
    assert await images.delete_unused(())
    assert engine.names == {"foreign": []}


async def test_only_what_the_cluster_has_pulled_is_deleted(engine: FakeImageRuntime, tmp_path: Path) -> None:
    images = make_collector(engine, tmp_path)
    engine.names = {"present": ["present:1"], "renewed": ["renewed:1"], "renamed": ["renamed:mine"]}
    await use_images(images, "present:1", "renamed:1", "tagged:1", "loaded:1", "own:1", "own:2", "untagged:1")
    await use_images(images, "renewed:1", policy="Always")
    engine.names["tagged"].append("mine:1")
    engine.names["untagged"] = ["untagged@sha256:1"]
    images.pulled.disown(["docker.io/library/loaded:1"])
    assert await images.delete_unused([])
    assert sorted(engine.names) == ["loaded", "present", "renamed", "renewed", "tagged"]
    assert engine.names["tagged"] == ["tagged:1", "mine:1"]


async def test_young_images_and_those_in_use_stay(engine: FakeImageRuntime, tmp_path: Path) -> None:
    images = make_collector(engine, tmp_path)
    await use_images(images, "foreign-container:1", "other-node:1", "unused:1")
    engine.busy, images.pulled.used["node-2"] = "foreign-container:1", {"other-node"}
    await images.ensure_image("young:1", "Always")
    await asyncio.sleep(100)
    await images.delete_unused([])
    assert sorted(engine.names) == ["foreign-container", "other-node", "young"]


async def test_the_maximum_age_counts_from_the_last_use(engine: FakeImageRuntime, tmp_path: Path) -> None:
    images = make_collector(engine, tmp_path, ImagePolicy(max_age_seconds=300))
    await use_images(images, "a:1", "b:1", "a:1")
    await images.collect()
    assert [*engine.names] == ["a"]


async def test_a_damaged_record_makes_all_images_foreign(engine: FakeImageRuntime, tmp_path: Path) -> None:
    await use_images(make_collector(engine, tmp_path), "a:1")
    (tmp_path / "pulled.json").write_text("{")
    assert not await make_collector(engine, tmp_path).delete_unused([])


class PullingVolumeManager(RefreshingVolumeManager):
    def login_finder(self, pod_state: PodState) -> FindLogins:
        async def find_no_logins(image: str) -> Logins:
            return Logins()

        return find_no_logins


@pytest.mark.parametrize(("high", "other_gib"), [(85, 80), (100, 91.5)], ids=["threshold", "disk-pressure"])
async def test_a_kubelet_deletes_the_image_of_a_deleted_pod_and_evicts_nobody(
    engine: FakeImageRuntime, tmp_path: Path, high: int, other_gib: float
) -> None:
    images = make_collector(engine, tmp_path, ImagePolicy(high_percent=high))
    async with System(seed=1) as system:
        client = Client(MailboxTransport(await system.spawn(FakeApi, name="api"), Identity("system:node:node-1")))
        parts = (client, NodeConfig("node-1"), engine, SimulatedProber(engine), PullingVolumeManager())
        await system.spawn(
            lambda: Kubelet(
                *parts, EventRecorder(None), RegistrationLimiter(), HeartbeatScheduler(LoopClock()), images=images
            )
        )
        for name in ("kept", "gone"):
            await client.create(PODS, manifest(container(image=f"{name}:1"), name=name, uid=name))
        await asyncio.sleep(130)
        await client.delete(PODS, "gone", "default")
        await asyncio.sleep(60)
        engine.other_gib = other_gib
        await asyncio.sleep(80)
        assert [*engine.names] == ["kept"]
        assert (await client.get(PODS, "kept", "default"))["status"]["phase"] == "Running"

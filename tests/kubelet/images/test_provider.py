"""Which pods may use an image that is present on the node."""

import asyncio
import json
from pathlib import Path

import pytest

from orchestrator.kubelet.images.provider import ImageProvider, ProvidedImage
from orchestrator.kubelet.images.pull_records import PullRecords
from orchestrator.kubelet.runtime.errors import ImageFailure, RuntimeFailure
from orchestrator.kubelet.runtime.pulling import apply_pull_policy
from orchestrator.kubelet.runtime.runtime import Login, Logins

IMAGE, IMAGE_ID = "registry.example/team/app:1", "sha256:1"
VALID, WRONG = Login("me", "secret"), Login("me", "guess")
RELEASED_RECORDS = Path(__file__).with_name("released_pull_records.json")
"""Written by ``PullRecords`` of 0.8.0 (629cf431) after a pull with ``VALID`` and an interrupted pull."""


class Node:
    """A node whose runtime, like Podman, does not remember where an image came from. Each call is like a new daemon."""

    def __init__(self, folder):
        self.file = folder / "records.json"
        self.is_present = False
        self.crashes = False

    async def find_image_id(self, names):
        return IMAGE_ID if self.is_present else ""

    async def pull_image(self, name, login):
        if login != VALID or name != IMAGE:
            raise RuntimeFailure("ErrImagePull", "unauthorized")
        self.is_present = True
        if self.crashes:
            raise asyncio.CancelledError
        return IMAGE_ID

    async def list_pulled_names(self, image_id):
        return []

    async def provide(self, policy, *secrets, node_logins=(), image=IMAGE):
        async def find_logins(name):
            return Logins((*secrets, *node_logins), from_secrets=secrets)

        provider = ImageProvider(lambda *request: apply_pull_policy(self, *request, {}), PullRecords(self.file))
        return await provider.provide_image(image, policy, find_logins)


@pytest.fixture
def node(tmp_path):
    return Node(tmp_path)


@pytest.mark.parametrize("image", [IMAGE, IMAGE_ID])
@pytest.mark.parametrize("secrets", [(), (WRONG,)])
@pytest.mark.parametrize(
    ("policy", "reason"), [("Always", "ErrImagePull"), ("IfNotPresent", "ErrImagePull"), ("Never", "ErrImageNeverPull")]
)
async def test_a_private_image_is_refused_to_other_pods(node, policy, reason, secrets, image):
    await node.provide("IfNotPresent", WRONG, VALID)
    with pytest.raises(ImageFailure, match=reason):
        await node.provide(policy, *secrets, image=image)


async def test_the_same_secrets_need_no_second_pull_and_are_not_stored(node):
    assert await node.provide("IfNotPresent", VALID) == ProvidedImage(IMAGE_ID, was_pulled=True)
    assert await node.provide("Never", VALID) == ProvidedImage(IMAGE_ID)
    assert f'"{VALID.password}"' not in node.file.read_text()


async def test_an_image_that_the_credentials_of_the_node_pulled_is_for_all_pods(node):
    await node.provide("IfNotPresent", node_logins=(VALID,))
    assert await node.provide("IfNotPresent") == ProvidedImage(IMAGE_ID)
    with pytest.raises(ImageFailure, match="unauthorized"):
        await node.provide("Always")


async def test_a_local_image_replaces_a_failed_pull_and_stays_available_to_all_pods(node):
    node.is_present = True
    assert await node.provide("Always", WRONG) == (IMAGE_ID, False, f'failed to pull image "{IMAGE}": unauthorized')
    assert await node.provide("Never") == ProvidedImage(IMAGE_ID)


@pytest.mark.parametrize("policy", ["Always", "IfNotPresent", "Never"])
async def test_an_image_from_an_interrupted_pull_does_not_count_as_local(node, policy):
    node.crashes = True
    with pytest.raises(asyncio.CancelledError):
        await node.provide("IfNotPresent", VALID)
    node.crashes = False
    with pytest.raises(ImageFailure):
        await node.provide(policy)
    assert (await node.provide("IfNotPresent", VALID)).was_pulled


@pytest.mark.parametrize("policy", ["Always", "IfNotPresent", "Never"])
async def test_damaged_records_open_no_image_until_they_are_deleted(node, policy):
    await node.provide("IfNotPresent", VALID)
    node.file.write_text("{")
    with pytest.raises(ImageFailure, match=r"records\.json .* delete the file"):
        await node.provide(policy)
    PullRecords(node.file).forget_image(IMAGE_ID)
    assert node.file.read_text() == "{"
    node.file.unlink()
    assert (await node.provide(policy)).id == IMAGE_ID


async def test_an_image_of_unknown_origin_replaces_no_pull_from_its_registry_unless_it_was_loaded(node):
    async def know_nothing(image_id):
        return None

    node.is_present, node.list_pulled_names = True, know_nothing
    assert (await node.provide("Always", image="app:1")).id == IMAGE_ID
    node.file.write_bytes(RELEASED_RECORDS.read_bytes())
    with pytest.raises(ImageFailure, match="imagePullPolicy: IfNotPresent"):
        await node.provide("Always")
    PullRecords(node.file).record_load([IMAGE_ID])
    assert (await node.provide("Always")).id == IMAGE_ID
    assert json.loads(node.file.read_bytes()) == json.loads(RELEASED_RECORDS.read_bytes()) | {"loaded": [IMAGE_ID]}

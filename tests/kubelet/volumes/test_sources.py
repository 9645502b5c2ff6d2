"""The cache of objects and tokens, and the files that are made of them."""

from itertools import count

import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import CONFIGMAPS, PERSISTENTVOLUMECLAIMS
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.payload import build_volume_payload
from orchestrator.kubelet.volumes.sources import VolumeSources
from tests.kubelet.pod_builders import manifest, pod, view
from tests.kubelet.volumes.harness import CLAIM, PLACEMENT

METADATA = {"name": "c", "namespace": "default"}
ITEMS = [{"key": "a", "path": "x"}, {"key": "missing", "path": "y"}]
TOKEN = {"projected": {"sources": [{"serviceAccountToken": {"path": "token"}}]}}


@pytest.fixture
async def sources(node, monkeypatch):
    """Tokens are numbered from 1."""
    numbers = count(1)

    async def issue_token(*arguments):
        return {"status": {"token": next(numbers)}}

    monkeypatch.setattr(type(node.client), "create_sub", issue_token)
    await node.client.create(CONFIGMAPS, {"metadata": METADATA, "data": {"a": "1", "b": "2"}})
    return VolumeSources(node.client, node.system.clock)


def build_refusal(message):
    async def refuse(*arguments):
        raise StatusError({"code": 403, "message": message})

    return refuse


async def read_files(sources, volume, desired=None):
    """The contents by path, or the message of the failure."""
    try:
        payload = await build_volume_payload(desired or pod(), volume, PLACEMENT, sources)
    except RuntimeFailure as failure:
        return failure.message
    return {path: file.content.decode() for path, file in payload.items()}


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ({"name": "c"}, {"a": "1", "b": "2"}),
        ({"name": "none"}, 'configmap "none" not found'),
        ({"name": "none", "optional": True}, {}),
        ({"name": "c", "items": ITEMS}, "configmap references non-existent config key: missing"),
        ({"name": "c", "items": ITEMS, "optional": True}, {"x": "1"}),
    ],
)
async def test_only_an_optional_source_may_lack_its_object_or_keys(sources, source, expected):
    assert await read_files(sources, {"configMap": source}) == expected


async def test_a_refused_read_does_not_empty_an_optional_volume(node, sources, monkeypatch):
    monkeypatch.setattr(type(node.client), "get", build_refusal("forbidden"))
    assert await read_files(sources, {"configMap": {"name": "c", "optional": True}}) == "forbidden"


async def test_an_object_is_cached_for_five_seconds(node, sources):
    for name in ("c", "other"):
        await sources.get_config_map("default", name)
    await node.client.delete(CONFIGMAPS, "c", "default")
    for seconds, is_cached in ((4, True), (1.1, False)):
        await node.settle(seconds)
        assert bool(await sources.get_config_map("default", "c")) is is_cached


async def test_a_claim_is_read_again_until_it_is_bound(node, sources):
    with pytest.raises(RuntimeFailure, match='"web-data" not found'):
        await sources.get_bound_volume_name(pod(), {"name": "data", "ephemeral": {}})
    claim = await node.client.create(PERSISTENTVOLUMECLAIMS, {"metadata": METADATA, "spec": {"volumeName": "v"}})
    with pytest.raises(RuntimeFailure, match='"c" is not bound'):
        await sources.get_bound_volume_name(pod(), CLAIM)
    await node.client.update_status(PERSISTENTVOLUMECLAIMS, claim | {"status": {"phase": "Bound"}})
    assert await sources.get_bound_volume_name(pod(), CLAIM) == "v"


async def test_a_secret_of_a_driver_and_a_runtime_class_must_exist_if_they_are_named(sources):
    assert (await sources.get_secret_values(None), await sources.get_runtime_handler("")) == ({}, "")
    with pytest.raises(RuntimeFailure, match='secret "default/none" not found'):
        await sources.get_secret_values(("default", "none"))
    with pytest.raises(RuntimeFailure, match='"none" not found'):
        await sources.get_runtime_handler("none")


@pytest.mark.parametrize(("lifetime", "renewal"), [(1000, 800), (10**6, 86400)])
async def test_a_token_is_renewed_after_most_of_its_lifetime_or_a_day(node, sources, lifetime, renewal):
    for seconds, token in ((0, "1"), (renewal - 1, "1"), (2, "2")):
        await node.settle(seconds)
        assert await sources.get_token(pod(), audience="", seconds=lifetime) == token


async def test_a_token_leaves_the_cache_with_its_pod_or_as_the_oldest(sources, monkeypatch):
    async def get_tokens(uids):
        return "".join([await sources.get_token(pod(uid=uid), audience="", seconds=600) for uid in uids])

    monkeypatch.setattr("orchestrator.kubelet.volumes.sources.MAX_CACHED", 2)
    assert await get_tokens("ab") == "12"
    sources.forget_pod("b")
    assert await get_tokens("abca") == "1345"


@pytest.mark.parametrize(
    ("container_id", "refusal", "starts"),
    [("cri://1", "failed calling webhook", True), ("", "failed calling webhook", False), ("cri://1", "no", False)],
)
async def test_only_a_pod_that_has_run_starts_without_a_token_that_admission_refuses(
    node, sources, monkeypatch, container_id, refusal, starts
):
    monkeypatch.setattr(type(node.client), "create_sub", build_refusal(refusal))
    desired = view(manifest() | {"status": {"containerStatuses": [{"name": "app", "containerID": container_id}]}})
    assert await read_files(sources, TOKEN, desired) == (
        {"token": ""} if starts else f"failed to fetch token: {refusal}"
    )

"""``shardSelector`` divides the objects of lists and watches."""

import json

import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.http.encoding.shards import hash_text, parse_shard_selector
from tests.apiserver.harness import config_map
from tests.apiserver.sessions import open_session

MAPS = "/api/v1/namespaces/default/configmaps"
ZERO, HALF, END = "0x0000000000000000", "0x8000000000000000", "0x10000000000000000"
LOWER, UPPER = (f"shardRange(object.metadata.uid, '{start}', '{end}')" for start, end in ((ZERO, HALF), (HALF, END)))


def test_the_hash_is_fnv_1a():
    assert (hash_text(""), hash_text("foobar")) == (0xCBF29CE484222325, 0x85944171F73967E8)


def test_a_selector_is_echoed_in_canonical_form():
    assert str(parse_shard_selector(f" {LOWER}||{UPPER.replace(' ', '')}".replace("'", '"'))) == f"{LOWER} || {UPPER}"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (f"{LOWER} && {UPPER}", "expected shardRange"),
        (LOWER.replace("uid", "name"), "unsupported field path"),
        (f"{LOWER} || {UPPER.replace('uid', 'namespace')}", "must use the same field"),
        (LOWER.replace(ZERO, "0x0"), "16 lowercase hex digits"),
        (LOWER.replace(ZERO, HALF), "must be less than end"),
    ],
)
def test_a_malformed_selector_is_refused(text, message):
    with pytest.raises(StatusError, match=f"invalid shard selector: .*{message}"):
        parse_shard_selector(text)


async def create_maps(session, names):
    return [await (await session.post(MAPS, json=config_map(name))).json() for name in names]


def list_names(objects, is_lower):
    hashes = {obj["metadata"]["name"]: hash_text(obj["metadata"]["uid"]) for obj in objects}
    return [name for name, value in hashes.items() if (value < 2**63) is is_lower]


@pytest.mark.real_loop
@pytest.mark.parametrize("selector", [LOWER, UPPER])
async def test_lists_and_watches_have_only_their_shard(selector):
    async with open_session("", "ShardedListAndWatch") as session:
        created = await create_maps(session, "abcdefghij")
        listed = await (await session.get(MAPS, params={"shardSelector": selector})).json()
        assert [item["metadata"]["name"] for item in listed["items"]] == list_names(created, selector == LOWER)
        assert listed["metadata"]["shardInfo"] == {"selector": selector}
        async with session.get(MAPS, params={"shardSelector": selector, "watch": "true"}) as response:
            created += await create_maps(session, "klmnopqrst")
            for name in list_names(created, selector == LOWER):
                assert json.loads(await response.content.readline())["object"]["metadata"]["name"] == name
        refusal = await session.delete(MAPS, params={"shardSelector": selector}, raise_for_status=False)
        assert refusal.status == 400


@pytest.mark.real_loop
async def test_without_the_gate_the_selector_is_ignored():
    async with open_session("") as session:
        await create_maps(session, "abcdefghij")
        listed = await (await session.get(MAPS, params={"shardSelector": LOWER})).json()
    assert (len(listed["items"]), "shardInfo" in listed["metadata"]) == (10, False)

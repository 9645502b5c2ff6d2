"""A stored subscription ends with its owner, and reaches a keyed subscriber on systems with other roles."""

import asyncio
import json

import pytest

from actors import Unsubscribe
from actors.durable.store import Change
from tests.actors.restarts.fleet import Say
from tests.actors.restarts.rooms import IDLE_SECONDS, Count, Deployment, Erase, restart_rooms
from tests.e2e.releases import CURRENT_TREE, extract_release, run_python

HOW = pytest.mark.parametrize("how", ["handler", "task", "stop"])


@pytest.fixture
async def deployment():
    async with Deployment() as deployment:
        await deployment.start("mail")
        yield deployment


async def say(deployment, role, room, text):
    await deployment.find(role, room).ask(Say(text), 60.0)
    await asyncio.sleep(1.0)


@HOW
@pytest.mark.parametrize("room", ["eager", "late"])
@pytest.mark.parametrize("is_replaced", [False, True])
async def test_an_erased_key_ends_the_subscriptions_of_its_topic(deployment, how, room, is_replaced):
    """SEMANTICS 14.8"""
    await deployment.join("mail", room, "ann")
    if is_replaced:
        await deployment.replace("mail")
    await deployment.find("mail", room).ask(Erase(how))
    assert await deployment.list_starts(600.0) == []
    assert await deployment.store.states.scan("") == []
    await say(deployment, "mail", room, 1)
    assert deployment.heard == {}


@HOW
@pytest.mark.parametrize("is_replaced", [False, True])
async def test_a_subscriber_that_is_erased_while_nobody_watches_it_does_not_return(deployment, how, is_replaced):
    """SEMANTICS 14.8"""
    await deployment.join("mail", "eager", "ann", report_gaps=True)
    await deployment.join("mail", "eager", "bob")
    await asyncio.sleep(2 * IDLE_SECONDS)
    await deployment.find("mail", "ann").ask(Erase(how))
    await asyncio.sleep(1.0)
    deployment.starts.clear()
    if is_replaced:
        await deployment.replace("mail")
    await say(deployment, "mail", "eager", 1)
    assert "ann" not in deployment.starts
    assert (deployment.heard, await deployment.find("mail", "eager").ask(Count())) == ({"bob": [1]}, 1)


async def test_an_erased_subscriber_can_subscribe_again(deployment):
    await deployment.join("mail", "eager", "ann")
    await deployment.find("mail", "ann").ask(Erase())
    await deployment.join("mail", "eager", "ann")
    await say(deployment, "mail", "eager", 1)
    assert deployment.heard == {"ann": [1]}


async def test_a_key_that_does_not_spawn_its_topic_is_woken_once_and_serves_its_subscribers_later(deployment):
    """SEMANTICS 14.5"""
    await deployment.join("mail", "late", "ann")
    await deployment.replace("mail")
    assert await deployment.list_starts(3600.0) == ["late"]
    await deployment.replace("mail")
    assert await deployment.list_starts(3600.0) == []
    await say(deployment, "mail", "late", 1)
    assert deployment.heard == {"ann": [1]}


@pytest.mark.parametrize("holder", ["mail", "web"])
async def test_publications_wait_until_a_system_can_run_the_keyed_subscriber(deployment, holder):
    """SEMANTICS 14.7"""
    await deployment.start("web")
    await say(deployment, holder, "eager", 0)
    await deployment.join("mail", "eager", "ann", capacity=2)
    await deployment.systems.pop("mail").stop()
    for number in (1, 2, 3):
        await say(deployment, "web", "eager", number)
    await asyncio.sleep(1000.0)
    await deployment.start("relay")
    await asyncio.sleep(5.0)
    await say(deployment, "web", "eager", 4)
    assert deployment.heard == {"ann": [2, 3, 4]}
    assert [key for key, _ in await deployment.store.states.scan("//wake/") if "/calls/" in key] == []


async def test_a_keyed_subscriber_can_unsubscribe_while_no_system_runs_it(deployment):
    await deployment.join("mail", "eager", "ann")
    await deployment.systems.pop("mail").stop()
    await deployment.start("web")
    await say(deployment, "web", "eager", 1)
    web = deployment.systems["web"]
    assert await web.ref("rooms/eager/topic").ask(Unsubscribe(web.ref("members/ann")))
    await deployment.start("relay")
    await asyncio.sleep(60.0)
    assert deployment.heard == {}


RELEASED_PROGRAM = f"""
import json, sys
sys.path.append({str(CURRENT_TREE)!r})
from actors.testing import run
from tests.actors.restarts.rooms import Deployment

async def main():
    async with Deployment() as deployment:
        await deployment.start("mail")
        await deployment.join("mail", "eager", "ann")
    return {{key: state.hex() for key, state in await deployment.store.states.scan("")}}

print(json.dumps(run(main())))
"""


@pytest.mark.slow
async def test_a_subscription_that_release_0_6_has_stored_continues_until_its_subscriber_is_erased(
    deployment, tmp_path
):
    """SEMANTICS 22.9"""
    states = json.loads(run_python(extract_release("0a04c6a9", tmp_path), "-c", RELEASED_PROGRAM))
    deployment.store.states.apply([Change(key, bytes.fromhex(state)) for key, state in states.items()])
    await say(deployment, "mail", "eager", 1)
    await asyncio.sleep(2 * IDLE_SECONDS)
    await deployment.find("mail", "ann").ask(Erase())
    await say(deployment, "mail", "eager", 2)
    assert deployment.heard == {"ann": [1]}


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(4))
async def test_nothing_erased_returns_and_idle_systems_start_no_actor(seed):
    """SEMANTICS 14.8, 21.2"""
    assert await restart_rooms(seed)


async def test_a_running_keyed_subscriber_stays_subscribed_when_its_only_system_stops(deployment):
    """SEMANTICS 14.7"""
    await deployment.start("web")
    await say(deployment, "web", "eager", 0)
    await deployment.join("mail", "eager", "ann")
    await say(deployment, "web", "eager", 1)
    await deployment.replace("mail")
    await say(deployment, "web", "eager", 2)
    await asyncio.sleep(5.0)
    assert deployment.heard == {"ann": [1, 2]}

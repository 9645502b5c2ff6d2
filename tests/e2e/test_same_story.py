"""A simulated pod goes through the states that the same pod has on Docker.

A busy machine misses short states, so the last one must be equal, and those that both have must be in the same order.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from orchestrator import Cluster, Rule
from orchestrator.apiserver.frontend_messages import ReadHistory
from orchestrator.client.kinds import PODS
from orchestrator.cluster.identities import ADMIN_IDENTITY
from tests.e2e.daemon import CommandFailed, Daemon
from tests.e2e.images import USERS, require_docker
from tests.e2e.stories import READY, STORIES, Story

pytestmark = pytest.mark.e2e
EXPIRED = {"spec": {"activeDeadlineSeconds": 1}}
States = dict[str, list[str]]


def manifest(story: Story) -> dict[str, Any]:
    metadata = {"name": story.name, "labels": {"story": story.name}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": story.spec}


def state(pod: dict[str, Any]) -> str:
    status = pod["status"]
    ready = any(one["type"] == "Ready" and one["status"] == "True" for one in status.get("conditions", ()))
    deleting = "deleting" if pod["metadata"].get("deletionTimestamp") else ""
    head = ", ".join(filter(None, (deleting, status["phase"], status.get("reason"), "ready" if ready else "unready")))
    statuses = (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ()))
    return "; ".join((head, *map(of_container, statuses)))


def of_container(status: dict[str, Any]) -> str:
    ((kind, details),) = status["state"].items()
    words = [kind, details.get("reason", "")]
    if kind == "terminated":
        words += [str(details["exitCode"]), repr(details.get("message", ""))]
    started, ready = "started" if status.get("started") else "not started", "ready" if status["ready"] else "unready"
    return f"{status['name']}: {' '.join(filter(None, words))}, restarts {status['restartCount']}, {started}, {ready}"


def truncate_states(story: Story, states: list[str]) -> list[str]:
    """The different states up to the story's last one; all, if that is not among them."""
    distinct = list(dict.fromkeys(states))
    return distinct[: next((at + 1 for at, one in enumerate(distinct) if story.until in one), None)]


async def simulate() -> States:
    async with Cluster(clock="virtual") as cluster:
        rules = [Rule(one.other, USERS, "story", one.name) for one in STORIES]
        rules += [Rule(one.main, one.spec["containers"][0]["image"], "story", one.name) for one in STORIES]
        cluster.behave(*rules, *(Rule(one.main, "no:*") for one in STORIES if one.main.pull_error))
        await cluster.apply([manifest(one) for one in STORIES])
        await cluster.advance(seconds=10)
        for one in STORIES:
            if one.then == "delete":
                await cluster.delete("pod", one.name)
            elif one.then:
                await cluster.client.patch(PODS, one.name, "default", EXPIRED)
        await cluster.advance(seconds=90)
        found = {}
        for one in STORIES:
            with cluster._let_time_pass():
                history = await cluster.api.ask(ReadHistory(ADMIN_IDENTITY, PODS.target("default", one.name), 200))
            found[one.name] = truncate_states(one, [state(version.object) for version in history.versions])
        return found


@pytest.fixture(scope="module")
def simulated() -> States:
    return asyncio.run(simulate())


@pytest.fixture(scope="module")
def real(newest_kubectl: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Daemon]:
    require_docker()
    daemon = Daemon(tmp_path_factory.mktemp("stories"), "docker", newest_kubectl)
    daemon.up()
    try:
        daemon.apply(json.dumps({"apiVersion": "v1", "kind": "List", "items": [manifest(one) for one in STORIES]}))
        yield daemon
    finally:
        with contextlib.suppress(CommandFailed):
            daemon.down("--grace-period", "1")


def states_of(daemon: Daemon, story: Story) -> list[str]:
    path = f"/podium/v1/history?limit=200&path=/api/v1/namespaces/default/pods/{story.name}"
    return truncate_states(
        story, [state(one["object"]) for one in json.loads(daemon.kubectl("get", "--raw", path))["versions"]]
    )


@pytest.mark.parametrize("story", STORIES, ids=lambda one: one.name)
def test_a_simulated_pod_tells_the_same(real: Daemon, simulated: States, story: Story) -> None:
    expected = simulated[story.name]
    assert story.until in expected[-1], expected
    if story.then:
        real.wait("a ready pod", lambda: READY in states_of(real, story)[-1], 300)
        how = ("delete", "--wait=false") if story.then == "delete" else ("patch", f"--patch={json.dumps(EXPIRED)}")
        real.kubectl(*how, "pod", story.name)
    real.wait(story.until, lambda: story.until in states_of(real, story)[-1], 300)
    found = states_of(real, story)
    assert found[-1] == expected[-1]
    assert [one for one in found if one in expected] == [one for one in expected if one in found]

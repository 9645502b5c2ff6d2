"""A simulated pod goes through the states that the same pod has on Docker.

A busy machine misses short states, so the last one must be equal, and those that both have must be in the same order.
"""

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

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]
EXPIRED = {"spec": {"activeDeadlineSeconds": 1}}
States = dict[str, list[str]]


def manifest(story: Story) -> dict[str, Any]:
    metadata = {"name": story.name, "labels": {"story": story.name}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": story.spec}


def summarize_pod(pod: dict[str, Any]) -> str:
    status = pod["status"]
    ready = any(
        condition["type"] == "Ready" and condition["status"] == "True" for condition in status.get("conditions", ())
    )
    deleting = "deleting" if pod["metadata"].get("deletionTimestamp") else ""
    head = ", ".join(filter(None, (deleting, status["phase"], status.get("reason"), "ready" if ready else "unready")))
    statuses = (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ()))
    return "; ".join((head, *map(summarize_container, statuses)))


def summarize_container(status: dict[str, Any]) -> str:
    ((kind, details),) = status["state"].items()
    parts = [kind, details.get("reason", "")]
    if kind == "terminated":
        parts += [str(details["exitCode"]), repr(details.get("message", ""))]
    started, ready = "started" if status.get("started") else "not started", "ready" if status["ready"] else "unready"
    return f"{status['name']}: {' '.join(filter(None, parts))}, restarts {status['restartCount']}, {started}, {ready}"


def truncate_states(story: Story, states: list[str]) -> list[str]:
    """The different states up to the story's last one; all, if that is not among them."""
    distinct = list(dict.fromkeys(states))
    return distinct[: next((index + 1 for index, summary in enumerate(distinct) if story.until in summary), None)]


async def simulate_stories() -> States:
    async with Cluster(clock="virtual") as cluster:
        rules = [Rule(story.other, USERS, "story", story.name) for story in STORIES]
        rules += [Rule(story.main, story.spec["containers"][0]["image"], "story", story.name) for story in STORIES]
        cluster.behave(*rules, *(Rule(story.main, "no:*") for story in STORIES if story.main.pull_error))
        await cluster.apply([manifest(story) for story in STORIES])
        await cluster.advance(seconds=10)
        for story in STORIES:
            if story.then == "delete":
                await cluster.delete("pod", story.name)
            elif story.then:
                await cluster.client.patch(PODS, story.name, "default", EXPIRED)
        await cluster.advance(seconds=90)
        states = {}
        for story in STORIES:
            with cluster._runtime.let_time_pass():
                history = await cluster._runtime.api.ask(
                    ReadHistory(ADMIN_IDENTITY, PODS.target("default", story.name), 200)
                )
            states[story.name] = truncate_states(story, [summarize_pod(version.object) for version in history.versions])
        return states


@pytest.fixture(scope="module")
def simulated() -> States:
    return asyncio.run(simulate_stories())


@pytest.fixture(scope="module")
def real(newest_kubectl: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Daemon]:
    require_docker()
    daemon = Daemon(tmp_path_factory.mktemp("stories"), "docker", newest_kubectl)
    daemon.up()
    try:
        daemon.apply(json.dumps({"apiVersion": "v1", "kind": "List", "items": [manifest(story) for story in STORIES]}))
        yield daemon
    finally:
        with contextlib.suppress(CommandFailed):
            daemon.down("--grace-period", "1")


def read_real_states(daemon: Daemon, story: Story) -> list[str]:
    path = f"/podium/v1/history?limit=200&path=/api/v1/namespaces/default/pods/{story.name}"
    return truncate_states(
        story,
        [summarize_pod(version["object"]) for version in json.loads(daemon.kubectl("get", "--raw", path))["versions"]],
    )


@pytest.mark.parametrize("story", STORIES, ids=lambda story: story.name)
def test_a_simulated_pod_has_the_same_states(real: Daemon, simulated: States, story: Story) -> None:
    expected = simulated[story.name]
    assert story.until in expected[-1], expected
    if story.then:
        real.wait("a ready pod", lambda: READY in read_real_states(real, story)[-1], 300)
        command = ("delete", "--wait=false") if story.then == "delete" else ("patch", f"--patch={json.dumps(EXPIRED)}")
        real.kubectl(*command, "pod", story.name)
    real.wait(story.until, lambda: story.until in read_real_states(real, story)[-1], 300)
    actual = read_real_states(real, story)
    assert actual[-1] == expected[-1]
    assert [summary for summary in actual if summary in expected] == [
        summary for summary in expected if summary in actual
    ]

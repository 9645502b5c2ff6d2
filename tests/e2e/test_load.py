"""A rolling update and its undo under constant HTTP load through the NodePort: no request fails.

Pods sleep a second before they are stopped (``preStop``), as Kubernetes' own documentation advises: a proxy learns of a
pod's end at the same time as the pod, so a server that ends at once refuses what is on its way. Each request has a
connection of its own, at most ``CONCURRENT`` at once, at ``RATE`` a second whether or not earlier ones were answered.
"""

import asyncio
import json
import time
from collections.abc import Iterator

import aiohttp
import pytest

from tests.e2e import workloads
from tests.e2e.load_generator import LoadGenerator
from tests.e2e.space import NamespaceClient

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]
MIN_REQUESTS = 500
"""Requests that the test must have sent. A slow machine sends fewer in a second, but takes longer for the update."""


@pytest.fixture
def load(space: NamespaceClient) -> Iterator[LoadGenerator]:
    deployment = workloads.web(space.runtime, "web", 3)
    deployment["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = 10
    container = deployment["spec"]["template"]["spec"]["containers"][0]
    container["lifecycle"] = {"preStop": {"exec": {"command": ["sleep", "1"]}}}
    space("apply", "-f", "-", stdin=json.dumps(deployment))
    space.apply(workloads.service("web", type="NodePort"))
    space.rolled_out("web")
    space.wait("three are in the Service", lambda: len(space.endpoints("web")) == 3)
    generator = LoadGenerator(f"http://127.0.0.1:{space.node_port('web')}/")
    space.wait("the NodePort", lambda: asyncio.run(_responds_ok(generator.urls[0])))
    generator.start()
    yield generator
    generator.stop()


async def _responds_ok(url: str) -> bool:
    try:
        async with aiohttp.ClientSession() as session, session.get(url) as response:
            return response.status == 200
    except aiohttp.ClientError as error:
        raise OSError(str(error)) from error


def test_no_request_fails_while_an_update_rolls_out_and_back(space: NamespaceClient, load: LoadGenerator) -> None:
    time.sleep(0.5)
    space("set", "env", "deployment/web", "COLOUR=blue")
    space.rolled_out("web")
    space("rollout", "undo", "deployment/web")
    space.rolled_out("web")
    time.sleep(1.5)
    load.stop()
    assert load.failures == []
    assert sum(load.answers.values()) >= MIN_REQUESTS
    assert len(load.answers) >= 9

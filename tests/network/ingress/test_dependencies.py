"""An Ingress follows its Secret and its class."""

import asyncio
import ssl
from datetime import UTC, datetime

import pytest

from orchestrator.api.ingress import CONTROLLER
from orchestrator.client.kinds import INGRESSCLASSES, INGRESSES, SECRETS
from orchestrator.pki.certificates import make_ca
from tests.http.certificates import make_certificate_and_key
from tests.network.ingress.harness import start_router
from tests.support.polling import wait_until

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]


async def test_an_unchanged_ingress_follows_its_secret():
    async def has_own_certificate(expected):
        served = await asyncio.to_thread(ssl.get_server_certificate, ("localhost", port))
        return (served.encode() in pair[0]) == expected

    now = datetime.now(UTC)
    pair = make_certificate_and_key(make_ca(now), now, "localhost")
    async with start_router() as harness:
        await harness.serve_ingress("localhost", tls=[{"secretName": "pair"}])
        await harness.serve_ingress("later")
        status = (await harness.client.get(INGRESSES, "later", "default"))["status"]
        port = status["loadBalancer"]["ingress"][0]["ports"][1]["port"]
        await harness.create_secret("pair", *pair)
        await wait_until(lambda: has_own_certificate(True))
        await harness.client.delete(SECRETS, "pair", "default")
        await wait_until(lambda: has_own_certificate(False))


async def test_an_unchanged_ingress_is_served_once_its_class_exists():
    async with start_router() as harness:
        await harness.create_ingress("early", ingressClassName="own")
        await harness.serve_ingress("later")
        assert await harness.get_status(harness.port, "early") == 404
        await harness.client.create(INGRESSCLASSES, {"metadata": {"name": "own"}, "spec": {"controller": CONTROLLER}})
        await harness.wait_for_answer(harness.port, "early")

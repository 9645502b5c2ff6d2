"""An Ingress that the router cannot handle fails alone."""

import pytest
from cryptography.hazmat.primitives import serialization

from orchestrator.client.kinds import EVENTS, INGRESSES
from orchestrator.network.ingress import host_certificates, router, statuses, table
from tests.network.ingress.harness import start_router
from tests.network.suspensions import describe_failures, plant_exception
from tests.support.polling import wait_until

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]


async def test_an_ingress_that_raises_keeps_its_routes_until_a_retry_succeeds(monkeypatch, contained_exceptions):
    async with start_router() as harness:
        await harness.serve_ingress("bad")
        plant_exception(monkeypatch, table, "_parse_rules", lambda ingress, options, hosts: "moved" in hosts)
        await harness.client.patch(INGRESSES, "bad", "default", {"spec": harness.build_spec("moved")})
        await harness.serve_ingress("later")
        await harness.wait_for_warnings("Ingress/bad")
        assert [await harness.get_status(harness.port, host) for host in ("bad", "moved")] == [200, 404]
        assert "planted" in contained_exceptions[0]
        monkeypatch.undo()
        await harness.wait_for_answer(harness.port, "moved")
        await wait_until(lambda: describe_failures(harness) == "")


@pytest.mark.parametrize(
    ("owner", "function", "is_affected"),
    [
        (router, "get_class_name", lambda ingress: ingress["metadata"]["name"] == "bad"),
        (host_certificates, "context_from_secret", lambda secret: True),
        (statuses.StatusWriter, "write_status", lambda self, view: view.name == "bad"),
    ],
)
async def test_each_step_contains_its_exception(monkeypatch, contained_exceptions, owner, function, is_affected):
    plant_exception(monkeypatch, owner, function, is_affected)
    async with start_router() as harness:
        await harness.create_secret("pair", *harness.pair)
        await harness.create_ingress("bad", tls=[{"secretName": "pair"}])
        await harness.serve_ingress("later")
        await harness.wait_for_warnings("Ingress/bad")
        await harness.client.delete(INGRESSES, "bad", "default")
        await wait_until(lambda: describe_failures(harness) == "")


async def test_an_encrypted_key_is_a_bad_certificate():
    async with start_router() as harness:
        key = serialization.load_pem_private_key(harness.pair[1], None).private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.BestAvailableEncryption(b"x")
        )
        await harness.create_secret("encrypted", harness.pair[0], key)
        await harness.serve_ingress("web", tls=[{"secretName": "encrypted"}])

        async def has_event():
            return any("cannot be used" in event["message"] for event in await harness.objects(EVENTS))

        await wait_until(has_event)

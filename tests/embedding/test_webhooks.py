"""Admission webhooks that the test itself serves."""

import asyncio

import pytest
from aiohttp import web

from orchestrator import Cluster, StatusError

pytestmark = pytest.mark.real_loop


async def deny_admission(request: web.BaseRequest) -> web.Response:
    review = (await request.json())["request"]
    await asyncio.sleep(0.05)
    response = {"uid": review["uid"], "allowed": False, "status": {"message": "no"}}
    return web.json_response({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response})


async def test_virtual_time_stands_still_while_a_webhook_works() -> None:
    async with Cluster(nodes=1, clock="virtual") as cluster:
        serving, handlers = cluster.webhooks(), web.Server(deny_admission)
        loop = asyncio.get_running_loop()
        server = await loop.create_server(handlers, serving.host, serving.port, ssl=serving.context())
        rules = [{"apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"], "operations": ["CREATE"]}]
        hook = {
            "name": "no.example.com",
            "clientConfig": serving.client_config("/no"),
            "rules": rules,
            "sideEffects": "None",
            "admissionReviewVersions": ["v1"],
        }
        kind = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration"}
        await cluster.apply({**kind, "metadata": {"name": "no"}, "webhooks": [hook]})
        before = cluster.system.clock.monotonic()
        with pytest.raises(StatusError, match="denied the request: no"):
            await cluster.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}})
        assert cluster.system.clock.monotonic() - before < 1.0
        server.close()
        await handlers.shutdown(0.01)

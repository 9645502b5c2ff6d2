from __future__ import annotations

import base64

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import rfc3339
from orchestrator.client.kinds import PODCERTIFICATEREQUESTS, SECRETS
from orchestrator.pki.certificates import new_key
from tests.apiserver.registry.test_pod_certificates import pod_request, stub
from tests.controllers.control_plane import start_control_plane


def token(name: str, expiration: str) -> Object:
    data = {"expiration": base64.b64encode(expiration.encode()).decode()}
    return {"metadata": {"name": name}, "type": "bootstrap.kubernetes.io/token", "data": data}


async def test_expired_bootstrap_tokens_are_deleted() -> None:
    async with start_control_plane("token-cleaner") as s:
        soon = rfc3339(s.system.clock.time() + 60)
        for name, end in (("soon", soon), ("odd", "tomorrow"), ("never", "")):
            await s.client.create(SECRETS, token(name, end), "kube-system")
        await s.client.create(SECRETS, token("soon", soon), "default")
        await s.settle(50)
        assert len((await s.client.list(SECRETS)).items) == 4
        await s.settle(20)
        metadata = [one.decode_metadata() for one in (await s.client.list(SECRETS)).items]
        left = {(one["namespace"], one["name"]) for one in metadata}
        assert left == {("kube-system", "odd"), ("kube-system", "never"), ("default", "soon")}


async def test_old_requests_of_pods_are_deleted() -> None:
    async with start_control_plane("podcertificaterequest-cleaner") as s:
        await s.client.create(PODCERTIFICATEREQUESTS, pod_request(stubPKCS10Request=stub(new_key())), "default")
        await s.settle(890)
        assert (await s.client.list(PODCERTIFICATEREQUESTS)).items
        await s.settle(20)
        assert not (await s.client.list(PODCERTIFICATEREQUESTS)).items

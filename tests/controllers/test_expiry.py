import base64

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import rfc3339
from orchestrator.client.kinds import PODCERTIFICATEREQUESTS, SECRETS
from orchestrator.pki.certificates import new_key
from tests.apiserver.registry.certificate_requests import make_stub_csr, pod_request
from tests.controllers.control_plane import start_control_plane


def token(name: str, expiration: str) -> Object:
    data = {"expiration": base64.b64encode(expiration.encode()).decode()}
    return {"metadata": {"name": name}, "type": "bootstrap.kubernetes.io/token", "data": data}


async def test_expired_bootstrap_tokens_are_deleted() -> None:
    async with start_control_plane("token-cleaner") as harness:
        soon = rfc3339(harness.system.clock.time() + 60)
        for name, end in (("soon", soon), ("odd", "tomorrow"), ("never", "")):
            await harness.client.create(SECRETS, token(name, end), "kube-system")
        await harness.client.create(SECRETS, token("soon", soon), "default")
        await harness.settle(50)
        assert len((await harness.client.list(SECRETS)).items) == 4
        await harness.settle(20)
        metadata = [secret.decode_metadata() for secret in (await harness.client.list(SECRETS)).items]
        remaining = {(meta["namespace"], meta["name"]) for meta in metadata}
        assert remaining == {("kube-system", "odd"), ("kube-system", "never"), ("default", "soon")}


async def test_old_requests_of_pods_are_deleted() -> None:
    async with start_control_plane("podcertificaterequest-cleaner") as harness:
        await harness.client.create(
            PODCERTIFICATEREQUESTS, pod_request(stubPKCS10Request=make_stub_csr(new_key())), "default"
        )
        await harness.settle(890)
        assert (await harness.client.list(PODCERTIFICATEREQUESTS)).items
        await harness.settle(20)
        assert not (await harness.client.list(PODCERTIFICATEREQUESTS)).items

import datetime

from orchestrator.client.kinds import CLUSTERTRUSTBUNDLES
from orchestrator.controllers.accounts.trust_bundle import SIGNER, compute_bundle_name
from orchestrator.pki.certificates import make_ca
from tests.controllers.control_plane import start_control_plane


def make_ca_pem() -> str:
    return make_ca(datetime.datetime(2030, 1, 1, tzinfo=datetime.UTC)).certificate.decode()


async def test_the_authority_of_the_api_server_is_published() -> None:
    current, previous = make_ca_pem(), make_ca_pem()
    async with start_control_plane("trust-bundle", certificate=current) as harness:
        await harness.settle()
        name, old = compute_bundle_name(current), compute_bundle_name(previous)
        assert name.startswith("kubernetes.io:kube-apiserver-serving:")
        spec = {"signerName": SIGNER, "trustBundle": previous}
        await harness.client.create(CLUSTERTRUSTBUNDLES, {"metadata": {"name": old}, "spec": spec})
        await harness.client.create(
            CLUSTERTRUSTBUNDLES, {"metadata": {"name": "mine"}, "spec": {"trustBundle": previous}}
        )
        await harness.client.patch(CLUSTERTRUSTBUNDLES, name, "", {"spec": {"trustBundle": previous}})
        await harness.settle()
        bundles = [item.decode() for item in (await harness.client.list(CLUSTERTRUSTBUNDLES)).items]
        specs = {bundle["metadata"]["name"]: bundle["spec"] for bundle in bundles}
        assert specs == {name: {"signerName": SIGNER, "trustBundle": current}, "mine": {"trustBundle": previous}}


async def test_nothing_is_published_without_an_authority() -> None:
    async with start_control_plane("trust-bundle") as harness:
        await harness.settle()
        assert not (await harness.client.list(CLUSTERTRUSTBUNDLES)).items

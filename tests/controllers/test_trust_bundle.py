from __future__ import annotations

import datetime

from orchestrator.client.kinds import CLUSTERTRUSTBUNDLES
from orchestrator.controllers.accounts.trust_bundle import SIGNER, compute_bundle_name
from orchestrator.pki.certificates import make_ca
from tests.controllers.control_plane import start_control_plane


def authority() -> str:
    return make_ca(datetime.datetime(2030, 1, 1, tzinfo=datetime.UTC)).certificate.decode()


async def test_the_authority_of_the_api_server_is_published() -> None:
    now, before = authority(), authority()
    async with start_control_plane("trust-bundle", certificate=now) as s:
        await s.settle()
        name, old = compute_bundle_name(now), compute_bundle_name(before)
        assert name.startswith("kubernetes.io:kube-apiserver-serving:")
        spec = {"signerName": SIGNER, "trustBundle": before}
        await s.client.create(CLUSTERTRUSTBUNDLES, {"metadata": {"name": old}, "spec": spec})
        await s.client.create(CLUSTERTRUSTBUNDLES, {"metadata": {"name": "mine"}, "spec": {"trustBundle": before}})
        await s.client.patch(CLUSTERTRUSTBUNDLES, name, "", {"spec": {"trustBundle": before}})
        await s.settle()
        found = [one.decode() for one in (await s.client.list(CLUSTERTRUSTBUNDLES)).items]
        held = {one["metadata"]["name"]: one["spec"] for one in found}
        assert held == {name: {"signerName": SIGNER, "trustBundle": now}, "mine": {"trustBundle": before}}


async def test_nothing_is_published_without_an_authority() -> None:
    async with start_control_plane("trust-bundle") as s:
        await s.settle()
        assert not (await s.client.list(CLUSTERTRUSTBUNDLES)).items

"""What the subresources of a CertificateSigningRequest may change."""

import base64
from datetime import UTC, datetime
from typing import Any

import pytest

from orchestrator.client.protocol import Options, PatchType
from orchestrator.pki.certificates import make_ca
from tests.apiserver.harness import body_of, start_api_server
from tests.apiserver.registry.certificate_requests import CONDITION, CSR, signing_request


@pytest.mark.parametrize("kind", list(PatchType))
async def test_a_patch_of_the_approval_adds_its_condition_and_keeps_the_rest_of_the_status(kind: PatchType) -> None:
    async with start_api_server() as api:
        assert (await api.create(CSR, signing_request())).code == 201
        issued = {"status": {"certificate": base64.b64encode(make_ca(datetime.now(UTC)).certificate).decode()}}
        assert (await api.patch(CSR, "r", issued, subresource="status")).code == 200
        document: Any = {"status": {"conditions": [CONDITION]}}
        if kind is PatchType.JSON:
            document = [{"op": "replace", "path": "/status", "value": {"conditions": [CONDITION]}}]
        if kind is PatchType.APPLY:
            document = {"apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest", **document}
        options = Options(field_manager="e2e")
        response = await api.patch(CSR, "r", document, kind, subresource="approval", options=options)
        status = body_of(response)["status"]
        assert (response.code, [condition["reason"] for condition in status["conditions"]]) == (200, ["e2e"])
        assert status["certificate"] == issued["status"]["certificate"]
        assert (await api.get(CSR, "r"))["status"] == status


async def test_the_spec_is_stored_without_a_manager() -> None:
    applied = {"apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest", **signing_request()}
    async with start_api_server() as api:
        created = await api.create(CSR, {**applied, "metadata": {"name": "created"}})
        first, second = [
            await api.patch(CSR, "r", applied, PatchType.APPLY, options=Options(field_manager="me")) for _ in range(2)
        ]
        assert "managedFields" not in body_of(created)["metadata"] | body_of(first)["metadata"]
        assert (first.code, second.code) == (201, 200)
        assert body_of(second)["spec"]["request"] == applied["spec"]["request"]


@pytest.mark.parametrize(("change", "warnings"), [({}, 0), ({"usages": ["server auth"]}, 1)])
async def test_an_update_keeps_the_spec_and_warns_if_it_differs(change, warnings):
    manifest = signing_request()
    async with start_api_server() as api:
        created = body_of(await api.create(CSR, manifest))
        response = await api.update(CSR, manifest | {"spec": manifest["spec"] | change})
    assert (body_of(response)["spec"], len(response.warnings)) == (created["spec"], warnings)


async def test_a_status_write_that_removes_the_approval_is_refused():
    approved = {"status": {"conditions": [{"type": "Approved", "status": "True"}]}}
    async with start_api_server() as api:
        await api.create(CSR, signing_request())
        await api.patch(CSR, "r", approved, subresource="approval")
        assert (await api.patch(CSR, "r", {"status": {"conditions": []}}, subresource="status")).code == 422

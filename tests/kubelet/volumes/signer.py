"""A signer of the certificates in a pod's projected volume."""

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import pytest

from actors import System
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.client import Client
from orchestrator.client.kinds import NODES, PODCERTIFICATEREQUESTS, SERVICEACCOUNTS
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.client.protocol import Identity
from orchestrator.kubelet.volumes.certificates import PodCertificates, PodCredential
from tests.client.fake import FakeApi
from tests.kubelet.pod_builders import container, manifest, view

SOURCE = {"signerName": "example.com/one", "keyType": "ED25519", "userAnnotations": {"a/b": "c"}}
CHAIN = "-----BEGIN CERTIFICATE-----\nYQ==\n-----END CERTIFICATE-----\n"


class InstantClock:
    """A clock that advances only by sleeping, at once: keys are made in a thread, which a simulated loop has not."""

    def __init__(self) -> None:
        self.now = parse_time("2026-01-01T00:00:00Z")

    def time(self) -> float:
        return self.now

    def monotonic(self) -> float:
        return self.now

    async def sleep(self, seconds: float) -> None:
        self.now += seconds
        await asyncio.sleep(0)


class SignerHarness:
    """The kubelet's certificates, and the requests that their signer sees."""

    def __init__(self, client: Client, clock: InstantClock) -> None:
        self.client, self.clock = client, clock
        self.certificates = PodCertificates(client, clock)
        self.pod = view(manifest(container(), uid="u1"))

    async def credential(self) -> PodCredential:
        return await self.certificates.get_credential(self.pod, "volume", 0, SOURCE, "node-1")

    async def requests(self) -> list[dict[str, Any]]:
        return (await self.client.list(PODCERTIFICATEREQUESTS)).objects()

    async def set_request_status(self, status: dict[str, Any]) -> None:
        """Set the status of the request that has none."""
        [metadata] = [request["metadata"] for request in await self.requests() if not request.get("status")]
        await self.client.patch(
            PODCERTIFICATEREQUESTS, metadata["name"], metadata["namespace"], {"status": status}, subresource="status"
        )

    async def issue(self) -> None:
        await self.set_request_status(
            {"certificateChain": f"a comment\n{CHAIN}", "beginRefreshAt": "2026-01-02T00:00:00Z"}
        )


@pytest.fixture
async def signer() -> AsyncIterator[SignerHarness]:
    async with System() as system:
        client = Client(MailboxTransport(await system.spawn(FakeApi), Identity("node")))
        await client.create(NODES, {"metadata": {"name": "node-1"}})
        await client.create(SERVICEACCOUNTS, {"metadata": {"name": "default", "namespace": "default"}})
        yield SignerHarness(client, InstantClock())

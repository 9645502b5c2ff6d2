"""The writes of the components that need sockets or threads, and so cannot take part in a story in virtual time."""

import pytest

from orchestrator.apimachinery import errors
from orchestrator.client.kinds import CSINODES, ENDPOINTSLICES, RESOURCESLICES, SERVICES
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.kubelet.csi import drivers
from orchestrator.kubelet.dra import drivers as dra_drivers
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.network.gateway_api.router import GatewayRouter
from orchestrator.network.ingress import write_queue
from tests.csi.driver import NAME
from tests.kubelet.csi.harness import NODE, start_node
from tests.kubelet.volumes.signer import signer  # noqa: F401
from tests.network.gateway_api.harness import KINDS, GatewayHarness
from tests.network.ingress.harness import start_router
from tests.network.routers import ALLOWED_NETWORKS
from tests.support.harness import FakeApiHarness
from tests.support.polling import wait_until
from tests.sweep.calls import describe_request
from tests.sweep.required import REAL_TIME_WRITES

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


@pytest.fixture(params=[["before"], ["after"], ["before"] * 3], ids=["before", "after", "outage"])
def failures(request, monkeypatch, operation):
    """The failures of ``operation`` that have not happened yet."""
    remaining, send = list(request.param), MailboxTransport.request

    async def send_or_fail(self, message):
        if not remaining or describe_request(message) != operation:
            return await send(self, message)
        if remaining.pop() == "after":
            await send(self, message)
        raise errors.timeout("injected")

    monkeypatch.setattr(MailboxTransport, "request", send_or_fail)
    monkeypatch.setattr(write_queue, "RETRY_SECONDS", 0.01)
    monkeypatch.setattr(drivers, "SCAN_SECONDS", 0.01)
    yield remaining
    assert not remaining


@pytest.mark.parametrize("operation", REAL_TIME_WRITES["ingress"])
async def test_an_ingress_gets_its_status(failures):
    async with start_router() as harness:
        await harness.serve_ingress("web")


@pytest.mark.parametrize("operation", REAL_TIME_WRITES["gateway"])
async def test_a_gateway_gets_its_service_its_endpoints_and_its_status(failures):
    async def is_complete():
        counts = [len((await harness.client.list(kind)).items) for kind in (SERVICES, ENDPOINTSLICES)]
        return counts == [2, 1] and (await harness.client.get(KINDS["gateways"], "front", "default")).get("status")

    async with GatewayHarness.start() as harness:
        arguments = harness.informers, KINDS, "127.0.0.1", lambda: harness.pair, "", ALLOWED_NETWORKS
        await harness.system.spawn(lambda: GatewayRouter(harness.client, *arguments, recorder=harness.recorder))
        await harness.create_gateway("front")
        await wait_until(is_complete)


@pytest.mark.parametrize("operation", REAL_TIME_WRITES["csi"])
async def test_a_csi_driver_is_recorded_once(failures):
    async with start_node() as node:
        assert [driver["name"] for driver in (await node.client.get(CSINODES, NODE))["spec"]["drivers"]] == [NAME]


@pytest.mark.parametrize("operation", REAL_TIME_WRITES["dra"])
async def test_the_slices_of_a_dra_driver_that_does_not_return_are_deleted(failures, monkeypatch, tmp_path):
    monkeypatch.setattr(dra_drivers, "CHECK_SECONDS", 0.01)
    monkeypatch.setattr(dra_drivers, "ABSENCE_SECONDS", 0)
    (file := tmp_path / "drivers").write_text('{"names": ["gpu"]}')
    async with FakeApiHarness.start() as harness:
        spec = {"nodeName": NODE, "driver": "gpu"}
        await harness.client.create(RESOURCESLICES, {"metadata": {"name": "a"}, "spec": spec})
        registry = dra_drivers.DraDriverRegistry(harness.client, NODE, harness.system.clock, file, lambda: None)
        registry.open()
        await wait_until(lambda: "gpu" not in file.read_text())
        await registry.close()
        assert await harness.objects(RESOURCESLICES) == []


@pytest.mark.parametrize("operation", REAL_TIME_WRITES["certificate"])
async def test_the_next_mount_requests_a_pod_certificate_again(failures, signer):  # noqa: F811
    for _ in range(len(failures)):
        with pytest.raises(RuntimeFailure, match="injected"):
            await signer.credential()
    with pytest.raises(RuntimeFailure, match="is not issued yet"):
        await signer.credential()

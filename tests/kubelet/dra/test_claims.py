"""A kubelet with the real volume manager and a DRA driver on a socket. Only the containers are simulated."""

import asyncio
import tempfile
from contextlib import AsyncExitStack
from pathlib import Path

import pytest

pytest.importorskip("grpclib")

from grpclib.const import Cardinality, Handler

from orchestrator.client.kinds import PODS, RESOURCECLAIMS, RESOURCESLICES
from orchestrator.kubelet.container_config.builder import ConfigBuilder
from orchestrator.kubelet.csi import api_pb2 as registration
from orchestrator.kubelet.csi import drivers as csi_drivers
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.csi.volumes import CsiVolumes
from orchestrator.kubelet.devices.grpc_server import DisconnectingServer
from orchestrator.kubelet.dra import api_pb2 as api
from orchestrator.kubelet.dra import claims, drivers, plugin
from orchestrator.kubelet.dra.references import read_claim
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.runtime.errors import ClaimFailure, RuntimeFailure
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from orchestrator.kubelet.runtime.simulated_world import DEFAULT_MACHINE
from orchestrator.kubelet.support import RuntimeSupport
from orchestrator.kubelet.volumes.host_volume_manager import HostVolumeManager
from orchestrator.kubelet.volumes.local import LocalVolumeDirectories
from orchestrator.kubelet.volumes.mounts import VolumeMounter
from orchestrator.kubelet.volumes.sources import VolumeSources
from orchestrator.kubelet.volumes.volumes import PodVolumes
from tests.kubelet.harness import KubeletHarness
from tests.kubelet.pod_builders import container, manifest, view
from tests.support.polling import wait_until

pytestmark = pytest.mark.real_loop
NAME = "gpu.example.com"
CLAIMS = {"resourceClaims": [{"name": "gpus", "resourceClaimName": "c"}]}


class Driver:
    """Prepares one device for each of the requests ``a`` and ``b``."""

    def __init__(self, version):
        self.version, self.calls, self.error = version, [], ""
        self.registrations, self.health = asyncio.Queue(), asyncio.Queue()

    def __mapping__(self):
        service, registrar = (
            f"/k8s.io.kubelet.pkg.apis.dra.{self.version}.DRAPlugin",
            "/pluginregistration.Registration",
        )
        unary = Cardinality.UNARY_UNARY
        return {
            f"{registrar}/GetInfo": Handler(self.describe, unary, api.Empty, registration.PluginInfo),
            f"{registrar}/NotifyRegistrationStatus": Handler(
                self.note, unary, registration.RegistrationStatus, api.Empty
            ),
            f"{service}/NodePrepareResources": Handler(self.prepare, unary, api.ClaimsRequest, api.PrepareResponse),
            f"{service}/NodeUnprepareResources": Handler(
                self.unprepare, unary, api.ClaimsRequest, api.UnprepareResponse
            ),
            "/v1.DRAResourceHealth/NodeWatchResources": Handler(
                self.watch, Cardinality.UNARY_STREAM, api.Empty, api.HealthReport
            ),
        }

    async def describe(self, stream):
        versions = [f"{self.version}.DRAPlugin", "v1.DRAResourceHealth"]
        await stream.recv_message()
        await stream.send_message(registration.PluginInfo(type="DRAPlugin", name=NAME, supported_versions=versions))

    async def note(self, stream):
        self.registrations.put_nowait(await stream.recv_message())
        await stream.send_message(api.Empty())

    async def prepare(self, stream):
        devices = [api.Device(request_names=[n], device_name=n, cdi_device_ids=[f"x.io/gpu={n}"]) for n in "ab"]
        await self.respond(stream, "prepare", api.PrepareResponse, devices=devices)

    async def unprepare(self, stream):
        await self.respond(stream, "unprepare", api.UnprepareResponse)

    async def respond(self, stream, call, reply, **result):
        uids = [claim.uid for claim in (await stream.recv_message()).claims]
        self.calls.append(call)
        await stream.send_message(reply(claims=dict.fromkeys(uids, reply.Result(error=self.error, **result))))

    async def watch(self, stream):
        while True:
            await stream.send_message(api.HealthReport(devices=[await self.health.get()]))


class RecordingRuntime(SimulatedRuntime):
    async def create_container(self, pod_uid, config):
        self.started[config.name] = config.cdi_devices, await super().create_container(pod_uid, config)
        return self.started[config.name][1]


class Node(KubeletHarness):
    RUNTIME = RecordingRuntime

    async def boot(self):
        root, sources = KubeletRoot(self.folder), VolumeSources(self.client, self.clock)
        root.prepare()
        self.claims = claims.ClaimManager(self.client, "node-1", self.clock, self.folder)
        csi = CsiVolumes(self.client, "node-1", root, sources, self.clock, self.folder / "csi", self.claims.drivers)
        mounts, local = VolumeMounter(root, sources, csi), LocalVolumeDirectories(self.folder, ["node-1"])
        volumes = PodVolumes(self.folder / "volumes", sources, mounts=mounts, local=local)
        builder = ConfigBuilder(NodeConfig("node-1"), DEFAULT_MACHINE, volumes, sources, claims=self.claims)
        await self.start_kubelet(volume_manager=HostVolumeManager(volumes, sources, builder))
        self.runtime.started = {}

    async def start_driver(self, version="v1"):
        driver = Driver(version)
        driver.socket = self.folder / f"kubelet/plugins_registry/{version}.sock"
        server = await self.servers.enter_async_context(DisconnectingServer([driver]))
        await server.start(path=str(driver.socket))
        driver.refusal = (await driver.registrations.get()).error
        return driver

    async def reserve(self, *uids, **result):
        allocation = {"devices": {"results": [{"driver": NAME, **result}]}}
        status = {"allocation": allocation, "reservedFor": [{"uid": uid} for uid in uids]}
        await self.client.create(RESOURCECLAIMS, {"metadata": {"name": "c"}, "status": status}, "default")

    async def prepare(self, uid):
        await self.claims.prepare(view(manifest(container(), uid=uid)), CLAIMS)

    async def run_pod(self, status=None, **uses):
        containers = [{"name": name, "image": "x", "resources": {"claims": use}} for name, use in uses.items()]
        spec = {"containers": containers, "restartPolicy": "Never", **({} if status else CLAIMS)}
        pod = await self.client.create(
            PODS, {"metadata": {"name": "p"}, "spec": spec, "status": status or {}}, "default"
        )
        await self.reserve(pod["metadata"]["uid"])
        await self.client.patch(PODS, "p", "default", document={"spec": {"nodeName": "node-1"}})
        await self.wait_for_status(lambda status: status.get("phase") == "Running")

    async def wait_for_status(self, condition):
        async def check():
            status = (await self.client.get(PODS, "p", "default")).get("status") or {}
            return condition(status) and status

        return await wait_until(check)


@pytest.fixture
async def node(monkeypatch):
    for module, name in ((csi_drivers, "SCAN"), (claims, "RETRY"), (plugin, "CHECK"), (drivers, "CHECK")):
        monkeypatch.setattr(module, f"{name}_SECONDS", 0.05)
    with tempfile.TemporaryDirectory() as folder:
        async with AsyncExitStack() as servers, Node.start() as node:
            node.folder, node.servers = Path(folder), servers
            await node.boot()
            yield node


@pytest.mark.parametrize("version", ["v1", "v1beta1"])
async def test_each_container_gets_the_devices_of_its_requests(node, version):
    await node.start_driver(version)
    await node.run_pod(both=[{"name": "gpus"}], one=[{"name": "gpus", "request": "b"}], none=[])
    devices = {name: devices for name, (devices, _) in node.runtime.started.items()}
    assert devices == {"both": ("x.io/gpu=a", "x.io/gpu=b"), "one": ("x.io/gpu=b",), "none": ()}


@pytest.mark.parametrize(("refused", "devices"), [({}, ("x.io/gpu=a",)), ({"resourceClaims": "too old"}, ())])
async def test_an_extended_resource_gets_the_devices_of_its_claim_if_the_engine_has_cdi(node, refused, devices):
    node.runtime.support = RuntimeSupport(refused=refused)
    await node.start_driver()
    mappings = [{"containerName": "main", "resourceName": "x.io/gpu", "requestName": "a"}]
    await node.run_pod(
        {"extendedResourceClaimStatus": {"resourceClaimName": "c", "requestMappings": mappings}}, main=[]
    )
    assert node.runtime.started["main"][0] == devices
    assert "allocatedResourcesStatus" not in (await node.wait_for_status(bool))["containerStatuses"][0]


async def test_a_claim_is_not_given_to_the_plugin_of_another_driver(node):
    driver = await node.start_driver()
    await node.reserve("u1", driver="nic.example.com")
    with pytest.raises(ClaimFailure, match=r"nic\.example\.com is not registered"):
        await node.prepare("u1")
    assert not driver.calls


@pytest.mark.parametrize("owner", [{"uid": "u2", "controller": True}, {"uid": "u1"}])
def test_a_generated_claim_must_be_controlled_by_its_pod(owner):
    status = {"resourceClaimStatuses": [{"name": "gpus", "resourceClaimName": "c"}]}
    pod = view(manifest(container(), uid="u1") | {"status": status})
    metadata = {"name": "c", "namespace": "default", "uid": "c1", "ownerReferences": [owner]}
    claim = {"metadata": metadata, "status": {"allocation": {}, "reservedFor": [{"uid": "u1"}]}}
    with pytest.raises(RuntimeFailure, match="Pod is not owner"):
        read_claim(pod, claim)
    metadata["ownerReferences"] = [{"uid": "u1", "controller": True}]
    assert read_claim(pod, claim).uid == "c1"


async def test_a_claim_that_is_prepared_again_lists_each_device_once(node):
    driver = await node.start_driver()
    await node.reserve("u1", "u2")
    await node.prepare("u1")
    driver.error = "busy"
    with pytest.raises(ClaimFailure):
        await node.claims.release("u1")
    driver.error = ""
    await node.prepare("u2")
    [record] = node.claims._ledger.list_claims("u2")
    assert [device.name for device in record.devices] == ["a", "b"]


async def test_a_driver_with_an_unknown_version_is_told_why_it_cannot_register(node):
    assert "v1.DRAPlugin or v1beta1.DRAPlugin" in (await node.start_driver("v1alpha4")).refusal


async def test_a_pod_reports_its_end_only_after_its_claim_is_unprepared(node):
    driver = await node.start_driver()
    await node.run_pod(main=[])
    driver.error = "busy"
    await node.runtime.kill_container(node.runtime.started["main"][1])
    node.claims.notify(*node.claims.list_pod_uids())  # A simulated runtime does not report a requested kill.
    status = await node.wait_for_status(lambda status: "terminated" in status["containerStatuses"][0]["state"])
    assert status["phase"] == "Running"
    await wait_until(lambda: "unprepare" in driver.calls)
    driver.error = ""
    await node.wait_for_status(lambda status: status["phase"] == "Failed")
    assert not node.claims.list_pod_uids()


async def test_the_health_of_a_device_is_reported_until_it_expires(node):
    driver = await node.start_driver()
    await node.run_pod(main=[{"name": "gpus", "request": "a"}])

    def reports(**health):
        expected = [{"name": "claim:gpus/a", "resources": [{"resourceID": "x.io/gpu=a", **health}]}]
        return lambda status: status["containerStatuses"][0]["allocatedResourcesStatus"] == expected

    report = {"device": {"device_name": "a"}, "health": 2, "message": "é" * 600}
    driver.health.put_nowait(report)
    await node.wait_for_status(reports(health="Unhealthy", message="é" * 510 + "..."))
    driver.health.put_nowait(report | {"health_check_timeout_seconds": 1})
    await node.wait_for_status(reports(health="Unknown"))


async def test_a_shared_claim_is_prepared_once_and_unprepared_after_its_last_pod(node):
    driver = await node.start_driver()
    await node.reserve("u1", "u2")
    await asyncio.gather(node.prepare("u1"), node.prepare("u2"))
    await node.claims.release("u1")
    assert driver.calls == ["prepare"]
    await node.claims.release("u2")
    assert driver.calls == ["prepare", "unprepare"]


async def test_a_failed_call_may_have_taken_effect(node):
    driver = await node.start_driver()
    await node.reserve("u1", "u2")
    await node.prepare("u1")
    driver.error = "busy"
    with pytest.raises(ClaimFailure, match="NodeUnprepareResources failed for ResourceClaim c: busy"):
        await node.claims.release("u1")
    with pytest.raises(ClaimFailure, match="NodePrepareResources failed for ResourceClaim c: busy"):
        await node.prepare("u2")
    assert node.claims.list_pod_uids() == {"u1", "u2"}


@pytest.mark.parametrize(("uid", "message"), [("u1", f"{NAME} is not registered"), ("u2", "not allowed to use")])
async def test_a_pod_without_a_driver_or_a_reservation_waits_and_can_be_deleted(node, uid, message):
    await node.reserve("u1")
    with pytest.raises(ClaimFailure, match=message):
        await node.prepare(uid)
    assert not node.claims.list_pod_uids()


async def test_a_device_that_skips_node_operations_needs_no_driver(node):
    await node.reserve("u1", skipNodeOperations=["*"])
    await node.prepare("u1")
    await node.claims.release("u1")
    assert not node.claims.list_pod_uids()


async def test_a_new_claim_waits_for_the_old_claim_of_its_name(node):
    await node.start_driver()
    await node.reserve("u1")
    await node.prepare("u1")
    await node.client.delete(RESOURCECLAIMS, "c", "default")
    await node.reserve("u2")
    with pytest.raises(ClaimFailure, match="old ResourceClaim with same name c"):
        await node.prepare("u2")


async def test_the_next_kubelet_unprepares_the_claim_of_a_deleted_pod(node, monkeypatch):
    monkeypatch.setattr("orchestrator.kubelet.garbage.orphans.SEARCH_DELAY_SECONDS", 0.05)
    driver = await node.start_driver()
    await node.reserve("u1")
    await node.prepare("u1")
    await node.system.stop_actor(node.kubelet)
    await node.boot()
    await wait_until(lambda: not node.claims.list_pod_uids())
    assert driver.calls == ["prepare", "unprepare"]


async def test_the_newest_plugin_of_a_driver_is_called(node):
    old, new = await node.start_driver("v1beta1"), await node.start_driver()
    await node.reserve("u1")
    await node.prepare("u1")
    assert (old.calls, new.calls) == ([], ["prepare"])


async def test_only_the_slices_of_a_removed_driver_on_this_node_are_deleted(node, monkeypatch):
    monkeypatch.setattr(drivers, "ABSENCE_SECONDS", 0.1)
    for name, host, driver in (("gone", "node-1", NAME), ("manual", "node-1", "x.io"), ("remote", "node-2", NAME)):
        spec = {"nodeName": host, "driver": driver}
        await node.client.create(RESOURCESLICES, {"metadata": {"name": name}, "spec": spec})
    (await node.start_driver()).socket.unlink()

    async def list_remaining():
        names = [each["metadata"]["name"] for each in (await node.client.list(RESOURCESLICES)).objects()]
        return "gone" not in names and names

    assert await wait_until(list_remaining) == ["manual", "remote"]

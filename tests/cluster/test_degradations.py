"""The background work of a cluster reports what keeps failing, and nothing while the cluster is healthy."""

import pytest

from actors import Actor, child
from orchestrator import Cluster, Controller
from orchestrator.apiserver.reloading import CHECK_SECONDS, watch_config_file
from orchestrator.client.client import Client
from orchestrator.client.election import LeaderElector
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import CONFIGMAPS
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.cluster.identities import ADMIN_IDENTITY
from tests.support.degradations import read_causes

pytestmark = pytest.mark.slow


@pytest.fixture
async def cluster():
    async with Cluster(clock="virtual") as started:
        yield started


async def test_a_healthy_cluster_has_no_degradations_after_a_short_outage(cluster):
    await cluster.faults.outage(5)
    for _ in range(30):
        await cluster.advance(2)
        assert cluster._runtime.components.list_degradations() == []


async def test_a_watch_that_keeps_failing_is_reported(cluster):
    await cluster.faults.refuse(403, path="*secrets*", message="no entry")
    await cluster.faults.cut_watches("secrets")
    await cluster.advance(120)
    assert "no entry" in read_causes(cluster.system)["watch"]
    await cluster.faults.heal()
    await cluster.advance(120)
    assert read_causes(cluster.system) == {}


async def test_a_component_that_keeps_crashing_is_a_degradation(cluster):
    for _ in range(3):
        assert cluster.system.kill("control-plane/scheduler")
        await cluster.advance(2)
    [degradation] = cluster._runtime.components.list_degradations()
    assert degradation.problem == "a component keeps crashing (control-plane/scheduler: killed by order)"


async def test_a_controller_that_crashes_on_an_object_is_reported_until_the_object_is_corrected(cluster):
    class Divider(Controller):
        kind = CONFIGMAPS

        def plan(self, obj, observed, now):
            return () * (1 // int(obj.labels.get("divisor", "1")))

    await cluster.run(Divider)
    await cluster.client.create(
        CONFIGMAPS, {"metadata": {"name": "a", "namespace": "default", "labels": {"divisor": "0"}}}
    )
    await cluster.advance(120)
    assert read_causes(cluster.system)["reconcile"].startswith("Divider default/a: ZeroDivisionError")
    await cluster.client.patch(CONFIGMAPS, "a", "default", document={"metadata": {"labels": {"divisor": "1"}}})
    await cluster.advance(120)
    assert read_causes(cluster.system) == {}


async def test_an_election_that_cannot_write_its_lease_is_reported(cluster):
    class BreakableTransport(MailboxTransport):
        is_broken = True

        async def request(self, request):
            if self.is_broken:
                raise TransportError("lease", "no route")
            return await super().request(request)

    transport = BreakableTransport(cluster._runtime.api, ADMIN_IDENTITY)
    await cluster.system.spawn(lambda: LeaderElector(Client(transport), "default", "part", "one", child(Idle)))
    await cluster.advance(60)
    assert read_causes(cluster.system)["leader-election"].endswith("no route")
    transport.is_broken = False
    await cluster.advance(10)
    assert read_causes(cluster.system) == {}


class Idle(Actor):
    async def receive(self, message) -> None: ...


async def test_a_configuration_file_that_is_wrong_or_missing_is_reported(cluster, tmp_path):
    path = tmp_path / "number"

    class Reloader(Idle):
        async def start(self):
            loop = watch_config_file(path, lambda path: int(path.read_text()), print, self.context.clock)
            self.context.task(loop, "reload")

    async def read_causes_after(change):
        change()
        await cluster.advance(3 * CHECK_SECONDS)
        return read_causes(cluster.system)

    await cluster.system.spawn(Reloader)
    assert "invalid literal" in (await read_causes_after(lambda: path.write_text("x")))["configuration-reload"]
    assert await read_causes_after(lambda: path.write_text("1")) == {}
    assert "No such file" in (await read_causes_after(path.unlink))["configuration-reload"]
    assert await read_causes_after(lambda: path.write_text("1")) == {}

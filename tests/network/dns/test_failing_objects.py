"""A Service or an EndpointSlice that cluster DNS cannot read fails alone."""

from contextlib import asynccontextmanager

import pytest

from orchestrator.client.kinds import ENDPOINTSLICES, SERVICES
from orchestrator.network.dns import names, zone_feed
from orchestrator.network.dns.server import DnsServer
from tests.network.dns.wire import ask_server, list_answers
from tests.network.suspensions import describe_failures, list_warned_objects, plant_exception
from tests.support.harness import InformerHarness


class DnsHarness(InformerHarness):
    async def create_headless_service(self, name, *addresses):
        await self.client.create(SERVICES, {"metadata": {"name": name}, "spec": {"clusterIP": "None"}}, "default")
        metadata = {"name": name, "labels": {"kubernetes.io/service-name": name}}
        endpoints = [{"addresses": [address]} for address in addresses]
        await self.client.create(ENDPOINTSLICES, {"metadata": metadata, "endpoints": endpoints}, "default")
        await self.settle()

    def look_up(self, name):
        reply = ask_server(self.server, f"{name}.default.svc.cluster.local")
        return list_answers(reply) or reply.rcode().name


@pytest.fixture(autouse=True)
def open_no_sockets(monkeypatch):
    async def skip(self):
        pass

    monkeypatch.setattr(DnsServer, "_open_sockets", skip)


@asynccontextmanager
async def start_dns():
    async with DnsHarness.start() as harness:
        harness.server = DnsServer(harness.informers, domain="cluster.local", host="", recorder=harness.recorder)
        await harness.system.spawn(lambda: harness.server)
        yield harness


async def test_a_slice_that_raises_keeps_its_records_until_a_retry_succeeds(monkeypatch, contained_exceptions):
    async with start_dns() as harness:
        await harness.create_headless_service("bad", "10.0.0.1")
        plant_exception(monkeypatch, zone_feed, "parse_endpoints", lambda rest: "10.0.0.9" in str(rest))
        await harness.client.patch(ENDPOINTSLICES, "bad", "default", {"endpoints": [{"addresses": ["10.0.0.9"]}]})
        await harness.create_headless_service("web", "10.0.0.2")
        assert (harness.look_up("bad"), harness.look_up("web")) == (["10.0.0.1"], ["10.0.0.2"])
        assert await list_warned_objects(harness) == ["EndpointSlice/bad"]
        assert "planted" in contained_exceptions[0]
        monkeypatch.undo()
        await harness.settle(10.0)
        assert (harness.look_up("bad"), describe_failures(harness)) == (["10.0.0.9"], "")


async def test_an_exception_in_an_answer_fails_the_query_and_names_the_service(monkeypatch, contained_exceptions):
    plant_exception(monkeypatch, names, "_iter_service_targets", lambda service, *_: service.name == "bad")
    async with start_dns() as harness:
        await harness.create_headless_service("bad", "10.0.0.1")
        await harness.create_headless_service("web", "10.0.0.2")
        assert (harness.look_up("bad"), harness.look_up("web")) == ("SERVFAIL", ["10.0.0.2"])
        assert "Service default/bad in cluster DNS" in describe_failures(harness)


async def test_no_name_is_denied_before_all_objects_are_known():
    async with start_dns() as harness:
        assert harness.look_up("web") == "SERVFAIL"
        await harness.settle()
        assert harness.look_up("web") == "NXDOMAIN"


async def test_each_address_comes_first_in_some_replies():
    async with start_dns() as harness:
        await harness.create_headless_service("web", "10.0.0.1", "10.0.0.2")
        assert {harness.look_up("web")[0] for _ in range(64)} == {"10.0.0.1", "10.0.0.2"}

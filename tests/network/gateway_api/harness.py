"""A router of Gateway API with an API server."""

from contextlib import asynccontextmanager

from orchestrator.client.kinds import Kind
from orchestrator.network.gateway_api import router
from orchestrator.network.gateway_api.cluster_info import GROUP
from tests.network.routers import ALLOWED_NETWORKS, RouterHarness
from tests.support.polling import wait_until

KINDS = {
    resource: Kind(GROUP, "v1", resource, kind, kind != "GatewayClass")
    for resource, kind in zip(
        router.REQUIRED_RESOURCES, ("GatewayClass", "Gateway", "HTTPRoute", "ReferenceGrant"), strict=True
    )
}


class GatewayHarness(RouterHarness):
    async def create(self, resource, name, spec, namespace="default"):
        obj = {"apiVersion": f"{GROUP}/v1", "metadata": {"name": name, "generation": 1}, "spec": spec}
        await self.client.create(KINDS[resource], obj, namespace)

    async def create_gateway(self, name, port=80, **listener):
        listeners = [{"name": "http", "port": port, "protocol": "HTTP", **listener}]
        await self.create("gateways", name, {"gatewayClassName": "podium", "listeners": listeners})

    async def create_route(self, name, gateway, namespace="default"):
        rules = [{"backendRefs": [{"name": "web", "namespace": "default", "port": self.backend_port}]}]
        spec = {"parentRefs": [{"name": gateway, "namespace": "default"}], "hostnames": [name], "rules": rules}
        await self.create("httproutes", name, spec, namespace)

    async def serve_route(self, name, gateway):
        """Returns the local port of the Gateway."""
        await self.create_route(name, gateway)
        (port,) = await wait_until(lambda: self.ports.get(f"default/{gateway}"))
        await self.wait_for_answer(port, name)
        return port


@asynccontextmanager
async def start_router(monkeypatch):
    async def record_ports(self, view, ports):
        harness.ports[view.key] = ports.get(80)
        return ()

    async with GatewayHarness.start() as harness:
        harness.ports = {}
        monkeypatch.setattr(router.GatewayRouter, "_sync_service", record_ports)
        arguments = harness.informers, KINDS, "127.0.0.1", lambda: harness.pair, "", ALLOWED_NETWORKS
        await harness.system.spawn(lambda: router.GatewayRouter(harness.client, *arguments, recorder=harness.recorder))
        yield harness

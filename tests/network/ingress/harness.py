"""An Ingress router with an API server."""

from contextlib import asynccontextmanager

from orchestrator.client.kinds import INGRESSES
from orchestrator.cluster.host.ports import find_free_ports
from orchestrator.network.ingress import router
from tests.network.routers import ALLOWED_NETWORKS, RouterHarness
from tests.support.polling import wait_until


class IngressHarness(RouterHarness):
    def build_spec(self, host):
        backend = {"service": {"name": "web", "port": {"number": self.backend_port}}}
        return {"ingressClassName": "podium", "rules": [{"host": host, "http": {"paths": [{"backend": backend}]}}]}

    async def create_ingress(self, name, **spec):
        ingress = {"metadata": {"name": name}, "spec": self.build_spec(name) | spec}
        await self.client.create(INGRESSES, ingress, "default")

    async def serve_ingress(self, name, **spec):
        async def has_status():
            return (await self.client.get(INGRESSES, name, "default")).get("status")

        await self.create_ingress(name, **spec)
        await wait_until(has_status)
        await self.wait_for_answer(self.port, name)


@asynccontextmanager
async def start_router():
    async with IngressHarness.start() as harness:
        ports = tuple(find_free_ports(2))
        arguments = harness.informers, harness.recorder, ["127.0.0.1"], lambda: harness.pair, ALLOWED_NETWORKS
        await harness.system.spawn(lambda: router.IngressRouter(harness.client, *arguments, ports=ports))
        harness.port = ports[0]
        yield harness

"""Runs the network components beside a simulated cluster. Sockets, threads, the kernel and keys are replaced."""

import ssl
from functools import partial
from types import SimpleNamespace

from actors import System, child
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, Kind
from orchestrator.client.recorder import EventRecorder
from orchestrator.embedding.verbs import get_runtime
from orchestrator.network.dns.server import DnsServer
from orchestrator.network.gateway_api import servers
from orchestrator.network.gateway_api.cluster_info import GROUP
from orchestrator.network.gateway_api.router import REQUIRED_RESOURCES, GatewayRouter
from orchestrator.network.ingress import certificates, listener
from orchestrator.network.ingress.router import IngressRouter
from orchestrator.network.proxy.actor import ServiceProxy
from orchestrator.network.proxy.dnat_installer import NftablesDnatInstaller
from orchestrator.network.proxy.forwarding import KernelForwarding
from orchestrator.network.proxy.nftables.kernel import NftablesTable
from orchestrator.network.proxy.node_ports import PortReservations
from orchestrator.network.proxy.policy.enforcer import NetworkPolicyEnforcer
from orchestrator.network.proxy.policy.filter import PodFilter
from orchestrator.network.proxy.topology import ProxyLocation
from tests.histories.objects import NAMES
from tests.network.proxy.fake_kernel import MACHINE, FakeBridgeNetfilter, UnreliableKernel
from tests.network.proxy.harness import RecordingAddresses
from tests.network.proxy.simulated_dataplane import SimulatedDataplane

GATEWAY_KINDS = {
    resource: Kind(GROUP, "v1", resource, kind, kind != "GatewayClass")
    for resource, kind in zip(
        REQUIRED_RESOURCES, ("GatewayClass", "Gateway", "HTTPRoute", "ReferenceGrant"), strict=True
    )
}
RECORDER = EventRecorder(None)


def replace_sockets(monkeypatch):
    async def listen(*_):
        return SimpleNamespace(port=40000)

    async def run_inline(system, function, *arguments):
        return function(*arguments)

    def load_certificate(context, text):
        if not text.startswith(b"certificate"):
            raise ssl.SSLError("no certificate")
        context.certificate = text

    monkeypatch.setattr(System, "blocking", run_inline)
    monkeypatch.setattr(PortReservations, "reserve", lambda *_: None)
    monkeypatch.setattr("orchestrator.network.proxy.forwarding._find_free_port", lambda frontend: 40000 + frontend.port)
    monkeypatch.setattr(listener, "listen_at", listen)
    monkeypatch.setattr(servers, "listen_at", listen)
    monkeypatch.setattr(DnsServer, "_open_sockets", listen)
    monkeypatch.setattr(certificates, "load_certificate_and_key", load_certificate)


def get_default_pair():
    return b"certificate", b"key"


async def define_gateway_api(client):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    version = {"name": "v1", "served": True, "storage": True, "schema": schema, "subresources": {"status": {}}}
    for kind in GATEWAY_KINDS.values():
        metadata = {"name": kind.label, "annotations": {"api-approved.kubernetes.io": "unapproved"}}
        spec = {"group": GROUP, "names": {"kind": kind.kind, "plural": kind.resource}, "versions": [version]}
        spec["scope"] = "Namespaced" if kind.namespaced else "Cluster"
        await client.create(CUSTOMRESOURCEDEFINITIONS, {"metadata": metadata, "spec": spec})


class NetworkComponents:
    """The components of a theme. Each start has new caches and an empty kernel, and so computes all from scratch."""

    def __init__(self, cluster, theme, folder):
        self._cluster, self._theme, self._folder = cluster, theme, folder
        self._refs = []
        self.readers = {}
        """Functions that return what the components serve."""

    async def restart(self):
        while self._refs:
            await self._cluster.system.stop_actor(self._refs.pop())
        client = self._cluster.client
        informers = Informers(get_runtime(self._cluster).informers._client, self._spawn)
        if self._theme == "services":
            await self._start_proxy(informers)
            pod_filter = PodFilter(self._create_table("policies"), FakeBridgeNetfilter())
            await self._spawn(partial(NetworkPolicyEnforcer, informers, RECORDER, pod_filter), "policies")
            dns = DnsServer(informers, domain="cluster.local", host=MACHINE)
            await self._spawn(lambda: dns, "dns")
            self.readers["records"] = lambda: dns._zone
        elif self._theme == "ingresses":
            router = IngressRouter(client, informers, RECORDER, [MACHINE], get_default_pair)
            await self._spawn(lambda: router, "ingress")
            self.readers = {"routes": lambda: router._table, "certificates": lambda: router._context_by_host}
        elif self._theme == "gateways":
            router = GatewayRouter(client, informers, GATEWAY_KINDS, MACHINE, get_default_pair)
            await self._spawn(lambda: router, "gateway")
            self.readers = {"routes": lambda: router._tables, "certificates": partial(_read_certificates, router)}

    async def _spawn(self, factory, name):
        self._refs.append(ref := await self._cluster.system.spawn(child(factory), name=f"network-{name}"))
        return ref

    def _create_table(self, name):
        kernel = UnreliableKernel()
        self.readers[f"rules of {name}"] = lambda: {"chains": kernel.chains, "lookups": kernel.lookups}
        return NftablesTable(name, self._folder, kernel.execute)

    async def _start_proxy(self, informers):
        dataplane, addresses = SimulatedDataplane(), RecordingAddresses()
        addresses.cidr = "10.96.0.0/12"
        nodes = tuple((name, f"10.112.0.{number}") for number, name in enumerate(NAMES[:2], 1))
        location = ProxyLocation(node_addresses=(MACHINE,), nodes=nodes)
        installer = NftablesDnatInstaller(self._create_table("services"), FakeBridgeNetfilter())
        forwarding = KernelForwarding(installer, lambda: (MACHINE,), PortReservations())
        proxy = partial(ServiceProxy, informers, RECORDER, location, lambda *_: dataplane, forwarding, addresses)
        await self._spawn(proxy, "proxy")
        self.readers |= {"listeners": dataplane.list_open_ports, "addresses": lambda: addresses.changes[-1:]}


def _read_certificates(router):
    return {
        f"{gateway} {port}": server._certificates and server._certificates.hosts
        for gateway, gateway_servers in router._servers.items()
        for port, server in gateway_servers._servers.items()
    }

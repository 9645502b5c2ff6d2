"""Creates the components of one process with their clients, informers and event recorders.

In the daemon's process the API server is a local actor. In a worker process it is an actor on another node, and the
worker has informers of its own. The components cannot tell the difference.
"""

from __future__ import annotations

import ssl
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from functools import cached_property, partial
from typing import Any

from actors import Actor, ActorError, ChildSpec, Ref, System
from orchestrator.api.usage import Measure, Usage
from orchestrator.apimachinery.encoded import Encoded, Object
from orchestrator.apiserver.aggregation.front_proxy import FrontProxy
from orchestrator.apiserver.certs import Pair, make_ca, make_serving
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.door_messages import ServerRequest
from orchestrator.apiserver.flags import server_settings
from orchestrator.apiserver.http.door import HttpDoor
from orchestrator.apiserver.signing import kubelet_of, sign_spec
from orchestrator.client.client import Client
from orchestrator.client.informers import Informers, Spawn
from orchestrator.client.isolation import Isolate
from orchestrator.client.kinds import Kind
from orchestrator.client.protocol import Identity, Target
from orchestrator.client.recorder import Recorder
from orchestrator.composition.identities import MASTERS, component, node
from orchestrator.composition.metrics import MeasureNow
from orchestrator.composition.network import Network, advertised
from orchestrator.composition.nodes import NodeFactory
from orchestrator.composition.placement import CONTROLLERS_BY_PART, KUBELET_PREFIX
from orchestrator.composition.report import ReportNow
from orchestrator.composition.second_family import machine_pool
from orchestrator.composition.specs import member_spec
from orchestrator.daemon.config import ClusterConfig
from orchestrator.kubelet.node import KUBELET_PORT
from orchestrator.kubelet.pod import Pod
from orchestrator.ui.routes import list_ui_routes

MEASURE_SECONDS = 15.0
"""How long a request for resource usage waits for the figures of all nodes."""
REPORT_SECONDS = 15.0
ISOLATE_SECONDS = 5.0
INGRESS_USER = "system:serviceaccount:kube-system:ingress-controller"

Make = Callable[[], Actor]


class Components:
    """Creates the components of one process.

    ``home`` names the actor system that runs the API server and the event writers. ``client_for`` creates a client for
    a user.
    """

    def __init__(
        self,
        system: System,
        config: ClusterConfig,
        *,
        home: str,
        client_for: Callable[[Identity], Client],
        spawn_informer: Spawn,
        certificate: str = "",
        authority: Pair | None = None,
        tls: ssl.SSLContext | None = None,
        front_proxy: FrontProxy | None = None,
        make_door: Callable[..., HttpDoor] = HttpDoor,
    ) -> None:
        self._system = system
        self._config = config
        self._home = home
        self._certificate = certificate
        self._authority = authority
        self._tls = tls
        self._make_door = make_door
        self.network = Network(config)
        self.nodes = NodeFactory(config, system.clock, system.random_for("nodes"), self.network.nameservers)
        if self.network.contained is not None:
            self.nodes.use_docker(self.network.contained.engine, self.network.contained.network)
        self.kubelet_ports: dict[str, int] = {}
        """The kubelet's HTTPS port for each node that has one. Set before the kubelets are created."""
        self._spawn_informer = spawn_informer
        self.client_for = client_for
        self.server_config = ServerConfig(
            service_cidr=config.service_cidr,
            cluster_domain=config.cluster_domain,
            advertise_address=advertised(config),
            advertise_port=config.listen[1] if config.listen else 6443,
            authority=certificate,
            joins_updates=not config.etcd_endpoints,
            several=bool(config.member or config.etcd_endpoints),
            front_proxy=front_proxy,
            **server_settings(config.apiserver),
        )
        self._makers: dict[str, Make | None] = {}
        self._recorders: dict[str, Recorder] = {}

    def maker(self, part: str) -> Make | None:
        """The factory of a component, by its name in ``--place``; a kubelet's is ``kubelet/NODE``.

        Returns None if this cluster has no such component. Whatever a component keeps across restarts is created once,
        with its factory.
        """
        if part not in self._makers:
            self._makers[part] = self._maker(part)
        return self._makers[part]

    def forget(self, part: str) -> None:
        """Drop the factory of a component that has ended for good."""
        del self._makers[part]

    @cached_property
    def client(self) -> Client:
        """The administrator's client."""
        return self.client_for(MASTERS)

    @cached_property
    def informers(self) -> Informers:
        """One informer per kind, shared by all components of the process."""
        return Informers(self.client, self._spawn_informer)

    @cached_property
    def measure(self) -> Measure:
        """A function that returns the resource usage of pods and nodes.

        The function holds only the ref of the metrics collector, so it does not keep this object alive.
        """
        collector: Ref[MeasureNow] = self._system.ref("metrics/collector", self._home)

        async def ask() -> Usage:
            """Ask the collector for the usage. The result is empty if the collector does not answer."""
            try:
                return await collector.ask(MeasureNow(), MEASURE_SECONDS)
            except ActorError:
                return Usage({}, {})

        return ask

    def _maker(self, part: str) -> Make | None:
        match part:
            case "scheduler":
                return self._scheduler()
            case "proxy":
                return self.network.proxy(self.informers, self.recorder("proxy"))
            case "dns":
                return self.network.dns(self.informers)
            case "policies":
                return self.network.policies(self.informers, self.recorder("proxy"))
            case "ingress":
                client = self.client_for(component(INGRESS_USER))
                return self.network.ingress(client, self.informers, self.recorder("proxy"), self._ingress_pair)
            case "door":
                return self._door()
            case _ if part.startswith(KUBELET_PREFIX):
                self.nodes.isolate = self._isolate if self.maker("policies") is not None else None
                name = part.removeprefix(KUBELET_PREFIX)
                address = self.network.node_address(name)
                port = self.kubelet_ports.get(name, KUBELET_PORT)
                client, ipv6 = self.client_for(node(name)), self.network.node_ipv6(name)
                return self.nodes.make(name, address, client, self.recorder("kubelets"), port, ipv6)
        return self._controller(part)

    async def _isolate(self, pod: Pod, addresses: tuple[str, ...]) -> None:
        """Wait until the NetworkPolicy rules cover a pod. After a timeout the pod starts anyway."""
        if pod.spec.host_network:
            return
        meta = pod.metadata
        message = Isolate(meta.namespace, meta.name, meta.labels or {}, addresses)
        enforcer: Ref[Isolate] = self._system.ref("network/policies", self._home)
        with suppress(ActorError):
            await enforcer.ask(message, ISOLATE_SECONDS)

    def _scheduler(self) -> Make:
        client = self.client_for(component("system:kube-scheduler"))
        recorder = self.recorder("scheduler")
        # Imported late, so that the API server can answer before the scheduler is loaded.
        from orchestrator.scheduler.actor import Scheduler

        return lambda: Scheduler(client, self.informers, recorder, self._config.scheduler)

    def _controller(self, part: str) -> Make:
        entry = CONTROLLERS_BY_PART[part]
        client = self.client_for(entry.identity)
        recorder = self.recorder("controllers")
        known: dict[str, Any] = {
            "certificate": self._certificate,
            "base_path": str(self.nodes.claims_folder),
            "remove_directory": self.nodes.remove_claim,
            "measure": self.measure,
            "read_metrics": partial(self._read_aggregated, entry.identity),
            "sign": partial(sign_spec, self._authority) if self._authority else None,
            "kubelet_of": kubelet_of,
            "second_pool": machine_pool(self._config),
            "pool": self._config.balancer_pool,
            "on_loopback": self.network.balancers_on_loopback,
            "first_port": self.network.first_port,
            "enforced": lambda: self.maker("policies") is not None,
        }
        options = {name: known[name] for name in entry.options}
        return lambda: entry.controller(client, self.informers, recorder, **options)

    async def _read_aggregated(self, who: Identity, target: Target, query: Mapping[str, str]) -> Object:
        """Read ``target`` from an aggregated API server as the user ``who``. Raises ``StatusError``."""
        from orchestrator.apiserver.aggregation.reading import read  # imported late: few clusters need it

        return await read(
            self._find_api_server(), who, self.server_config.front_proxy, self._system.clock, target, query
        )

    def _door(self) -> Make | None:
        if self._config.listen is None:
            return None
        host, port = self._config.listen
        return lambda: self._make_door(
            self._find_api_server(),
            self.server_config,
            host=host,
            port=port,
            tls=self._tls,
            report=self._ask_report,
            extra_routes=list_ui_routes(self.replay),
        )

    async def replay(self, key: str, node: str, objects: Mapping[str, Sequence[Encoded]]) -> Object:
        """Explain why the scheduler placed the pod ``key`` on ``node``: see ``scheduler.replay``."""
        from orchestrator.scheduler.replay import explain

        found: Object = await self._system.blocking(explain, self._config.scheduler, key, node, objects)
        return found

    def gateways(self, kinds: Sequence[Kind]) -> list[ChildSpec]:
        """The spec of the Gateway API router, or an empty list while the Gateway API kinds are not defined."""
        client = self.client_for(component(INGRESS_USER))
        make = self.network.gateways(client, self.informers, self._ingress_pair, kinds)
        return [] if make is None else [member_spec(make, "gateways")]

    def _ingress_pair(self) -> tuple[bytes, bytes]:
        """Certificate and key for Ingresses without a Secret, signed by the cluster's CA for localhost."""
        now = datetime.now(UTC)
        pair = make_serving(self._authority or make_ca(now), now, ["localhost", "127.0.0.1"])
        return pair.certificate, pair.key

    async def _ask_report(self) -> Object:
        reporter: Ref[ReportNow] = self._system.ref("report", self._home)
        report: Object = await reporter.ask(ReportNow(), REPORT_SECONDS)
        return report

    def recorder(self, name: str) -> Recorder:
        """The recorder that writes through the event writer ``name``, shared by all its users."""
        if name not in self._recorders:
            self._recorders[name] = Recorder(self._system.ref(f"events/{name}", self._home))
        return self._recorders[name]

    def _find_api_server(self) -> Ref[ServerRequest]:
        return self._system.ref("server/apiserver", self._home)

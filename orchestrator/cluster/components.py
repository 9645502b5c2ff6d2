"""Creates the components of one process with their clients, informers and event recorders.

A worker process has informers of its own, and uses either its own API server or that of the daemon's process. The
components cannot tell the difference.
"""

import asyncio
import socket
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property, partial
from importlib import import_module
from typing import TYPE_CHECKING, Any

from actors import Actor, ActorError, ChildSpec, Ref, System
from orchestrator.api.usage import Usage, UsageProvider
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apiserver.config import ServerConfig, ServerIdentity
from orchestrator.apiserver.flags import build_server_settings
from orchestrator.apiserver.frontend_messages import ServerRequest
from orchestrator.apiserver.reads.local import LocalReader
from orchestrator.client.client import Client
from orchestrator.client.informers import Informers, SpawnInformer
from orchestrator.client.kinds import Kind
from orchestrator.client.metrics.components import ComponentMetrics
from orchestrator.client.nodes.isolation import IsolatePod
from orchestrator.client.nodes.joining import KUBELET_AUTHORITY_ANNOTATION
from orchestrator.client.nodes.volumes import ManageVolumeDirectory, VolumeDirectory
from orchestrator.client.protocol import Identity, Target, Verb
from orchestrator.client.recorder import EventClock, EventRecorder
from orchestrator.client.view import View
from orchestrator.cluster.config import NO_ADDRESSES, ClusterConfig
from orchestrator.cluster.crash_record import CrashRecord
from orchestrator.cluster.degradation import Degradation, DegradationsByName, flatten_degradations
from orchestrator.cluster.identities import ADMIN_IDENTITY, build_component_identity, build_node_identity
from orchestrator.cluster.incarnation.record import list_missing_nodes, read_identity
from orchestrator.cluster.keys import Pki
from orchestrator.cluster.membership import get_kubelet_ref, list_node_names
from orchestrator.cluster.metrics import MeasureNow
from orchestrator.cluster.network.builder import NetworkBuilder, get_advertise_address, list_exposed_addresses
from orchestrator.cluster.network.dual_stack import get_machine_ipv6_pool
from orchestrator.cluster.network.machine import ClusterNetwork, MachineLayout
from orchestrator.cluster.nodes.factory import NodeFactory
from orchestrator.cluster.nodes.node_settings import is_kind_cluster
from orchestrator.cluster.placement import (
    CONTROLLERS_BY_PART,
    KUBELET_PREFIX,
    format_worker_node_name,
    has_worker_api_servers,
)
from orchestrator.cluster.specs import StopStep, build_component_spec
from orchestrator.cluster.status_report import ReportDegradations, ReportMetrics, ReportNow, add_worker_degradations
from orchestrator.controllers.framework.dormant import define_dormant_class
from orchestrator.controllers.registry import ControllerEntry
from orchestrator.health import list_lasting_failures
from orchestrator.kubelet.node.objects import KUBELET_PORT
from orchestrator.kubelet.pods.pod import Pod, is_static_uid
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Sandbox
from orchestrator.pki.inspection import CertificateSpec
from orchestrator.pki.keyring import CLUSTER_CA, create_entry
from orchestrator.pki.signing import requested_kubelet_user, sign_request_spec
from orchestrator.pki.tls import TransientCertificate
from orchestrator.store.local_access import KeyReader, LocalAccess

if TYPE_CHECKING:
    from orchestrator.apiserver.http.server import HttpServer
    from orchestrator.cluster.members.roster import MemberRecord
    from orchestrator.cluster.nodes.kubelet_ports import KubeletPorts

MEASURE_SECONDS = 15.0
"""How long a request for resource usage waits for the stats of all nodes."""
REPORT_SECONDS = 15.0
ISOLATE_SECONDS = 15.0
"""How long a container waits for the rules of its policies, before the kubelet reports that and asks again."""
VOLUME_SECONDS = 60.0
"""How long the provisioner waits for a node, which may have to delete a large directory."""
INGRESS_USER = "system:serviceaccount:kube-system:ingress-controller"
INGRESS_CERTIFICATE = CertificateSpec("ingress", "server", "kube-apiserver", hosts=("localhost", "127.0.0.1"))

ActorFactory = Callable[[], Actor]


def create_http_server(*args: Any, **options: Any) -> HttpServer:
    from orchestrator.apiserver.http.server import HttpServer  # imported late: only a port needs aiohttp

    return HttpServer(*args, **options)


class ComponentFactory:
    """Creates the components of one process.

    ``home`` names the actor system of the daemon's process. ``client_for`` creates a client for a user. A
    worker process passes the ``layout`` of its daemon; any other process calls ``prepare_machine``.
    """

    def __init__(
        self,
        system: System,
        config: ClusterConfig,
        *,
        home: str,
        client_for: Callable[[Identity], Client],
        spawn_informer: SpawnInformer,
        pki: Pki | None = None,
        founding_authority: str = "",
        make_http_server: Callable[..., HttpServer] = create_http_server,
        is_daemon: bool = False,
        node_overrides: Mapping[str, Any] | None = None,
        layout: MachineLayout | None = None,
    ) -> None:
        self.system = system
        self.config = config
        self._home = home
        self.pki = pki
        self.founding_authority = pki.founding_authority if pki else founding_authority
        """The cluster's first authority (PEM), which is the same on all its machines and identifies the cluster."""
        self._make_http_server = make_http_server
        self.network = ClusterNetwork(config)
        overrides = {"machine_addresses": list_exposed_addresses(config), **(node_overrides or {})}
        self.nodes = NodeFactory(
            config,
            system.clock,
            system.random_for("nodes"),
            network=self.network,
            overrides=overrides,
            founding_authority=self.founding_authority,
        )
        if self.nodes.runtime != "simulated":
            import_module("aiohttp")  # Otherwise the import would count towards the timeout of the first HTTP probe.
        self._layout = layout
        self.ports: KubeletPorts | None = None
        """The sockets of the kubelets' ports. If None, kubelets can be reached only through ``nodes/proxy``."""
        self.is_daemon = is_daemon
        """Whether the cluster is a daemon's, which has the add-ons of kind and k3d."""
        self.started = asyncio.Event()
        """Cleared while the controllers run before the kubelets and the metrics collector, which they must wait for."""
        self.started.set()
        self._spawn_informer = spawn_informer
        self.client_for = client_for
        self.server_config = ServerConfig(
            enforces_quota_spec=not config.delays,
            service_cidr=config.service_cidr,
            warns_of_host_network=is_kind_cluster(config) and len(list_node_names(config)) > 1,
            cluster_cidr=config.cluster_cidr,
            cluster_domain=config.cluster_domain,
            advertise_address=get_advertise_address(config),
            advertise_port=config.listen[1] if config.listen else 6443,
            keys=pki,
            read_identity=partial(read_identity, config.data_dir),
            joins_updates=not config.etcd_endpoints,
            on_etcd=bool(config.store),
            encrypts_secrets=config.encryption_keys is not None,
            several=bool(config.member or config.etcd_endpoints),
            identity=ServerIdentity(socket.gethostname(), config.member) if config.listen else None,
            flags=config.apiserver,
            node_runtime=self.nodes.runtime,
            find_policy_gap=None if self.nodes.runtime == "simulated" else self._find_policy_gap,
            front_proxy=pki.front_proxy if pki else None,
            **build_server_settings(config.apiserver),
        )
        self.local_store: LocalAccess[KeyReader] = LocalAccess()
        self.local_reads: LocalAccess[LocalReader] = LocalAccess()
        self._factories: dict[str, ActorFactory | None] = {}
        self._recorders: dict[str, EventRecorder] = {}
        self.manifest_degradations: list[Degradation] = []
        """The manifests that the daemon cannot apply."""
        self.crashes = CrashRecord(system)
        self._event_clock = EventClock(system.clock)

    async def prepare_machine(self, ranges: MemberRecord | None = None, *, opens_ports: bool = False) -> None:
        """Prepare the network, the container runtime and the kubelets' ports. A member passes its ``ranges``."""
        if ranges is not None:
            self.config = replace(self.config, pod_cidr=",".join(ranges.pod_ranges))
        if self.network.contained is not None:
            self.network.contained.setup.ends_with_process = not self.is_daemon
        network = await self.network.prepare(self.system, ranges.node_ranges if ranges else ())
        pods = await self.nodes.prepare(self.config.pod_cidr)
        self.network.hook_process_pods(pods)
        self.network.check_pod_access(pods.runtime, is_embedded=not self.is_daemon)
        if opens_ports:
            from orchestrator.cluster.nodes.kubelet_ports import KubeletPorts

            get_address = NetworkBuilder(self.config, self.network, MachineLayout(network, pods)).get_node_address
            self.ports = KubeletPorts()
            self.ports.prepare({name: get_address(name) for name in list_node_names(self.config)}, self.system)
            if network.has_node_alias:
                self.ports.add_address("127.0.0.1")
        self._layout = MachineLayout(network, pods, self.ports.ports_by_node if self.ports else {})

    def list_release_steps(self) -> Iterator[StopStep]:
        """The steps that undo ``prepare_machine``, also if it has failed, after the actors have stopped."""
        if self.ports is not None:
            yield self.ports.release
        yield lambda: self.network.release(keep=self.nodes.keep_containers)
        yield self.nodes.release

    @property
    def layout(self) -> MachineLayout:
        assert self._layout is not None, "the machine is prepared before its components are created"
        return self._layout

    @cached_property
    def network_builder(self) -> NetworkBuilder:
        return NetworkBuilder(self.config, self.network, self.layout)

    def _find_policy_gap(self) -> str:
        return "" if self._layout is None else self.network_builder.find_policy_gap()

    def list_degradations(self, *, is_starting: bool = False) -> list[Degradation]:
        """The features of this machine's network and nodes that do not work, and the work that keeps failing."""
        return flatten_degradations(self.group_degradations(is_starting))

    def group_degradations(self, is_starting: bool = False) -> DegradationsByName:
        """The degradations of this process. ``is_starting`` ignores the parts that start in the background."""
        by_name = {
            "network": self.network.list_degradations(is_starting=is_starting),
            "nodes": self.nodes.list_degradations(),
            "manifests": self.manifest_degradations,
        }
        for failure in (*self.crashes.list_crash_loops(), *list_lasting_failures(self.system)):
            by_name[failure.name] = [*by_name.get(failure.name, ()), Degradation.from_failure(failure)]
        return {name: degradations for name, degradations in by_name.items() if degradations}

    async def collect_degradations(self, is_starting: bool = False) -> DegradationsByName:
        """The degradations of this process and of its worker processes."""
        if is_starting:
            await self.network.wait_for_proxy(self.system, self._home)
        return await add_worker_degradations(
            self.system, self.list_worker_nodes(), self.group_degradations(is_starting)
        )

    def list_worker_nodes(self) -> list[str]:
        return [format_worker_node_name(self._home, process) for process in self.config.workers]

    def get_factory(self, part: str) -> ActorFactory | None:
        """The factory of a component, by its name in ``--place``; a kubelet's is ``kubelet/NODE``.

        Returns None if this cluster has no such component. Whatever a component keeps across restarts is created once,
        with its factory.
        """
        if part not in self._factories:
            self._factories[part] = self._create_factory(part)
        return self._factories[part]

    def forget_factory(self, part: str) -> None:
        """Drop the factory of a component that has ended for good."""
        del self._factories[part]

    @cached_property
    def client(self) -> Client:
        """The administrator's client."""
        return self.client_for(ADMIN_IDENTITY)

    @cached_property
    def informers(self) -> Informers:
        """One informer per kind, shared by all components of the process."""
        return Informers(self.client, self._spawn_informer)

    @cached_property
    def usage_reader(self) -> UsageProvider:
        """A function that returns the resource usage of pods and nodes.

        The function holds only the ref of the metrics collector, so it does not keep this object alive.
        """
        collector: Ref[MeasureNow] = self.system.ref("metrics/collector", self._home)
        started = self.started

        async def read_usage() -> Usage:
            """Ask the collector for the usage. The result is empty if the collector does not answer."""
            await started.wait()
            try:
                return await collector.ask(MeasureNow(), MEASURE_SECONDS)
            except ActorError:
                return Usage({}, {})

        return read_usage

    def _create_factory(self, part: str) -> ActorFactory | None:
        match part:
            case "scheduler":
                return self._create_scheduler_factory()
            case "proxy":
                return self.network_builder.create_proxy_factory(self.informers, self.get_recorder("proxy"))
            case "dns":
                return self.network_builder.create_dns_factory(self.informers, self.get_recorder("proxy"))
            case "policies":
                return self.network_builder.create_enforcer_factory(self.informers, self.get_recorder("proxy"))
            case "restorer":
                return self.network_builder.create_restorer_factory(self.nodes.list_restore_steps)
            case "ingress":
                client = self.client_for(build_component_identity(INGRESS_USER))
                return self.network_builder.create_ingress_factory(
                    client, self.informers, self.get_recorder("proxy"), self._issue_ingress_certificate
                )
            case "port-mappings":
                return self.network_builder.create_port_forwarder_factory()
            case "http-server":
                return self._create_http_server_factory()
            case _ if part.startswith(KUBELET_PREFIX):
                return self._create_kubelet_factory(part.removeprefix(KUBELET_PREFIX))
        return self._create_controller_factory(part)

    def _create_kubelet_factory(self, name: str) -> ActorFactory:
        return self.nodes.create_kubelet_factory(
            name,
            isolate=self._wait_for_pod_isolation if self.get_factory("policies") is not None else None,
            address=self.network_builder.get_node_address(name),
            ipv6=self.network_builder.get_node_ipv6(name),
            has_alias=self.layout.network.has_node_alias,
            port=self.layout.kubelet_ports.get(name, KUBELET_PORT),
            client=self.client_for(build_node_identity(name)),
            recorder=self.get_recorder("kubelets"),
        )

    async def _wait_for_pod_isolation(self, pod: Pod, sandbox: Sandbox) -> None:
        """Wait until the NetworkPolicy rules cover a pod, or raise ``RuntimeFailure``."""
        if pod.spec.host_network:
            return
        meta, hardware, is_static = pod.metadata, sandbox.hardware_address, is_static_uid(pod.uid)
        labels = meta.labels or {}
        message = IsolatePod(meta.namespace, meta.name, labels, sandbox.addresses, pod.uid, hardware, is_static)
        enforcer: Ref[IsolatePod] = self.system.ref("network/policies", self._home)
        try:
            error = await enforcer.ask(message, ISOLATE_SECONDS)
        except ActorError:
            error = "the update of the rules has not finished"
        if error:
            raise RuntimeFailure("CreateContainerError", f"the NetworkPolicies cannot be applied: {error}")

    def _create_scheduler_factory(self) -> ActorFactory:
        client = self.client_for(build_component_identity("system:kube-scheduler"))
        recorder = self.get_recorder("scheduler")
        # Imported late, so that the API server can answer before the scheduler is loaded.
        from orchestrator.scheduler.actor import Scheduler

        copies_topology = "PodTopologyLabels" in self.server_config.admission
        return partial(
            Scheduler, client, self.informers, recorder, self.config.scheduler, copies_topology=copies_topology
        )

    def _create_controller_factory(self, part: str) -> ActorFactory:
        entry = CONTROLLERS_BY_PART[part]
        client = self.client_for(entry.identity)
        recorder = self.get_recorder("controllers").with_source(component=entry.event_source)
        options = self._select_controller_options(entry) if entry.options else {}

        def create_controller() -> Actor:
            return entry.controller(client, self.informers, recorder, **options)

        if entry.triggers:
            return partial(define_dormant_class(entry.class_name), create_controller, entry.triggers, self.informers)
        return create_controller

    def _select_controller_options(self, entry: ControllerEntry) -> dict[str, Any]:
        available_options: dict[str, Any] = {
            "certificate": self.pki.ca_certificate if self.pki else "",
            "key_feed": self.pki.feed if self.pki and self.pki.snapshot else None,
            "base_path": str(self.nodes.claims_folder),
            "started_at": self.system.clock.time(),
            "ask_node": self.ask_node_about_volume,
            "list_missing_nodes": partial(list_missing_nodes, self.config.data_dir),
            "serves_local_path": self.is_daemon,
            "delays_deletion": self.is_daemon and self.config.system_pods,
            "measure": self.usage_reader,
            "read_metrics": partial(self._read_from_aggregated_api, entry.identity),
            "send_aggregated": partial(self._send_to_aggregated_api, entry.identity),
            "sign": self._sign_request if self.pki and self.pki.authority else None,
            "kubelet_of": requested_kubelet_user,
            "first_pool": self.config.pod_pool,
            "second_pool": get_machine_ipv6_pool(self.config),
            "schema": self.server_config.features.served_schema,
            "pool": self.config.balancer_pool,
            "assigns_addresses": self.config.load_balancer_addresses != NO_ADDRESSES,
            "on_loopback": self.network.balancers_on_loopback,
            "first_port": self.network.read_lowest_bindable_port,
            "has_real_pods": self.config.runtime != "simulated",
            "has_router": self.network.contained is not None,
            "enforced": lambda: self.get_factory("policies") is not None and not self._find_policy_gap(),
        }
        return {name: available_options[name] for name in entry.options}

    async def ask_node_about_volume(self, node: View, request: ManageVolumeDirectory) -> VolumeDirectory:
        """Send the provisioner's request to the kubelet of ``node``. Raises ``ActorError``."""
        if self.nodes.runtime == "simulated" and KUBELET_AUTHORITY_ANNOTATION not in node.annotations:
            return VolumeDirectory()
        await self.started.wait()
        kubelet = get_kubelet_ref(self.system, self.config, node.name, self._home)
        directory: VolumeDirectory = await kubelet.ask(request, VOLUME_SECONDS)
        return directory

    def _sign_request(self, spec: Object, now: float) -> bytes | None:
        assert self.pki is not None
        assert self.pki.authority is not None
        return sign_request_spec(self.pki.authority, spec, now)

    async def _read_from_aggregated_api(self, identity: Identity, target: Target, query: Mapping[str, str]) -> Object:
        """Read ``target`` from an aggregated API server as the user ``identity``. Raises ``StatusError``."""
        from orchestrator.apiserver.aggregation.reading import (
            read_aggregated_document,  # imported late: few clusters need it
        )

        return await read_aggregated_document(
            self._find_api_server(), identity, self.server_config.front_proxy, self.system.clock, target, query
        )

    async def _send_to_aggregated_api(
        self, identity: Identity, verb: Verb, target: Target, query: Mapping[str, str], body: Object | None
    ) -> Object:
        """Send a request to an aggregated API server as the user ``identity``. Raises ``StatusError``."""
        from orchestrator.apiserver.aggregation.reading import send_aggregated_request

        api, proxy = self._find_api_server(), self.server_config.front_proxy
        return await send_aggregated_request(api, identity, proxy, self.system.clock, verb, target, query, body)

    def _create_http_server_factory(self) -> ActorFactory | None:
        if self.config.listen is None:
            return None
        # Imported late: only a port needs aiohttp.
        from orchestrator.cluster.members.admission_route import ADMISSION_ACTOR, build_admission_route
        from orchestrator.cluster.profiling.route import build_profile_route
        from orchestrator.ui.routes import list_ui_routes

        host, port = self.config.listen
        return lambda: self._make_http_server(
            self._find_api_server(),
            self.server_config,
            host=host,
            port=port,
            tls=self.pki.tls if self.pki else None,
            report=self._request_status_report,
            metrics=self._request_component_metrics,
            degradations=self._request_degradations,
            local_reads=self.local_reads,
            encodes_ahead=self.is_daemon,
            extra_routes=[
                *list_ui_routes(self.explain_placement, cluster_name=self.config.name),
                build_profile_route(self.system.ref("report", self._home)),
                build_admission_route(self.system.ref(ADMISSION_ACTOR, self._home)),
            ],
        )

    async def explain_placement(self, key: str, node: str, objects: Mapping[str, Sequence[EncodedObject]]) -> Object:
        """Explain why the scheduler placed the pod ``key`` on ``node``: see ``scheduler.replay``."""
        from orchestrator.scheduler.replay import explain_placement

        explanation: Object = await self.system.blocking(explain_placement, self.config.scheduler, key, node, objects)
        return explanation

    def build_gateway_specs(self, kinds: Sequence[Kind]) -> list[ChildSpec]:
        """The spec of the Gateway API router, or an empty list while the Gateway API kinds are not defined."""
        client = self.client_for(build_component_identity(INGRESS_USER))
        factory = self.network_builder.create_gateway_factory(
            client, self.informers, self.get_recorder("proxy"), self._issue_ingress_certificate, kinds
        )
        return [] if factory is None else [build_component_spec(factory, "gateways")]

    def _issue_ingress_certificate(self) -> tuple[bytes, bytes]:
        """Certificate and key for Ingresses without a Secret, signed by the cluster's CA for localhost."""
        return self._ingress_certificate.get_pair()

    @cached_property
    def _ingress_certificate(self) -> TransientCertificate:
        if self.pki is not None and self.pki.snapshot is not None:
            return TransientCertificate(INGRESS_CERTIFICATE, self.pki.get_serving_authority)
        authority = create_entry(CLUSTER_CA, self.system.clock.time())
        return TransientCertificate(INGRESS_CERTIFICATE, lambda: authority)

    async def _request_status_report(self) -> Object:
        reporter: Ref[ReportNow] = self.system.ref("report", self._home)
        report: Object = await reporter.ask(ReportNow(), REPORT_SECONDS)
        return report

    async def _request_degradations(self) -> DegradationsByName:
        reporter: Ref[ReportDegradations] = self.system.ref("report", self._home)
        return await reporter.ask(ReportDegradations(), REPORT_SECONDS)

    async def _request_component_metrics(self) -> list[ComponentMetrics]:
        reporter: Ref[ReportMetrics] = self.system.ref("report", self._home)
        return await reporter.ask(ReportMetrics(), REPORT_SECONDS)

    def get_recorder(self, name: str) -> EventRecorder:
        """The recorder that writes through the event writer ``name``, shared by all its users."""
        if name not in self._recorders:
            node = None if has_worker_api_servers(self.config.place) else self._home
            self._recorders[name] = EventRecorder(self.system.ref(f"events/{name}", node), self._event_clock)
        return self._recorders[name]

    def _find_api_server(self) -> Ref[ServerRequest]:
        return self.system.ref("server/apiserver", self._home)

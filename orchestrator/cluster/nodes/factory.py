"""Creates and releases the nodes of this machine, through the factory of the configured runtime."""

import random
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from sys import intern
from typing import TYPE_CHECKING, Any

import msgspec

from actors import Clock, Ref
from orchestrator.api.features.declared import list_declared_features
from orchestrator.apiserver.flags import read_features, select_admission_plugins
from orchestrator.client.client import Client
from orchestrator.client.recorder import EventRecorder
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.degradation import Degradation
from orchestrator.cluster.membership import list_node_names
from orchestrator.cluster.network.machine import ClusterNetwork, PodLayout
from orchestrator.cluster.nodes.engines import choose_runtime, describe_process_fallback
from orchestrator.cluster.nodes.node_settings import load_node_settings
from orchestrator.cluster.nodes.runtimes.services import KubeletFactory, KubeletServices
from orchestrator.cluster.nodes.runtimes.simulated import SimulatedNodeFactory
from orchestrator.cluster.nodes.shutdown import is_machine_shutting_down, shut_down_nodes
from orchestrator.cluster.nodes.stopping import PodStopOptions, stop_pods, wait_for_statuses
from orchestrator.kubelet.messages import KubeletRequest
from orchestrator.kubelet.node.heartbeats import HeartbeatScheduler
from orchestrator.kubelet.node.objects import NodeConfig, count_heartbeat_slots
from orchestrator.kubelet.node.registrations import RegistrationLimiter
from orchestrator.kubelet.runtime.cri.address import find_socket
from orchestrator.kubelet.volumes.local import CLAIMS_DIRECTORY
from orchestrator.version import format_git_version

if TYPE_CHECKING:
    from orchestrator.cluster.nodes.runtimes.host import HostNodeFactory, PodBridge
    from orchestrator.kubelet.container_config.builder import IsolatePod
    from orchestrator.network.restorer import RestoreStep


class NodeFactory:
    """Creates kubelets for the configured runtime. A node's runtime and clock outlive restarts of its kubelet."""

    def __init__(
        self,
        config: ClusterConfig,
        clock: Clock,
        random: random.Random,
        *,
        network: ClusterNetwork,
        overrides: Mapping[str, Any],
        founding_authority: str,
    ) -> None:
        """``overrides`` are fields of ``NodeConfig`` for all nodes."""
        self._config = config
        self._clock = clock
        self._founding_authority = founding_authority
        features = read_features(config.apiserver)
        shared_config = NodeConfig(
            "",
            cluster_dns=network.nameservers,
            node_dns=(network.resolver_address,),
            cluster_domain=config.cluster_domain,
            heartbeat_slots=count_heartbeat_slots(config.nodes),
            settings=load_node_settings(config),
            declared_features=list_declared_features(features.gates),
            version=format_git_version(features.minor),
            requires_pulls="AlwaysPullImages" in (select_admission_plugins(config.apiserver) or ()),
            encrypts_secrets=config.encryption_keys is not None,
        )
        self._shared_config = msgspec.structs.replace(shared_config, **overrides)
        """The settings that all nodes share."""
        self._configured = frozenset(list_node_names(config))
        self._first_node = next(iter(list_node_names(config)), "")
        self._registrations = RegistrationLimiter()
        self.heartbeats = HeartbeatScheduler(clock)
        self.simulation = SimulatedNodeFactory(config, clock, random)
        self.runtime, self.note = choose_runtime(config)
        self.keep_containers = False
        """Whether containers keep running after the cluster has stopped, so that the next start adopts them."""
        self.stopping = PodStopOptions()
        """How pods are stopped at the end of the cluster."""
        self._host: HostNodeFactory | None = None
        """The factory of real nodes, from ``prepare`` on."""
        if network.contained is not None and self.runtime == "docker":
            from orchestrator.cluster.nodes.runtimes.docker import DockerNodeFactory

            contained = network.contained
            self._host = DockerNodeFactory(config, clock, contained.engine, contained.network, contained.routes)
        self._have_pods_stopped = False

    @property
    def pod_bridge(self) -> PodBridge | None:
        return None if self._host is None else self._host.bridge

    @cached_property
    def claims_folder(self) -> Path:
        """The directory of dynamically provisioned volumes. Simulated nodes have none."""
        return (self._config.data_dir or Path("/var/lib/podium")).absolute() / CLAIMS_DIRECTORY

    async def prepare(self, pod_cidr: str) -> PodLayout:
        """Prepare what the nodes of this machine share. A member's ``pod_cidr`` may differ from its setting."""
        if self.runtime == "simulated":
            return PodLayout(self.runtime)
        self._config = replace(self._config, pod_cidr=pod_cidr)
        if self.runtime == "cri" and self._config.runtime == "auto":
            await self._fall_back_if_cri_unavailable()
        self._host = self._host or _import_host_factory(self.runtime)(self._config, self._clock)
        self._host.config, self._host.founding_authority = self._config, self._founding_authority
        await self._host.prepare()
        self.note = "; ".join(filter(None, (self.note, self._host.note)))
        return PodLayout(self.runtime, self._host.has_pod_interfaces, self._host.pod_ranges)

    async def _fall_back_if_cri_unavailable(self) -> None:
        """Fall back to the process runtime if the CRI socket does not answer. Docker's containerd serves no CRI."""
        from orchestrator.kubelet.runtime.cri.client import check_socket

        socket = find_socket(self._config.container_runtime_endpoint)
        error = await check_socket(socket) if socket is not None else "its socket is gone"
        if error:
            self.runtime, self.note = "process", describe_process_fallback(self._config, error)

    def list_warnings(self) -> list[Degradation]:
        return self._host.warnings if self._host else []

    def list_restore_steps(self) -> Iterator[RestoreStep]:
        """The steps that put back the bridge and the firewall rules of the pods."""
        if self._host is not None:
            yield from self._host.list_restore_steps()

    def list_degradations(self) -> list[Degradation]:
        """The features of the nodes that do not work now."""
        return [] if self._host is None else self._host.list_degradations()

    def is_configured_node(self, name: str) -> bool:
        """Whether the node is one of this machine's own. Any other node runs because its Node object was created."""
        return name in self._configured

    def create_kubelet_factory(
        self,
        name: str,
        *,
        address: str,
        client: Client,
        recorder: EventRecorder,
        port: int,
        ipv6: str,
        isolate: IsolatePod | None,
        has_alias: bool = False,
    ) -> KubeletFactory:
        """The factory of the kubelet of ``name``. ``port`` is the kubelet port that its Node object reports.

        ``isolate`` is None if NetworkPolicies are not enforced.
        """
        config = msgspec.structs.replace(
            self._shared_config,
            name=intern(name),
            address=address,
            ipv6=ipv6,
            first=name == self._first_node and not self._config.port_mappings,
            kubelet_port=port,
            has_alias=has_alias,
        )
        if self._config.cluster_cidr and self._configured == {name} and not config.pod_cidr:
            config = msgspec.structs.replace(config, pod_cidr=self._config.pod_cidr)  # CNI plugins read the range.
        if name in self._config.kubelet.get("nodes", ()):
            config = msgspec.structs.replace(config, settings=load_node_settings(self._config, name))
        if not self.is_configured_node(name):
            slots = count_heartbeat_slots(len(self.simulation.runtimes))
            config = msgspec.structs.replace(config, adopted=True, heartbeat_slots=slots)
        services = KubeletServices(recorder, self._registrations, self.heartbeats)
        if self.runtime == "simulated":
            return self.simulation.create_kubelet_factory(config, client, services)
        assert self._host is not None, "prepare comes first"
        return self._host.create_kubelet_factory(config, client, services, isolate)

    @property
    def _has_real_nodes(self) -> bool:
        return self._host is not None and bool(self._host.runtimes)

    async def stop_pods(self, kubelets: Sequence[Ref[KubeletRequest]]) -> None:
        """Let the pods end unless ``keep_containers`` is set. Call it while ``kubelets`` run. The pods stay in the
        store and follow their restart policy at the next start, unless the machine shuts down: then they fail."""
        if self._config.data_dir is not None and await is_machine_shutting_down(self._config):
            self.keep_containers = False
            await shut_down_nodes(kubelets, self.stopping, self._clock)
        if self._has_real_nodes and not self.keep_containers and not self._have_pods_stopped:
            await stop_pods(kubelets, self.stopping, self._clock)
            await self.wait_for_statuses(kubelets)
            self._have_pods_stopped = True

    async def wait_for_statuses(self, kubelets: Sequence[Ref[KubeletRequest]]) -> None:
        """Wait a few seconds at most until the API shows no pod as running whose real containers have ended."""
        if self._has_real_nodes:
            await wait_for_statuses(kubelets, self._clock)

    async def release(self) -> None:
        """Remove all containers unless ``keep_containers`` is set. Call it after the last kubelet has stopped."""
        if self._host is not None:
            await self._host.release(self.stopping, keep_containers=self.keep_containers)


def _import_host_factory(runtime: str) -> type[HostNodeFactory]:
    """A cluster imports only the runtime that it uses."""
    if runtime == "docker":
        from orchestrator.cluster.nodes.runtimes.docker import DockerNodeFactory

        return DockerNodeFactory
    if runtime == "cri":
        from orchestrator.cluster.nodes.runtimes.cri import CriNodeFactory

        return CriNodeFactory
    from orchestrator.cluster.nodes.runtimes.process import ProcessNodeFactory

    return ProcessNodeFactory

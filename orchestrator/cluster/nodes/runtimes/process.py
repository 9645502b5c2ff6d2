"""Creates the kubelets of nodes whose containers are processes of this machine."""

import asyncio
import hashlib
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from actors import Clock
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.membership import list_node_names
from orchestrator.cluster.network.dual_stack import get_pod_ipv6_range
from orchestrator.cluster.network.process_ranges import choose_loopback_range, choose_switched_range
from orchestrator.cluster.network.switch.choice import find_switch_range
from orchestrator.cluster.network.switch.links import get_pod_range
from orchestrator.cluster.network.switch.network import SwitchedNetwork
from orchestrator.cluster.network.switch.state import Segment
from orchestrator.cluster.nodes.engines import describe_way_to_containers
from orchestrator.cluster.nodes.node_settings import load_node_settings
from orchestrator.cluster.nodes.pod_isolation import build_isolation_policy, build_strictness_policy
from orchestrator.cluster.nodes.runtimes.host import HostNodeFactory, NodeRuntime, PodBridge
from orchestrator.cluster.nodes.stopping import PodStopOptions
from orchestrator.cluster.owner_labels import SWITCH_DIRECTORY
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.runtime.process.bridge import BridgeNetwork
from orchestrator.kubelet.runtime.process.images import ImagePrograms, Program
from orchestrator.kubelet.runtime.process.isolation.policy import IsolationPolicy
from orchestrator.kubelet.runtime.process.network import LoopbackNetwork, PodNetwork
from orchestrator.kubelet.runtime.process.runtime import ProcessRuntime

if TYPE_CHECKING:
    from orchestrator.network.restorer import RestoreStep


class ProcessNodeFactory(HostNodeFactory):
    def __init__(self, config: ClusterConfig, clock: Clock) -> None:
        super().__init__(config, clock)
        self._network: PodNetwork = LoopbackNetwork()
        self._isolation: IsolationPolicy
        """The confinement of the pods. ``prepare`` sets it."""

    @property
    def bridge(self) -> PodBridge | None:
        network = self._network
        if not isinstance(network, BridgeNetwork):
            return None
        return PodBridge(network.name, network.addresses.network, network.ipv6)

    @property
    def has_pod_interfaces(self) -> bool:
        return not self._network.shared

    async def prepare(self) -> None:
        self._network = await self._create_network()
        self._isolation = await asyncio.to_thread(build_isolation_policy, self.config)
        nodes = (load_node_settings(self.config, name) for name in list_node_names(self.config))
        self.note = self._isolation.kernel.describe_limits(strict=any(node.strict_confinement for node in nodes))
        await super().prepare()

    async def _create_network(self) -> PodNetwork:
        """A network namespace for each pod if kernel and permissions allow it, else loopback addresses."""
        config, requested_range = self.config, self.config.pod_ipv4
        is_loopback = requested_range is not None and requested_range.is_loopback
        if config.kernel and config.data_dir is not None and not is_loopback:
            bridge = BridgeNetwork(str(config.data_dir), requested_range, get_pod_ipv6_range(config))
            try:
                await bridge.prepare()
                return bridge
            except OSError as error:
                if config.service_ipv6 is not None:
                    raise ConfigError("serviceCIDR", f"pods cannot have two addresses: {error}") from error
                problem = f"pods have loopback addresses and no NetworkPolicies, because their bridge failed ({error})"
                self._report_degradation(problem, "use `--runtime docker`, or permit network namespaces and bridges")
                await bridge.release(keep=True)
        # The seed depends on the data directory, so that pods of different clusters rarely get the same address.
        seed = int.from_bytes(hashlib.sha256(str(config.data_dir).encode()).digest()[:4], "big")
        if (services := find_switch_range(config)) and config.data_dir is not None:
            cluster = hashlib.sha256(self.founding_authority.encode()).hexdigest()
            segment = Segment(cluster, str(choose_switched_range(config, get_pod_range(services))))
            switched = SwitchedNetwork(config.data_dir / SWITCH_DIRECTORY, services, segment, seed)
            await switched.prepare()
            return switched
        return LoopbackNetwork(seed, choose_loopback_range(config, self.founding_authority))

    def list_restore_steps(self) -> Iterator[RestoreStep]:
        from orchestrator.cluster.network.pod_rules import list_bridge_steps

        if isinstance(self._network, BridgeNetwork):
            yield from list_bridge_steps(self._network)
        yield from super().list_restore_steps()

    async def release(self, stopping: PodStopOptions, *, keep_containers: bool) -> None:
        await super().release(stopping, keep_containers=keep_containers)
        await self._network.release(keep=keep_containers)

    def _create_runtime(self, config: NodeConfig, folder: Path) -> NodeRuntime:
        programs = {image: Program(tuple(command)) for image, command in self.config.images.items()}
        images = ImagePrograms(programs, partial(describe_way_to_containers, self.config))
        return NodeRuntime(
            ProcessRuntime(folder / "pods", images, self._network, self._isolation),
            strictness=build_strictness_policy(self.config, config.settings, self._isolation.kernel),
            api_address=self._find_api_address(),
        )

    def _find_api_address(self) -> tuple[str, int] | None:
        """Without root, pods in the machine's network call the API directly, because its Service has port 443."""
        if self.config.kernel or self.config.listen is None:
            return None
        host, port = self.config.listen
        return "127.0.0.1" if host in ("", "0.0.0.0", "::") else host, port

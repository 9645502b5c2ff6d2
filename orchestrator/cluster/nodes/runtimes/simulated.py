"""Creates the kubelets of simulated nodes."""

import ipaddress
import random
from collections.abc import Mapping, Sequence
from functools import partial

import msgspec

from actors import Clock
from orchestrator.client.client import Client
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.nodes.node_settings import open_static_manifests
from orchestrator.cluster.nodes.runtimes.services import KubeletFactory, KubeletServices
from orchestrator.controllers.stages.claims import StageClaims
from orchestrator.kubelet.behaviour_checks import BehaviourChecker
from orchestrator.kubelet.kwok_kubelet import KwokAwareKubelet
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.node.skewed_clock import SkewedClock
from orchestrator.kubelet.probes.prober import Prober, SimulatedProber, SlowProber
from orchestrator.kubelet.runtime.behaviour import Behaviour, Behaviours, Rule, describe_rule, read_rule
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from orchestrator.kubelet.runtime.simulated_world import SimulatedWorld
from orchestrator.kubelet.volumes.simulated_volume_manager import SimulatedVolumeManager


class SimulatedNodeFactory:
    def __init__(self, config: ClusterConfig, clock: Clock, random: random.Random) -> None:
        self.rules = tuple(map(read_rule, config.behaviours))
        """The configured rules for simulated containers."""
        self.world = SimulatedWorld(clock, random, member=config.member)
        self.world.dual_stack = config.service_ipv6 is not None
        self.claims = StageClaims()
        """Tracks which simulated pods and nodes are controlled by KWOK Stages."""
        self.runtimes: dict[str, SimulatedRuntime] = {}
        """The runtime of each node, by the node's name."""
        self.booted: set[str] = set()
        """The nodes whose kubelet has started in a worker process since they last got power."""
        self.assigned_ranges: dict[str, ipaddress.IPv4Network] = {}
        """In a worker process, the ranges that the daemon's process has given to the nodes."""
        self.latency_seconds = 0.0
        """The longest time that an operation of a runtime takes. Set it before nodes are created."""
        self._clock = clock
        self._checker = BehaviourChecker(self.world)
        self._node_clocks: dict[str, SkewedClock] = {}
        self.failed_pulls: set[str] = set()
        """The patterns of ``pull_errors`` that have made a pull fail."""
        self.set_behaviours(pull_errors={})

    def create_kubelet_factory(self, config: NodeConfig, client: Client, services: KubeletServices) -> KubeletFactory:
        clock = self._node_clocks[config.name] = SkewedClock(self._clock)
        runtime, prober = self._create_runtime(clock)
        self.runtimes[config.name] = runtime
        if runtime.range is not None:
            runtime.range = self.assigned_ranges.get(config.name, runtime.range)
            first, last = (self.world.ipv6_of(str(runtime.range[index])) for index in (0, -1))
            [ipv6_range] = ipaddress.summarize_address_range(ipaddress.IPv6Address(first), ipaddress.IPv6Address(last))
            config = msgspec.structs.replace(config, pod_cidr=f"{runtime.range},{ipv6_range}")
        volume_manager = SimulatedVolumeManager(client, config, self.world.machine, clock, self._checker)
        factory = partial(
            KwokAwareKubelet, self.claims, client, config, runtime, prober, volume_manager, *services, clock
        )
        return partial(factory, manifests=open_static_manifests(config)) if config.settings.static_pod_path else factory

    def _create_runtime(self, clock: Clock) -> tuple[SimulatedRuntime, Prober]:
        if self.latency_seconds:
            from orchestrator.kubelet.runtime.slow import SlowRuntime

            slow_runtime = SlowRuntime(self.world, clock, self.latency_seconds)
            return slow_runtime, SlowProber(slow_runtime)
        runtime = SimulatedRuntime(self.world, self.world.machine, clock)
        return runtime, SimulatedProber(runtime)

    def set_behaviours(self, rules: Sequence[Rule] = (), *, pull_errors: Mapping[str, str]) -> None:
        """Let pulls fail by pattern of images, and let ``rules`` take precedence over the configured rules."""
        failures = (Rule(Behaviour(pull_error=message), image=image) for image, message in pull_errors.items())
        record, descriptions = self.world.record, {id(rule): describe_rule(rule) for rule in (*rules, *self.rules)}

        def record_match(rule: Rule) -> None:
            if id(rule) in descriptions:
                record.await_failure(descriptions[id(rule)])

        def record_use(rule: Rule) -> None:
            if id(rule) in descriptions:
                record.use_rule(descriptions[id(rule)])
            elif rule.behaviour.pull_error and rule.image in pull_errors:
                self.failed_pulls.add(rule.image)

        for description in descriptions.values():
            record.stage_rule(description)
        self.world.behaviours = Behaviours((*failures, *rules, *self.rules), on_match=record_match, on_use=record_use)
        if record.has_unused_rules:
            for runtime in self.runtimes.values():
                runtime.match_rules()

    def power_off(self, name: str) -> None:
        self.booted.discard(name)
        self.runtimes[name].power_off()

    def forget_node(self, name: str) -> None:
        """Drop a node with its containers."""
        self.runtimes.pop(name).discard_node()
        del self._node_clocks[name]
        self.booted.discard(name)
        self.assigned_ranges.pop(name, None)

    def list_clock_skews(self) -> dict[str, float]:
        return {name: clock.skew_seconds for name, clock in self._node_clocks.items() if clock.skew_seconds}

    def set_clock_skew(self, name: str, seconds: float) -> None:
        """Set the clock of a node ahead by ``seconds``, or behind when negative."""
        if name in self._node_clocks:
            self._node_clocks[name].skew_seconds = seconds

"""The arguments of the built-in plugins in a ``KubeSchedulerConfiguration``, with Kubernetes' validation."""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Any

import msgspec

from orchestrator.apimachinery.durations import parse_go_duration
from orchestrator.apimachinery.encoded import Object

CUSTOM_MAX_SCORE = 10
"""The highest score of a point in a requested-to-capacity shape."""
LEAST_ALLOCATED, MOST_ALLOCATED, RATIO = "LeastAllocated", "MostAllocated", "RequestedToCapacityRatio"
UNSATISFIABLE = ("DoNotSchedule", "ScheduleAnyway")

type ArgumentError = tuple[str, str]
"""(path below the arguments, error message)"""


class PluginArgs(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    api_version: str = ""
    kind: str = ""

    def problems(self) -> Iterator[ArgumentError]:
        yield from ()


class ResourceWeight(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    name: str
    weight: int = 1


class UtilizationPoint(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    utilization: int
    score: int


class RequestedToCapacityRatio(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    shape: tuple[UtilizationPoint, ...] = ()


DEFAULT_RESOURCES = (ResourceWeight("cpu"), ResourceWeight("memory"))


class ScoringStrategy(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    type: str = LEAST_ALLOCATED
    resources: tuple[ResourceWeight, ...] = DEFAULT_RESOURCES
    requested_to_capacity_ratio: RequestedToCapacityRatio | None = None


class NodeResourcesFitArgs(PluginArgs, frozen=True):
    ignored_resources: tuple[str, ...] = ()
    ignored_resource_groups: tuple[str, ...] = ()
    scoring_strategy: ScoringStrategy = ScoringStrategy()

    def problems(self) -> Iterator[ArgumentError]:
        for index, group in enumerate(self.ignored_resource_groups):
            if "/" in group:
                yield f"ignoredResourceGroups[{index}]", f"resource group name can't contain '/', found {group!r}"
        strategy = self.scoring_strategy
        if strategy.type not in (LEAST_ALLOCATED, MOST_ALLOCATED, RATIO):
            known = ", ".join((LEAST_ALLOCATED, MOST_ALLOCATED, RATIO))
            yield "scoringStrategy.type", f"expected one of {known}, found {strategy.type!r}"
        for index, resource in enumerate(strategy.resources):
            if not 0 < resource.weight <= 100:
                path = f"scoringStrategy.resources[{index}].weight"
                yield path, f"resource weight of {resource.name} not in valid range (0, 100]: {resource.weight}"
        yield from _find_ratio_errors(strategy)


def _find_ratio_errors(strategy: ScoringStrategy) -> Iterator[ArgumentError]:
    path, ratio = "scoringStrategy.requestedToCapacityRatio", strategy.requested_to_capacity_ratio
    if strategy.type != RATIO:
        if ratio is not None:
            yield path, f"must be nil when type is not {RATIO}"
        return
    if ratio is None or not ratio.shape:
        yield f"{path}.shape", f"at least one point must be specified when type is {RATIO}"
        return
    for index, (left, right) in enumerate(pairwise(ratio.shape)):
        if left.utilization >= right.utilization:
            yield f"{path}.shape[{index + 1}].utilization", "values must be sorted in increasing order"
    for index, point in enumerate(ratio.shape):
        if not 0 <= point.utilization <= 100:
            yield f"{path}.shape[{index}].utilization", f"not in valid range [0, 100]: {point.utilization}"
        if not 0 <= point.score <= CUSTOM_MAX_SCORE:
            yield f"{path}.shape[{index}].score", f"not in valid range [0, {CUSTOM_MAX_SCORE}]: {point.score}"


class NodeResourcesBalancedAllocationArgs(PluginArgs, frozen=True):
    resources: tuple[ResourceWeight, ...] = DEFAULT_RESOURCES

    def problems(self) -> Iterator[ArgumentError]:
        for index, resource in enumerate(self.resources):
            if resource.weight != 1:
                yield f"resources[{index}].weight", f"must be 1, found {resource.weight}"
            if resource.name in [other.name for other in self.resources[:index]]:
                yield f"resources[{index}].name", f"duplicate value: {resource.name!r}"


class InterPodAffinityArgs(PluginArgs, frozen=True):
    hard_pod_affinity_weight: int = 1
    ignore_preferred_terms_of_existing_pods: bool = False

    def problems(self) -> Iterator[ArgumentError]:
        if not 0 <= self.hard_pod_affinity_weight <= 100:
            yield "hardPodAffinityWeight", f"not in valid range [0, 100]: {self.hard_pod_affinity_weight}"


class NodeAffinityArgs(PluginArgs, frozen=True):
    added_affinity: Object | None = None

    def problems(self) -> Iterator[ArgumentError]:
        required = (self.added_affinity or {}).get("requiredDuringSchedulingIgnoredDuringExecution")
        if required is not None and not required.get("nodeSelectorTerms"):
            path = "addedAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms"
            yield path, "must have at least one node selector term"


class SpreadConstraint(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """A default constraint for pods that have none. Its selector is computed for each pod."""

    topology_key: str = ""
    max_skew: int = 0
    when_unsatisfiable: str = ""
    min_domains: int | None = None
    node_affinity_policy: str = "Honor"
    node_taints_policy: str = "Ignore"
    label_selector: Any = None


SYSTEM, LIST = "System", "List"


class PodTopologySpreadArgs(PluginArgs, frozen=True):
    default_constraints: tuple[SpreadConstraint, ...] = ()
    defaulting_type: str = SYSTEM

    def problems(self) -> Iterator[ArgumentError]:
        if self.defaulting_type not in (SYSTEM, LIST):
            yield "defaultingType", f"expected one of {SYSTEM}, {LIST}, found {self.defaulting_type!r}"
        if self.defaulting_type == SYSTEM and self.default_constraints:
            yield "defaultingType", f"invalid value: {SYSTEM!r}: when .defaultConstraints are not empty"
        for index, constraint in enumerate(self.default_constraints):
            earlier = self.default_constraints[:index]
            for name, message in _find_constraint_errors(constraint, earlier):
                yield f"defaultConstraints[{index}].{name}", message


def _find_constraint_errors(
    constraint: SpreadConstraint, earlier: Sequence[SpreadConstraint]
) -> Iterator[ArgumentError]:
    if constraint.max_skew <= 0:
        yield "maxSkew", f"not in valid range (0, inf): {constraint.max_skew}"
    if not constraint.topology_key:
        yield "topologyKey", "can not be empty"
    if constraint.when_unsatisfiable not in UNSATISFIABLE:
        known = ", ".join(UNSATISFIABLE)
        yield "whenUnsatisfiable", f"expected one of {known}, found {constraint.when_unsatisfiable!r}"
    if constraint.label_selector is not None:
        yield "labelSelector", "constraint must not define a selector, as they deduced for each pod"
    identity = (constraint.topology_key, constraint.when_unsatisfiable)
    if any((other.topology_key, other.when_unsatisfiable) == identity for other in earlier):
        yield "topologyKey", f"duplicate value: {{{identity[0]}, {identity[1]}}}"


class DefaultPreemptionArgs(PluginArgs, frozen=True):
    min_candidate_nodes_percentage: int = 10
    min_candidate_nodes_absolute: int = 100

    def problems(self) -> Iterator[ArgumentError]:
        if not 0 <= self.min_candidate_nodes_percentage <= 100:
            path = "minCandidateNodesPercentage"
            yield path, f"not in valid range [0, 100]: {self.min_candidate_nodes_percentage}"
        if self.min_candidate_nodes_absolute < 0:
            yield "minCandidateNodesAbsolute", f"not in valid range [0, inf): {self.min_candidate_nodes_absolute}"
        if not self.min_candidate_nodes_percentage and not self.min_candidate_nodes_absolute:
            yield "minCandidateNodesPercentage", "cannot be zero at the same time as minCandidateNodesAbsolute"


class VolumeBindingArgs(PluginArgs, frozen=True):
    bind_timeout_seconds: int = 600

    def problems(self) -> Iterator[ArgumentError]:
        if self.bind_timeout_seconds < 0:
            yield "bindTimeoutSeconds", f"should not be a negative value: {self.bind_timeout_seconds}"


class DynamicResourcesArgs(PluginArgs, frozen=True):
    filter_timeout: str = "10s"
    binding_timeout: str = "10m"

    @property
    def filter_seconds(self) -> float:
        return _parse_duration(self.filter_timeout) or 0.0

    @property
    def binding_seconds(self) -> float:
        return _parse_duration(self.binding_timeout) or 0.0

    def problems(self) -> Iterator[ArgumentError]:
        for name, text, minimum in (
            ("filterTimeout", self.filter_timeout, 0),
            ("bindingTimeout", self.binding_timeout, 1),
        ):
            seconds = _parse_duration(text)
            if seconds is None or seconds < minimum:
                yield name, f"expected a duration of at least {minimum}s, such as 1m30s, found {text!r}"


def _parse_duration(duration: str) -> float | None:
    try:
        return parse_go_duration(duration)
    except ValueError:
        return None


ARGS_BY_PLUGIN: dict[str, type[PluginArgs]] = {
    "DefaultPreemption": DefaultPreemptionArgs,
    "DynamicResources": DynamicResourcesArgs,
    "InterPodAffinity": InterPodAffinityArgs,
    "NodeAffinity": NodeAffinityArgs,
    "NodeResourcesBalancedAllocation": NodeResourcesBalancedAllocationArgs,
    "NodeResourcesFit": NodeResourcesFitArgs,
    "PodTopologySpread": PodTopologySpreadArgs,
    "VolumeBinding": VolumeBindingArgs,
}
"""Argument types by plugin. All other plugins take no arguments."""

"""Builds profiles from a configuration: plugin names and arguments become plugin objects."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

import msgspec

from orchestrator.scheduler.configuration import ProfileConfiguration, SchedulerConfiguration
from orchestrator.scheduler.constraints.node_selector import read_preferred_terms, read_required_terms
from orchestrator.scheduler.constraints.terms import SYSTEM_SPREADING, DefaultSpreading
from orchestrator.scheduler.errors import ConfigurationError
from orchestrator.scheduler.framework import Candidates, Filter, Profile, Score, Weighted
from orchestrator.scheduler.plugins.balanced_allocation import BalancedAllocation
from orchestrator.scheduler.plugins.declared_features import NodeDeclaredFeatures
from orchestrator.scheduler.plugins.dynamic_resources import DynamicResources, PreferredDevices
from orchestrator.scheduler.plugins.fit import FitScore, FitScoring, FitStrategy, NodeResourcesFit
from orchestrator.scheduler.plugins.image_locality import ImageLocality
from orchestrator.scheduler.plugins.inter_pod_affinity import InterPodAffinity, InterPodAffinityScore
from orchestrator.scheduler.plugins.node_affinity import NodeAffinity, NodeNameTerms, PreferredNodeAffinity
from orchestrator.scheduler.plugins.node_name import NodeName
from orchestrator.scheduler.plugins.node_ports import NodePorts
from orchestrator.scheduler.plugins.node_unschedulable import NodeUnschedulable
from orchestrator.scheduler.plugins.taint_toleration import TaintScore, TaintToleration
from orchestrator.scheduler.plugins.topology_spread import SpreadScore, TopologySpread
from orchestrator.scheduler.plugins.volume_binding import StorageCapacityScore, VolumeBinding
from orchestrator.scheduler.plugins.volume_limits import NodeVolumeLimits
from orchestrator.scheduler.plugins.volume_restrictions import VolumeRestrictions
from orchestrator.scheduler.plugins.volume_zone import VolumeZone
from orchestrator.scheduler.profiles.checked_results import add_result_checks
from orchestrator.scheduler.profiles.installed_plugins import PluginLoaders
from orchestrator.scheduler.profiles.plugin_args import (
    LIST,
    DefaultPreemptionArgs,
    DynamicResourcesArgs,
    InterPodAffinityArgs,
    NodeAffinityArgs,
    NodeResourcesBalancedAllocationArgs,
    NodeResourcesFitArgs,
    PluginArgs,
    PodTopologySpreadArgs,
    VolumeBindingArgs,
)
from orchestrator.scheduler.profiles.plugin_points import FILTER, POST_FILTER, PRE_ENQUEUE, SCORE

ArgsByName = Mapping[str, PluginArgs]


def build_profiles(configuration: SchedulerConfiguration) -> list[Profile]:
    """Builds the configured profiles.

    Raises ConfigurationError if an installed plugin is neither a Filter nor a Score, or does not fit its extension
    point.
    """
    return [
        _ProfileBuilder(profile_configuration, configuration.offers).build()
        for profile_configuration in configuration.profiles
    ]


class _ProfileBuilder:
    def __init__(self, configuration: ProfileConfiguration, offers: PluginLoaders) -> None:
        self._configuration = configuration
        self._user_plugins = {name: self._load_user_plugin(name, load) for name, load in offers.items()}
        points = {name: _implemented_points(plugin) for name, plugin in self._user_plugins.items()}
        self._enabled = configuration.chosen(points)

    def build(self) -> Profile:
        args, enabled = self._configuration.args, self._enabled
        filters = [plugin for name in enabled.names(FILTER) for plugin in self._build_filters(name)]
        # Terms with node names exclude most nodes, so they are checked first, wherever NodeAffinity is in the order.
        name_filters = [plugin for plugin in filters if isinstance(plugin, NodeNameTerms)]
        filters = name_filters + [plugin for plugin in filters if not isinstance(plugin, NodeNameTerms)]
        allocates = DynamicResources.name in enabled.names(FILTER)
        for plugin in filters:
            if allocates and isinstance(plugin, NodeResourcesFit):
                plugin.skip_device_resources()
        scores = [self._build_score(name, weight) for name, weight in enabled.points[SCORE]]
        preemption = get_plugin_args(args, "DefaultPreemption", DefaultPreemptionArgs)
        limits = Candidates(preemption.min_candidate_nodes_percentage, preemption.min_candidate_nodes_absolute)
        devices = get_plugin_args(args, "DynamicResources", DynamicResourcesArgs)
        return Profile(
            scheduler=self._configuration.scheduler,
            filters=tuple(filters),
            scores=tuple(scores),
            spreading=_build_default_spreading(get_plugin_args(args, "PodTopologySpread", PodTopologySpreadArgs)),
            preemption=limits if "DefaultPreemption" in enabled.names(POST_FILTER) else None,
            gates="SchedulingGates" in enabled.names(PRE_ENQUEUE),
            volume_seconds=float(get_plugin_args(args, "VolumeBinding", VolumeBindingArgs).bind_timeout_seconds),
            device_seconds=devices.binding_seconds if allocates else None,
            device_search_seconds=devices.filter_seconds,
        )

    def _build_filters(self, name: str) -> Sequence[Filter]:
        if name in FILTER_FACTORIES:
            return FILTER_FACTORIES[name](self._configuration.args)
        plugin = self._user_plugins[name]
        if not isinstance(plugin, Filter):
            raise self._wrong_type_error(FILTER, name, "Filter", plugin)
        return [plugin]

    def _build_score(self, name: str, weight: int) -> Weighted:
        if name in SCORE_FACTORIES:
            return Weighted(SCORE_FACTORIES[name](self._configuration.args), weight or 1)
        plugin = self._user_plugins[name]
        if not isinstance(plugin, Score):
            raise self._wrong_type_error(SCORE, name, "Score", plugin)
        return Weighted(plugin, weight or plugin.weight)

    def _load_user_plugin(self, name: str, load: Callable[[], Any]) -> Any:
        plugin = load()(**self._configuration.user_args.get(name, {}))
        if not isinstance(plugin, Filter | Score):
            raise ConfigurationError(f"plugin {name}", f"expected a Filter or Score class, found {plugin!r}")
        if plugin.name != name:
            text = f"expected a class whose name is {name!r} like its entry point's, found {plugin.name!r}"
            raise ConfigurationError(f"plugin {name}", text)
        add_result_checks(plugin)
        return plugin

    def _wrong_type_error(self, point: str, name: str, kind: str, plugin: Any) -> ConfigurationError:
        path = f"profile {self._configuration.scheduler}: plugins.{point}"
        return ConfigurationError(path, f"expected a {kind}, found {name}, a {type(plugin).__name__}")


def _implemented_points(plugin: Any) -> frozenset[str]:
    kinds = ((FILTER, Filter), (SCORE, Score))
    return frozenset(point for point, kind in kinds if isinstance(plugin, kind))


def get_plugin_args[P: PluginArgs](args: ArgsByName, name: str, kind: type[P]) -> P:
    plugin_args = args.get(name)
    return plugin_args if isinstance(plugin_args, kind) else kind()


def _build_fit_filters(args: ArgsByName) -> list[Filter]:
    fit = get_plugin_args(args, "NodeResourcesFit", NodeResourcesFitArgs)
    return [NodeResourcesFit(fit.ignored_resources, fit.ignored_resource_groups)]


def _build_fit_score(args: ArgsByName) -> Score:
    strategy = get_plugin_args(args, "NodeResourcesFit", NodeResourcesFitArgs).scoring_strategy
    resources = tuple((resource.name, resource.weight) for resource in strategy.resources)
    ratio = strategy.requested_to_capacity_ratio
    points = tuple((point.utilization, point.score) for point in ratio.shape) if ratio else FitScoring().points
    return FitScore(FitScoring(FitStrategy(strategy.type), resources, points))


def _build_balanced_score(args: ArgsByName) -> Score:
    plugin_args = get_plugin_args(args, "NodeResourcesBalancedAllocation", NodeResourcesBalancedAllocationArgs)
    return BalancedAllocation(tuple(resource.name for resource in plugin_args.resources))


def _build_node_affinity_filters(args: ArgsByName) -> list[Filter]:
    added = get_plugin_args(args, "NodeAffinity", NodeAffinityArgs).added_affinity
    return [
        NodeNameTerms(),
        NodeAffinity(read_required_terms({"affinity": {"nodeAffinity": added}}) if added else None),
    ]


def _build_node_affinity_score(args: ArgsByName) -> Score:
    added = get_plugin_args(args, "NodeAffinity", NodeAffinityArgs).added_affinity
    return PreferredNodeAffinity(read_preferred_terms({"affinity": {"nodeAffinity": added}}) if added else ())


def _build_pod_affinity_score(args: ArgsByName) -> Score:
    plugin_args = get_plugin_args(args, "InterPodAffinity", InterPodAffinityArgs)
    ignore = plugin_args.ignore_preferred_terms_of_existing_pods
    return InterPodAffinityScore(plugin_args.hard_pod_affinity_weight, ignore_preferred_of_others=ignore)


def _build_default_spreading(args: PodTopologySpreadArgs) -> DefaultSpreading:
    if args.defaulting_type != LIST:
        return SYSTEM_SPREADING
    documents: Iterable[Any] = (msgspec.to_builtins(constraint) for constraint in args.default_constraints)
    return DefaultSpreading(tuple(documents))


def _argless_filter_factory(kind: Callable[[], Filter]) -> Callable[[ArgsByName], list[Filter]]:
    return lambda _: [kind()]


FILTER_FACTORIES: dict[str, Callable[[ArgsByName], list[Filter]]] = {
    "NodeName": _argless_filter_factory(NodeName),
    "NodeUnschedulable": _argless_filter_factory(NodeUnschedulable),
    "TaintToleration": _argless_filter_factory(TaintToleration),
    "NodeAffinity": _build_node_affinity_filters,
    "NodePorts": _argless_filter_factory(NodePorts),
    "NodeResourcesFit": _build_fit_filters,
    "VolumeRestrictions": _argless_filter_factory(VolumeRestrictions),
    "NodeVolumeLimits": _argless_filter_factory(NodeVolumeLimits),
    "VolumeBinding": _argless_filter_factory(VolumeBinding),
    "VolumeZone": _argless_filter_factory(VolumeZone),
    "PodTopologySpread": _argless_filter_factory(TopologySpread),
    "InterPodAffinity": _argless_filter_factory(InterPodAffinity),
    "DynamicResources": _argless_filter_factory(DynamicResources),
    "NodeDeclaredFeatures": _argless_filter_factory(NodeDeclaredFeatures),
}
SCORE_FACTORIES: dict[str, Callable[[ArgsByName], Score]] = {
    "TaintToleration": lambda _: TaintScore(),
    "NodeAffinity": _build_node_affinity_score,
    "NodeResourcesFit": _build_fit_score,
    "VolumeBinding": lambda _: StorageCapacityScore(),
    "PodTopologySpread": lambda _: SpreadScore(),
    "InterPodAffinity": _build_pod_affinity_score,
    "DynamicResources": lambda _: PreferredDevices(),
    "NodeResourcesBalancedAllocation": _build_balanced_score,
    "ImageLocality": lambda _: ImageLocality(),
}

"""Which plugins of a profile run at which extension point, by Kubernetes' rules for ``profiles[].plugins``.

A plugin is one class here: a filter includes what upstream does in PreFilter, Reserve and PreBind, a score includes
PreScore. A configuration may name those points; their names are checked, but they turn no plugin on or off.
"""

from collections.abc import Iterator, Mapping, Sequence

import msgspec

from orchestrator.scheduler.errors import ConfigurationError

FILTER, SCORE, POST_FILTER = "filter", "score", "postFilter"
PRE_ENQUEUE, QUEUE_SORT, BIND = "preEnqueue", "queueSort", "bind"
WILDCARD = "*"

DEFAULT_PLUGINS: tuple[tuple[str, int, frozenset[str]], ...] = (
    ("SchedulingGates", 0, frozenset({PRE_ENQUEUE})),
    ("PrioritySort", 0, frozenset({QUEUE_SORT})),
    ("NodeName", 0, frozenset({FILTER})),
    ("NodeUnschedulable", 0, frozenset({FILTER})),
    ("TaintToleration", 3, frozenset({FILTER, SCORE})),
    ("NodeAffinity", 2, frozenset({FILTER, SCORE})),
    ("NodePorts", 0, frozenset({FILTER})),
    ("NodeResourcesFit", 1, frozenset({FILTER, SCORE})),
    ("VolumeRestrictions", 0, frozenset({FILTER})),
    ("NodeVolumeLimits", 0, frozenset({FILTER})),
    ("VolumeBinding", 1, frozenset({FILTER, SCORE})),
    ("VolumeZone", 0, frozenset({FILTER})),
    ("PodTopologySpread", 2, frozenset({FILTER, SCORE})),
    ("InterPodAffinity", 2, frozenset({FILTER, SCORE})),
    ("DynamicResources", 2, frozenset({FILTER, SCORE, POST_FILTER})),
    ("DefaultPreemption", 0, frozenset({POST_FILTER})),
    ("NodeResourcesBalancedAllocation", 1, frozenset({SCORE})),
    ("ImageLocality", 1, frozenset({SCORE})),
    ("DefaultBinder", 0, frozenset({BIND})),
    ("NodeDeclaredFeatures", 0, frozenset({FILTER})),
)
"""The default profile of kube-scheduler 1.37 in its order: plugin name, weight of its score, extension points."""
POINTS_BY_PLUGIN = {name: points for name, _, points in DEFAULT_PLUGINS}
REQUIRED_PLUGINS = {QUEUE_SORT: "PrioritySort", BIND: "DefaultBinder"}
"""Extension points with only one implementation, which a profile cannot disable."""
NOT_IMPLEMENTED = ("GangScheduling",)


class PluginEntry(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    name: str
    weight: int = 0


class PluginSet(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    enabled: tuple[PluginEntry, ...] = ()
    disabled: tuple[PluginEntry, ...] = ()


class Plugins(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """The ``plugins`` of a profile."""

    multi_point: PluginSet = PluginSet()
    pre_enqueue: PluginSet = PluginSet()
    queue_sort: PluginSet = PluginSet()
    pre_filter: PluginSet = PluginSet()
    filter: PluginSet = PluginSet()
    post_filter: PluginSet = PluginSet()
    pre_score: PluginSet = PluginSet()
    score: PluginSet = PluginSet()
    reserve: PluginSet = PluginSet()
    permit: PluginSet = PluginSet()
    pre_bind: PluginSet = PluginSet()
    bind: PluginSet = PluginSet()
    post_bind: PluginSet = PluginSet()

    def at(self, point: str) -> PluginSet:
        return dict(self._iter_plugin_sets())[point]

    def check(self, path: str, offers: frozenset[str]) -> None:
        """Check that every plugin is known and implements its extension point. Raises ``ConfigurationError``
        otherwise."""
        known = {*POINTS_BY_PLUGIN, *offers}
        for point, plugin_set in self._iter_plugin_sets():
            for side, plugins in (("enabled", plugin_set.enabled), ("disabled", plugin_set.disabled)):
                for index, plugin in enumerate(plugins):
                    _validate_plugin(f"{path}.{point}.{side}[{index}].name", point, side, plugin.name, known)
        for point, needed in REQUIRED_PLUGINS.items():
            if needed not in resolve_plugins(self, {name: frozenset() for name in offers}).names(point):
                raise ConfigurationError(f"{path}.{point}", f"expected {needed}, which no other plugin replaces")

    def _iter_plugin_sets(self) -> Iterator[tuple[str, PluginSet]]:
        return zip(_POINT_NAMES, msgspec.structs.astuple(self), strict=True)


_POINT_NAMES = [field.encode_name for field in msgspec.structs.fields(Plugins)]


def _validate_plugin(path: str, point: str, side: str, name: str, known: set[str]) -> None:
    if name == WILDCARD and side == "disabled":
        return
    if name in NOT_IMPLEMENTED and side == "disabled":
        return
    if name not in known:
        raise ConfigurationError(path, f"expected one of {', '.join(sorted(known))}, found {name!r}")
    implemented = POINTS_BY_PLUGIN.get(name)
    if (
        implemented is not None
        and side == "enabled"
        and point in (FILTER, SCORE, POST_FILTER, *REQUIRED_PLUGINS)
        and point not in implemented
    ):
        raise ConfigurationError(path, f"expected a plugin with {point}; {name} has {', '.join(sorted(implemented))}")


class EnabledPlugins(msgspec.Struct, frozen=True):
    """The plugins of a profile by extension point, in the order in which they are called, with the weights of
    scores."""

    points: Mapping[str, tuple[tuple[str, int], ...]]

    def names(self, point: str) -> tuple[str, ...]:
        return tuple(name for name, _ in self.points[point])


def resolve_plugins(plugins: Plugins, offers: Mapping[str, frozenset[str]]) -> EnabledPlugins:
    """Default and installed plugins, changed by ``multiPoint``, then overridden by the settings of each point."""
    implements = {**POINTS_BY_PLUGIN, **offers}
    multi_point = _merge_multi_point(
        [PluginEntry(name, weight) for name, weight, _ in DEFAULT_PLUGINS], offers, plugins.multi_point
    )
    points: dict[str, tuple[tuple[str, int], ...]] = {}
    for point in (FILTER, SCORE, POST_FILTER, PRE_ENQUEUE, QUEUE_SORT, BIND):
        point_set = plugins.at(point)
        disabled = {plugin.name for plugin in point_set.disabled}
        inherited = [
            p for p in multi_point if point in implements.get(p.name, ()) and not disabled & {WILDCARD, p.name}
        ]
        points[point] = tuple(_order_plugins(point_set.enabled, inherited))
    return EnabledPlugins(points)


def _merge_multi_point(
    default: Sequence[PluginEntry], offers: Mapping[str, frozenset[str]], multi_point: PluginSet
) -> list[PluginEntry]:
    disabled = {plugin.name for plugin in multi_point.disabled}
    enabled = {plugin.name: plugin for plugin in multi_point.enabled}
    base = [*default, *(PluginEntry(name) for name in offers)]
    retained = [] if WILDCARD in disabled else [enabled.pop(p.name, p) for p in base if p.name not in disabled]
    return [*retained, *enabled.values()]


def _order_plugins(point_plugins: Sequence[PluginEntry], inherited: Sequence[PluginEntry]) -> Iterator[tuple[str, int]]:
    """(name, weight): first the plugins for which the point overrides ``multiPoint``, then the others of
    ``multiPoint``, then those that only the point enables."""
    names = {plugin.name for plugin in inherited}
    overriding = {plugin.name for plugin in point_plugins} & names
    first = [plugin for plugin in point_plugins if plugin.name in overriding]
    last = [plugin for plugin in point_plugins if plugin.name not in overriding]
    for plugin in (*first, *(p for p in inherited if p.name not in overriding), *last):
        yield plugin.name, plugin.weight

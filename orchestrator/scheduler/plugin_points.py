"""Which plugins of a profile run at which extension point, by Kubernetes' rules for ``profiles[].plugins``.

A plugin is one class here: a filter includes what upstream does in PreFilter, Reserve and PreBind, a score includes
PreScore. A configuration may name those points; the names are checked, but only the filter and score points decide.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

import msgspec

from orchestrator.scheduler.errors import ConfigurationError

FILTER, SCORE, POST_FILTER = "filter", "score", "postFilter"
PRE_ENQUEUE, QUEUE_SORT, BIND = "preEnqueue", "queueSort", "bind"
EVERY = "*"

DEFAULT: tuple[tuple[str, int, frozenset[str]], ...] = (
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
    ("VolumeBinding", 0, frozenset({FILTER})),
    ("VolumeZone", 0, frozenset({FILTER})),
    ("PodTopologySpread", 2, frozenset({FILTER, SCORE})),
    ("InterPodAffinity", 2, frozenset({FILTER, SCORE})),
    ("DynamicResources", 2, frozenset({FILTER, SCORE, POST_FILTER})),
    ("DefaultPreemption", 0, frozenset({POST_FILTER})),
    ("NodeResourcesBalancedAllocation", 1, frozenset({SCORE})),
    ("ImageLocality", 1, frozenset({SCORE})),
    ("DefaultBinder", 0, frozenset({BIND})),
)
"""The default profile of kube-scheduler 1.37 in its order: plugin name, weight of its score, extension points."""
KNOWN = {name: points for name, _, points in DEFAULT}
NEEDED = {QUEUE_SORT: "PrioritySort", BIND: "DefaultBinder"}
"""Extension points with only one implementation, which a profile cannot disable."""
NOT_IMPLEMENTED = ("GangScheduling", "NodeDeclaredFeatures")


class Plugin(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    name: str
    weight: int = 0


class PluginSet(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    enabled: tuple[Plugin, ...] = ()
    disabled: tuple[Plugin, ...] = ()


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
        return dict(self._sets())[point]

    def check(self, path: str, offers: frozenset[str]) -> None:
        """Raises ConfigurationError for an unknown plugin, and for one that does not implement its extension point."""
        known = {*KNOWN, *offers}
        for point, plugin_set in self._sets():
            for side, plugins in (("enabled", plugin_set.enabled), ("disabled", plugin_set.disabled)):
                for index, plugin in enumerate(plugins):
                    _check_plugin(f"{path}.{point}.{side}[{index}].name", point, side, plugin.name, known)
        for point, needed in NEEDED.items():
            if needed not in choose(self, {name: frozenset() for name in offers}).names(point):
                raise ConfigurationError(f"{path}.{point}", f"expected {needed}, which no other plugin replaces")

    def _sets(self) -> Iterator[tuple[str, PluginSet]]:
        for field in msgspec.structs.fields(self):
            yield field.encode_name, getattr(self, field.name)


def _check_plugin(path: str, point: str, side: str, name: str, known: set[str]) -> None:
    if name == EVERY and side == "disabled":
        return
    if name in NOT_IMPLEMENTED and side == "disabled":
        return
    if name not in known:
        raise ConfigurationError(path, f"expected one of {', '.join(sorted(known))}, found {name!r}")
    has = KNOWN.get(name)
    if has is not None and side == "enabled" and point in (FILTER, SCORE, POST_FILTER, *NEEDED) and point not in has:
        raise ConfigurationError(path, f"expected a plugin with {point}; {name} has {', '.join(sorted(has))}")


class Chosen(msgspec.Struct, frozen=True):
    """The plugins of a profile by extension point, in the order in which they are called, with the weights of
    scores."""

    points: Mapping[str, tuple[tuple[str, int], ...]]

    def names(self, point: str) -> tuple[str, ...]:
        return tuple(name for name, _ in self.points[point])


def choose(plugins: Plugins, offers: Mapping[str, frozenset[str]]) -> Chosen:
    """Default and installed plugins, changed by ``multiPoint``, then overridden by the settings of each point."""
    implements = {**KNOWN, **offers}
    everywhere = _merged([Plugin(name, weight) for name, weight, _ in DEFAULT], offers, plugins.multi_point)
    points: dict[str, tuple[tuple[str, int], ...]] = {}
    for point in (FILTER, SCORE, POST_FILTER, PRE_ENQUEUE, QUEUE_SORT, BIND):
        own = plugins.at(point)
        off = {plugin.name for plugin in own.disabled}
        general = [p for p in everywhere if point in implements.get(p.name, ()) and not off & {EVERY, p.name}]
        points[point] = tuple(_ordered(own.enabled, general))
    return Chosen(points)


def _merged(default: Sequence[Plugin], offers: Mapping[str, frozenset[str]], change: PluginSet) -> list[Plugin]:
    off = {plugin.name for plugin in change.disabled}
    mine = {plugin.name: plugin for plugin in change.enabled}
    base = [*default, *(Plugin(name) for name in offers)]
    kept = [] if EVERY in off else [mine.pop(p.name, p) for p in base if p.name not in off]
    return [*kept, *mine.values()]


def _ordered(own: Sequence[Plugin], general: Sequence[Plugin]) -> Iterator[tuple[str, int]]:
    """(name, weight): first the plugins for which the point overrides ``multiPoint``, then the others of
    ``multiPoint``, then those that only the point enables."""
    names = {plugin.name for plugin in general}
    overriding = {plugin.name for plugin in own} & names
    first = [plugin for plugin in own if plugin.name in overriding]
    last = [plugin for plugin in own if plugin.name not in overriding]
    for plugin in (*first, *(p for p in general if p.name not in overriding), *last):
        yield plugin.name, plugin.weight

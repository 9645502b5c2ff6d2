"""Finds the rules of a kind: those in the module of its group, or generic ones."""

from functools import lru_cache
from importlib import import_module
from importlib.util import find_spec

from orchestrator.api.codec.zeros import build_zero_status
from orchestrator.api.features.gated_rules import apply_gates
from orchestrator.api.features.gates import list_default_gates
from orchestrator.api.schema import load_schema
from orchestrator.api.strategy import Rules, spec_changed
from orchestrator.version import DEFAULT_MINOR

__all__ = ["Rules", "build_generic_rules", "find_rules"]

MAX_CACHED_RULES = 4096
"""Enough for all kinds of dozens of clusters with different feature gates in one process."""
RULE_MODULES: dict[str, tuple[str, ...]] = {
    "": ("core.rules",),
    "events.k8s.io": ("core.rules",),
    "apps": ("apps",),
    "batch": ("batch",),
    "autoscaling": ("autoscaling",),
    "policy": ("policy",),
    "networking.k8s.io": ("networking",),
    "discovery.k8s.io": ("endpoint_slices",),
    "rbac.authorization.k8s.io": ("rbac",),
    "storage.k8s.io": ("storage",),
    "scheduling.k8s.io": ("scheduling",),
    "coordination.k8s.io": ("coordination",),
    "certificates.k8s.io": ("certificates",),
    "admissionregistration.k8s.io": ("admissionregistration", "admission_policies"),
    "node.k8s.io": ("runtime_class",),
    "flowcontrol.apiserver.k8s.io": ("flowcontrol",),
    "apiextensions.k8s.io": ("apiextensions",),
    "apiregistration.k8s.io": ("apiregistration",),
    "resource.k8s.io": ("resource",),
    "storagemigration.k8s.io": ("storagemigration",),
}
"""The modules of ``api.groups`` with the ``RULES`` of each API group. They are imported when a kind is first used."""


def _find_registered_rules(group: str, kind: str) -> Rules | None:
    modules = (import_module(f"orchestrator.api.groups.{name}") for name in RULE_MODULES.get(group, ()))
    return next(
        (rules for module in modules for rules in module.RULES if (rules.group, rules.kind) == (group, kind)), None
    )


@lru_cache(MAX_CACHED_RULES)
def find_rules(group: str, kind: str, gates: frozenset[str] | None = None, minor: int = DEFAULT_MINOR) -> Rules:
    """The rules of a built-in kind, or generic ones if no module has any.

    ``gates`` are the feature gates that are on; None means the defaults of Kubernetes 1.``minor``.
    """
    registered = _find_registered_rules(group, kind)
    if registered is not None:
        gates = list_default_gates(minor) if gates is None else gates
        return _apply_release(apply_gates(registered, gates, minor), gates, minor)
    for served in load_schema(minor).resources:
        if (served.group, served.kind) == (group, kind):
            return build_generic_rules(
                group, kind, namespaced=served.namespaced, has_status="status" in served.subresources
            )
    return build_generic_rules(group, kind)


def _apply_release(rules: Rules, gates: frozenset[str], minor: int) -> Rules:
    module = f"orchestrator.api.releases.v1_{minor}"
    if minor > DEFAULT_MINOR and find_spec(module):
        rules = import_module(module).revise_rules(rules, gates)
    return rules


def build_generic_rules(
    group: str, kind: str, *, namespaced: bool = True, has_status: bool = False, has_generation: bool = False
) -> Rules:
    """Rules for a kind about which nothing else is known: only metadata is validated, and only the status subresource
    changes the status. ``has_generation``: a change of the spec increments the generation, as for custom resources."""
    return Rules(
        group=group,
        kind=kind,
        namespaced=namespaced,
        has_status=has_status,
        initial_status=build_zero_status,
        bumps_generation=spec_changed if has_generation else None,
    )

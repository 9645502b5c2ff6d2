"""Finds the rules of a kind: those in the module of its group, or generic ones."""

from __future__ import annotations

from functools import lru_cache

from orchestrator.api.codec.zeros import build_zero_status
from orchestrator.api.features.gated_rules import apply_gates
from orchestrator.api.features.gates import list_default_gates
from orchestrator.api.groups import (
    admission_policies,
    admissionregistration,
    apiextensions,
    apiregistration,
    apps,
    autoscaling,
    batch,
    certificates,
    coordination,
    endpoint_slices,
    flowcontrol,
    networking,
    policy,
    rbac,
    resource,
    runtime_class,
    scheduling,
    storage,
    storagemigration,
)
from orchestrator.api.groups.core import rules as core_rules
from orchestrator.api.schema import load_schema
from orchestrator.api.strategy import Rules, spec_changed

__all__ = ["Rules", "build_generic_rules", "find_rules"]

MAX_CACHED_RULES = 4096
"""Enough for all kinds of dozens of clusters with different feature gates in one process."""
_MODULES = (
    core_rules,
    apps,
    batch,
    autoscaling,
    policy,
    networking,
    endpoint_slices,
    rbac,
    storage,
    scheduling,
    coordination,
    certificates,
    admissionregistration,
    admission_policies,
    runtime_class,
    flowcontrol,
    apiextensions,
    apiregistration,
    resource,
    storagemigration,
)
_BY_KIND: dict[tuple[str, str], Rules] = {
    (kind_rules.group, kind_rules.kind): kind_rules for module in _MODULES for kind_rules in module.RULES
}


@lru_cache(MAX_CACHED_RULES)
def find_rules(group: str, kind: str, gates: frozenset[str] | None = None) -> Rules:
    """The rules of a built-in kind, or generic ones if no module has any.

    ``gates`` are the feature gates that are on; None means the defaults of the latest version.
    """
    registered = _BY_KIND.get((group, kind))
    if registered is not None:
        return apply_gates(registered, list_default_gates() if gates is None else gates)
    for served in load_schema().resources:
        if (served.group, served.kind) == (group, kind):
            return build_generic_rules(
                group, kind, namespaced=served.namespaced, has_status="status" in served.subresources
            )
    return build_generic_rules(group, kind)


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

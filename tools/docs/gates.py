"""Renders the table of feature gates."""

from __future__ import annotations

from collections import Counter

from orchestrator.api.features.gaps import GAPS, KUBELET, REASONS_FOR_NO_WARNING, RESIZE, Gap
from orchestrator.api.features.gates import GateStage, list_default_gates, load_gates, load_release_gates
from orchestrator.api.features.support import SWITCHED_GATES, Support, load_support
from orchestrator.version import NEWEST_MINOR, OLDEST_MINOR, RELEASES

LABELS = {
    Support.IMPLEMENTED: "implemented",
    Support.PARTIAL: "partial",
    Support.API_ONLY: "API only",
    Support.MISSING: "missing",
    Support.NOT_APPLICABLE: "not applicable",
}
MINORS = range(OLDEST_MINOR, NEWEST_MINOR + 1)


def render_gates() -> str:
    head = ["Gate", *(f"1.{minor}" for minor in MINORS), "Switch", "Podium"]
    rows = [head, ["---"] * len(head), *map(_build_row, load_gates())]
    return "\n".join(
        [
            *map(_summarize_defaults, RELEASES),
            *(f"| {' | '.join(row)} |" for row in rows),
        ]
    )


def _summarize_defaults(minor: int) -> str:
    gates = load_release_gates(minor)
    counts = Counter(load_support()[name].support for name in list_default_gates(minor) if name in gates)
    summary = ", ".join(f"{counts[support]} {label}" for support, label in LABELS.items())
    return f"Of {len(gates)} gates, {counts.total()} are on by default in 1.{minor}: {summary}.\n"


def _name_subject(gap: Gap) -> str:
    if gap.holder == RESIZE:
        return "resizes"
    return f"`{gap.path}`" if gap.holder == KUBELET else f"`{gap.path.rpartition('*.')[2]}` in a {gap.holder}"


def _describe_warnings(name: str) -> str:
    if name in REASONS_FOR_NO_WARNING:
        return f" No request gets a warning. {REASONS_FOR_NO_WARNING[name]}"
    subjects = dict.fromkeys(_name_subject(gap) for gap in GAPS if name in gap.gates)
    return f" Warns of {' and '.join(subjects)}." if subjects else ""


def _build_row(name: str) -> list[str]:
    entry = load_support()[name]
    defaults = [
        _format_default(gate.find_stage(minor) if (gate := load_release_gates(minor).get(name)) else None)
        for minor in MINORS
    ]
    statement = f"**{LABELS[entry.support]}**: {entry.note}{_describe_warnings(name)}"
    return [f"`{name}`", *defaults, "yes" if name in SWITCHED_GATES else "", statement]


def _format_default(stage: GateStage | None) -> str:
    if stage is None:
        return ""
    return ("on" if stage.default else "off") + (", locked" if stage.locked else "")

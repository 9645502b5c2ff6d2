"""Renders the table of feature gates."""

from __future__ import annotations

from collections import Counter

from orchestrator.api.features.gates import GateStage, list_default_gates, load_gates, load_release_gates
from orchestrator.api.features.support import SWITCHED_GATES, Support, load_support
from orchestrator.version import DEFAULT_MINOR, NEWEST_MINOR, OLDEST_MINOR

LABELS = {
    Support.IMPLEMENTED: "implemented",
    Support.PARTIAL: "partial",
    Support.API_ONLY: "API only",
    Support.MISSING: "missing",
    Support.NOT_APPLICABLE: "not applicable",
}
MINORS = range(OLDEST_MINOR, NEWEST_MINOR + 1)


def render_gates() -> str:
    counts = Counter(load_support()[name].support for name in list_default_gates())
    summary = ", ".join(f"{counts[support]} {label}" for support, label in LABELS.items())
    total = len(load_release_gates(DEFAULT_MINOR))
    head = ["Gate", *(f"1.{minor}" for minor in MINORS), "Switch", "Podium"]
    rows = [head, ["---"] * len(head), *map(_build_row, load_gates())]
    return "\n".join(
        [
            f"Of {total} gates, {counts.total()} are on by default in 1.{DEFAULT_MINOR}: {summary}.\n",
            *(f"| {' | '.join(row)} |" for row in rows),
        ]
    )


def _build_row(name: str) -> list[str]:
    entry = load_support()[name]
    defaults = [
        _format_default(gate.find_stage(minor) if (gate := load_release_gates(minor).get(name)) else None)
        for minor in MINORS
    ]
    statement = f"**{LABELS[entry.support]}**: {entry.note}"
    return [f"`{name}`", *defaults, "yes" if name in SWITCHED_GATES else "", statement]


def _format_default(stage: GateStage | None) -> str:
    if stage is None:
        return ""
    return ("on" if stage.default else "off") + (", locked" if stage.locked else "")

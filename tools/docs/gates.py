"""Renders the table of feature gates."""

from collections import Counter, defaultdict
from itertools import groupby

from orchestrator.api.features.gaps import GAPS, KUBELET, REASONS_FOR_NO_WARNING, RESIZE, Gap
from orchestrator.api.features.gates import list_default_gates, load_gates, load_release_gates
from orchestrator.api.features.support import SWITCHED_GATES, Support, load_support
from orchestrator.version import NEWEST_MINOR, OLDEST_MINOR, RELEASES

LABELS = {
    Support.IMPLEMENTED: "implemented",
    Support.PARTIAL: "partial",
    Support.API_ONLY: "API only",
    Support.MISSING: "missing",
    Support.NOT_APPLICABLE: "not applicable",
}
TITLES = ("Gate", "Default", "Switch", "Podium")
MINORS = range(OLDEST_MINOR, NEWEST_MINOR + 1)


def render_gates() -> str:
    return "\n".join([*map(_summarize_defaults, RELEASES), *map(_render_section, LABELS)]).rstrip()


def _render_section(support: Support) -> str:
    """Gates with equal cells share a row, and a column without any content is left out."""
    names_by_cells = defaultdict(list)
    for name in load_gates():
        if load_support()[name].support is support:
            names_by_cells[_build_cells(name)].append(f"`{name}`")
    rows = [(", ".join(names), *cells) for cells, names in names_by_cells.items()]
    columns = [(title, "---", *cells) for title, *cells in zip(TITLES, *rows, strict=True) if any(cells)]
    table = "".join(f"| {' | '.join(row)} |\n" for row in zip(*columns, strict=True))
    return f"## {LABELS[support][0].upper()}{LABELS[support][1:]}\n\n{table}"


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


def _build_cells(name: str) -> tuple[str, str, str]:
    statement = load_support()[name].note + _describe_warnings(name)
    return _describe_defaults(name), "yes" if name in SWITCHED_GATES else "", statement


def _describe_defaults(name: str) -> str:
    periods = []
    for default, minors in groupby(MINORS, lambda minor: _format_default(name, minor)):
        first, *later = minors
        if len(later) == len(MINORS) - 1:
            return default
        if default:
            periods.append(f"1.{first}-1.{later[-1]}: {default}" if later else f"1.{first}: {default}")
    return "; ".join(periods)


def _format_default(name: str, minor: int) -> str:
    stage = gate.find_stage(minor) if (gate := load_release_gates(minor).get(name)) else None
    if stage is None:
        return ""
    return ("on" if stage.default else "off") + (", locked" if stage.locked else "")

"""The table columns of ComponentStatus."""

from typing import Any

from orchestrator.api.strategy import Rules
from orchestrator.api.table_cells import name_of, parse_columns
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object


def _build_component_status_row(obj: Object, now: float) -> list[Any]:
    health = conditions.find(obj.get("conditions") or (), "Healthy")
    if health is None:
        return [name_of(obj), "Unknown", "", ""]
    status = "Healthy" if health["status"] == "True" else "Unhealthy"
    return [name_of(obj), status, health.get("message", ""), health.get("error", "")]


RULES = (
    Rules(
        group="",
        kind="ComponentStatus",
        namespaced=False,
        columns=parse_columns("Name", "Status", "Message", "Error"),
        row=_build_component_status_row,
    ),
)

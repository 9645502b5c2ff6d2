"""Layout of ``podium describe``: aligned labels, nested maps and tables."""

from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, datetime
from typing import Any

from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.cli.show import event_rows
from orchestrator.terminal.table import format_table

Object = dict[str, Any]
GAP = 2
NONE = "<none>"


class DescribePage:
    """Collects fields and blocks; ``render_lines`` aligns the values of all fields in one column."""

    def __init__(self) -> None:
        self._fields: list[tuple[str, str | Sequence[str] | None]] = []

    def add_field(self, label: str, value: Any) -> None:
        self._fields.append((label, NONE if value in (None, "") else str(value)))

    def add_map(self, label: str, values: Mapping[str, Any] | None, separator: str = "=") -> None:
        """A map with one entry per line."""
        self.add_list(
            label, [f"{key}{separator}{truncate_line(str(value))}" for key, value in sorted((values or {}).items())]
        )

    def add_list(self, label: str, values: Sequence[str]) -> None:
        self._fields.append((label, list(values) or [NONE]))

    def add_block(self, label: str, lines: Iterable[str]) -> None:
        """A heading with indented lines below it, or with ``<none>`` beside it."""
        block_lines = list(lines)
        if not block_lines:
            self.add_field(label, NONE)
            return
        self._fields.append((f"{label}:", None))
        self._fields.extend((f"  {line}", None) for line in block_lines)

    def render_lines(self) -> list[str]:
        width = max((len(label) for label, value in self._fields if value is not None), default=0) + 1 + GAP
        output: list[str] = []
        for label, value in self._fields:
            if value is None:
                output.append(label.rstrip())
                continue
            first, *rest = [value] if isinstance(value, str) else value
            output.append(f"{label}:".ljust(width) + first)
            output += [" " * width + line for line in rest]
        return [line.rstrip() for line in output]


def truncate_line(text: str, limit: int = 200) -> str:
    line = text.replace("\n", "\\n")
    return line if len(line) <= limit else f"{line[:limit]}..."


def format_timestamp(text: str | None) -> str:
    """Format a timestamp as ``Mon, 02 Jan 2026 03:04:05 +0000``."""
    if not text:
        return "<unset>"
    return datetime.fromtimestamp(parse_time(text), UTC).strftime("%a, %d %b %Y %H:%M:%S +0000")


def format_underlined_table(rows: Sequence[Sequence[str]]) -> list[str]:
    """A table whose header is underlined."""
    header, *body = rows
    return format_table([header, ["-" * len(cell) for cell in header], *body], gap=GAP)


def format_conditions(entries: Sequence[Object] | None, columns: Sequence[tuple[str, str]]) -> list[str]:
    """A table of an object's conditions. ``columns`` are pairs of heading and field."""
    if not entries:
        return []
    rows = [[heading for heading, _ in columns]]
    for entry in entries:
        cells = [str(entry.get(field) or "") for _, field in columns]
        rows.append(
            [
                format_timestamp(cell) if field.endswith("Time") else cell
                for cell, (_, field) in zip(cells, columns, strict=True)
            ]
        )
    return format_underlined_table(rows)


def add_name_and_namespace(page: DescribePage, obj: Object) -> None:
    metadata = obj["metadata"]
    page.add_field("Name", metadata["name"])
    if metadata.get("namespace"):
        page.add_field("Namespace", metadata["namespace"])


def add_labels_and_annotations(page: DescribePage, obj: Object) -> None:
    metadata = obj["metadata"]
    page.add_map("Labels", metadata.get("labels"))
    hidden = "kubectl.kubernetes.io/last-applied-configuration"
    annotations = {key: value for key, value in (metadata.get("annotations") or {}).items() if key != hidden}
    page.add_map("Annotations", annotations, separator=": ")


def format_controller_owner(obj: Object) -> str:
    owners = [owner for owner in obj["metadata"].get("ownerReferences") or () if owner.get("controller")]
    return f"{owners[0]['kind']}/{owners[0]['name']}" if owners else ""


def add_event_table(page: DescribePage, events: Sequence[Object], now: float) -> None:
    rows = [["Type", "Reason", "Age", "From", "Message"]]
    for obj in sorted(events, key=lambda obj: event_rows.event_sort_key(event_rows.read_event(obj))):
        event = event_rows.read_event(obj)
        source = (obj.get("source") or {}).get("component") or obj.get("reportingComponent") or ""
        age, message = event_rows.format_event_age(event, now), event_rows.format_event_message(event)
        rows.append([event.type, event.reason, age, source, message])
    page.add_block("Events", format_underlined_table(rows) if len(rows) > 1 else [])

"""One picture of the cluster: tables as the server formats them, with usage added."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from orchestrator.cli.remote.connection import TABLE, ApiError
from orchestrator.cli.remote.session import Session
from orchestrator.cli.show.usage import ROOT, amounts, usage
from orchestrator.cli.status import PATH as STATUS
from orchestrator.cli.status_view import branches, counted, summary

Object = dict[str, Any]
MOST_ROWS = 500
"""Maximum number of rows that are requested and shown for each kind."""
PODS, NODES, ACTORS = "Pods", "Nodes", "Actors"


class Row(NamedTuple):
    key: str
    """``namespace/name`` of a pod."""
    cells: tuple[str, ...]


class Page(NamedTuple):
    columns: tuple[str, ...]
    rows: tuple[Row, ...]
    missing: int = 0
    """Objects beyond ``MOST_ROWS``."""


class Picture(NamedTuple):
    title: str
    pages: Mapping[str, Page]
    """The pages by title, in the order of the tabs."""


def read(session: Session) -> Picture:
    """Raises ``CommandError``."""
    pages = {PODS: _pods(session), NODES: _nodes(session)}
    try:
        status = session.connection.get(STATUS)
    except ApiError as error:
        if error.code not in (403, 404):
            raise
        rows = len(pages[PODS].rows) + pages[PODS].missing
        return Picture(f"{session.connection.access.server} · {counted(rows, 'pod')}", pages)
    pages[ACTORS] = actors(status["tree"])
    return Picture(summary(status), pages)


def _pods(session: Session) -> Page:
    place = f"/namespaces/{session.namespace}" if session.namespace else ""
    table = session.connection.get(f"/api/v1{place}/pods", {"limit": MOST_ROWS}, accept=TABLE)
    return page(table, _usage(session, f"{ROOT}{place}/pods"), namespaces=not session.namespace)


def _nodes(session: Session) -> Page:
    table = session.connection.get("/api/v1/nodes", {"limit": MOST_ROWS}, accept=TABLE)
    return page(table, _usage(session, f"{ROOT}/nodes"), namespaces=False)


def _usage(session: Session, path: str) -> dict[str, list[str]]:
    """CPU and memory by key; nothing where no metrics are served."""
    try:
        items = session.connection.get(path).get("items") or ()
    except ApiError:
        return {}
    found = {}
    for item in items:
        parts = [usage(part) for part in item.get("containers") or [item]]
        total = sum(cpu for cpu, _ in parts), sum(memory for _, memory in parts)
        found[_key(item["metadata"])] = amounts(total)
    return found


def page(table: Object, used: Mapping[str, Sequence[str]], *, namespaces: bool) -> Page:
    """The main columns of a Table of the server, with CPU and memory before the last one, the age."""
    shown = [place for place, column in enumerate(table["columnDefinitions"]) if not column.get("priority")]
    names = [table["columnDefinitions"][place]["name"] for place in shown]
    rows = []
    for row in table.get("rows") or ():
        metadata = row["object"]["metadata"]
        cells = [str(row["cells"][place]) for place in shown]
        key = _key(metadata)
        before = [metadata.get("namespace", "")] if namespaces else []
        rows.append(Row(key, (*before, *cells[:-1], *used.get(key, ("", "")), cells[-1])))
    head = (*(["Namespace"] if namespaces else []), *names[:-1], "CPU", "Memory", names[-1])
    return Page(head, tuple(rows), (table.get("metadata") or {}).get("remainingItemCount") or 0)


def _key(metadata: Object) -> str:
    return f"{metadata.get('namespace', '')}/{metadata['name']}".lstrip("/")


def actors(tree: Object) -> Page:
    def rows() -> Iterator[Row]:
        for number, (name, cells) in enumerate(branches(tree, "", "")):
            yield Row(str(number), (name, *cells))

    return Page(("Actor", "Mailbox", "Messages/s", "Handled", "Restarts"), tuple(rows()))


def matching(found: Page, text: str) -> list[Row]:
    """The rows that contain every word of ``text`` in some cell, in any letter case."""
    words = text.lower().split()
    if not words:
        return list(found.rows)
    return [row for row in found.rows if all(word in "\n".join(row.cells).lower() for word in words)]

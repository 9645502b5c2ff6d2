"""One snapshot of the cluster: tables as the server formats them, with usage added."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from orchestrator.cli.remote.connection import TABLE, ApiError
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.show.usage import build_metrics_path, format_usage, parse_usage
from orchestrator.cli.status import STATUS_PATH as STATUS
from orchestrator.cli.status_view import format_count, format_summary, iter_tree_rows, name_actors_for_people
from orchestrator.client.target import Target

Object = dict[str, Any]
MAX_ROWS = 500
"""Maximum number of rows that are requested and shown for each kind."""
PODS, NODES, ACTORS = "Pods", "Nodes", "Actors"


class Row(NamedTuple):
    key: str
    """``namespace/name`` of a pod."""
    cells: tuple[str, ...]


class TablePage(NamedTuple):
    columns: tuple[str, ...]
    rows: tuple[Row, ...]
    omitted_rows: int = 0
    """Objects beyond ``MAX_ROWS``."""


class ClusterSnapshot(NamedTuple):
    title: str
    pages: Mapping[str, TablePage]
    """The pages by title, in the order of the tabs."""


def read_snapshot(session: CommandSession) -> ClusterSnapshot:
    """Read the pods, the nodes and, from a Podium server, the actors. Raises ``CommandError``."""
    pages = {PODS: _fetch_pod_page(session)}
    try:
        pages[NODES] = _fetch_node_page(session)
    except ApiError as error:
        if error.code != 403:
            raise
        pages[NODES] = TablePage(("You may not list nodes.",), ())
    try:
        status = session.connection.get(STATUS)
    except ApiError as error:
        if error.code not in (403, 404):
            raise
        rows = len(pages[PODS].rows) + pages[PODS].omitted_rows
        return ClusterSnapshot(f"{session.connection.access.server} · {format_count(rows, 'pod')}", pages)
    pages[ACTORS] = build_actor_page(status["tree"])
    return ClusterSnapshot(format_summary(status), pages)


def _fetch_pod_page(session: CommandSession) -> TablePage:
    path = Target("", "v1", "pods", session.namespace).path
    table = session.connection.get(path, {"limit": MAX_ROWS}, accept=TABLE)
    return build_page(
        table, _fetch_usage(session, build_metrics_path("pods", session.namespace)), namespaces=not session.namespace
    )


def _fetch_node_page(session: CommandSession) -> TablePage:
    table = session.connection.get("/api/v1/nodes", {"limit": MAX_ROWS}, accept=TABLE)
    return build_page(table, _fetch_usage(session, build_metrics_path("nodes")), namespaces=False)


def _fetch_usage(session: CommandSession, path: str) -> dict[str, list[str]]:
    """CPU and memory by key; nothing where no metrics are served."""
    try:
        items = session.connection.get(path).get("items") or ()
    except ApiError:
        return {}
    usage_by_key = {}
    for item in items:
        parts = [parse_usage(part) for part in item.get("containers") or [item]]
        total = sum(cpu for cpu, _ in parts), sum(memory for _, memory in parts)
        usage_by_key[_build_row_key(item["metadata"])] = format_usage(total)
    return usage_by_key


def build_page(table: Object, usage_by_key: Mapping[str, Sequence[str]], *, namespaces: bool) -> TablePage:
    """The main columns of a Table of the server, with CPU and memory before the last one, the age."""
    column_indexes = [index for index, column in enumerate(table["columnDefinitions"]) if not column.get("priority")]
    names = [table["columnDefinitions"][index]["name"] for index in column_indexes]
    rows = []
    for row in table.get("rows") or ():
        metadata = row["object"]["metadata"]
        cells = [str(row["cells"][index]) for index in column_indexes]
        key = _build_row_key(metadata)
        namespace_cell = [metadata.get("namespace", "")] if namespaces else []
        rows.append(Row(key, (*namespace_cell, *cells[:-1], *usage_by_key.get(key, ("", "")), cells[-1])))
    head = (*(["Namespace"] if namespaces else []), *names[:-1], "CPU", "Memory", names[-1])
    return TablePage(head, tuple(rows), (table.get("metadata") or {}).get("remainingItemCount") or 0)


def _build_row_key(metadata: Object) -> str:
    return f"{metadata.get('namespace', '')}/{metadata['name']}".lstrip("/")


def build_actor_page(tree: Object) -> TablePage:
    def iter_rows() -> Iterator[Row]:
        for number, (name, cells) in enumerate(iter_tree_rows(name_actors_for_people(tree), "", "")):
            yield Row(str(number), (name, *cells))

    return TablePage(("Actor", "Mailbox", "Messages/s", "Handled", "Restarts"), tuple(iter_rows()))


def filter_rows(table_page: TablePage, text: str) -> list[Row]:
    """The rows that contain every word of ``text`` in some cell, in any letter case."""
    terms = text.lower().split()
    if not terms:
        return list(table_page.rows)
    return [row for row in table_page.rows if all(term in "\n".join(row.cells).lower() for term in terms)]

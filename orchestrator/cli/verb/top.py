"""``podium top``: the live view, or CPU and memory usage of pods or nodes, from metrics.k8s.io."""

import argparse
import sys
import time
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

from orchestrator.apimachinery.quantity import Quantity
from orchestrator.cli.errors import CommandError
from orchestrator.cli.parsing import refuse_flags
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.selection import add_selection_arguments
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.show.usage import build_metrics_path, format_usage, parse_usage
from orchestrator.client.target import Target
from orchestrator.terminal.table import format_table

Object = dict[str, Any]
SORT_COLUMNS = {"cpu": 0, "memory": 1}
FIRST_SAMPLE_SECONDS = 45
"""A container that has run for longer has missed several samples."""


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "what",
        nargs="?",
        choices=("pods", "pod", "po", "nodes", "node", "no"),
        help="default: a live view of the cluster",
    )
    parser.add_argument("name", nargs="?", default="", help="only this pod or node")
    add_selection_arguments(parser, "-l --field-selector")
    parser.add_argument("--sort-by", choices=tuple(SORT_COLUMNS), default="", help="the highest usage first")
    parser.add_argument("--containers", action="store_true", help="pods: one row per container")
    parser.add_argument("--no-headers", action="store_true", help="omit the header row")
    sessions.add_cluster_arguments(parser, every_namespace=True)


def run(options: argparse.Namespace) -> int:
    if options.what is None:
        refuse_flags(
            options, "the live view", "--selector", "--field-selector", "--sort-by", "--containers", "--no-headers"
        )
        return start_live_view(options)
    if options.name:
        refuse_flags(options, "a name", "--field-selector", *(["-l"] if options.label_selector else []))
    with CommandSession.from_options(options) as session:
        if options.what.startswith("n"):
            refuse_flags(options, "podium top nodes", "--containers", "--field-selector")
            capacity = {node["metadata"]["name"]: node for node in session.list(session.find_resource("nodes"))}
            rows = build_node_rows(
                fetch_metrics(session, build_metrics_path("nodes", name=options.name), options),
                capacity,
                options.sort_by,
            )
        else:
            metrics = fetch_metrics(session, build_metrics_path("pods", session.namespace, options.name), options)
            rows = build_pod_rows(
                metrics, options.sort_by, namespaces=not session.namespace, containers=options.containers
            )
    print("\n".join(format_table(rows[1:] if options.no_headers else rows)))
    return 0


def start_live_view(options: argparse.Namespace) -> int:
    """Run the live view, for all namespaces unless the user chose a namespace or may not see all."""
    if not (sys.stdin.isatty() and sys.stdout.isatty()):
        raise CommandError("the live view needs a terminal; podium top pods prints usage once", code=2)
    from orchestrator.cli.live import app

    with CommandSession.from_options(options) as session:
        if not options.namespace and sessions.may_list_all_pods(session.connection):
            session.namespace = ""
        app.run_live_view(session)
    return 0


def fetch_metrics(session: CommandSession, path: str, options: argparse.Namespace) -> list[Object]:
    try:
        if options.name:
            return [session.connection.get(path)]
        query = {"labelSelector": options.label_selector, "fieldSelector": options.field_selector}
        metrics: list[Object] = session.connection.get(path, query).get("items") or []
    except ApiError as error:
        if (error.code in (404, 503) and error.reason != "NotFound") or "could not find" in str(error):
            raise CommandError(
                "the server does not serve metrics.k8s.io; the cluster needs a metrics server"
            ) from error
        if error.code != 404 or options.what.startswith("n") or not (pods := list_selected_pods(session, options)):
            raise
        raise CommandError(explain_missing_metrics(pods, time.time())) from error
    if metrics:
        return metrics
    if options.what.startswith("n"):
        raise CommandError("no metrics yet; the first sample of a ready node takes up to 15 s")
    raise CommandError(explain_missing_metrics(list_selected_pods(session, options), time.time()))


def list_selected_pods(session: CommandSession, options: argparse.Namespace) -> list[Object]:
    fields = f"metadata.name={options.name}" if options.name else options.field_selector
    path = Target("", "v1", "pods", session.namespace).path
    pods = session.connection.get(path, {"labelSelector": options.label_selector, "fieldSelector": fields})
    return pods.get("items") or []


def explain_missing_metrics(pods: Sequence[Object], now: float) -> str:
    statuses = (status for pod in pods for status in (pod.get("status") or {}).get("containerStatuses") or ())
    starts = [((status.get("state") or {}).get("running") or {}).get("startedAt") for status in statuses]
    if not any(starts):
        return "no metrics yet, because no selected pod is running"
    cause = "a rootless engine measures pods only with delegated cgroup v2, which `podium doctor` checks"
    if now - min(datetime.fromisoformat(start).timestamp() for start in starts if start) > FIRST_SAMPLE_SECONDS:
        return f"the nodes report no metrics for these pods; {cause}"
    return f"no metrics so far; a first sample can take 15 s, and {cause}"


def sort_rows(rows: list[tuple[list[str], tuple[int, int]]], sort_by: str) -> list[tuple[list[str], tuple[int, int]]]:
    if sort_by:
        return sorted(rows, key=lambda row: -row[1][SORT_COLUMNS[sort_by]])
    return sorted(rows, key=lambda row: row[0])


def build_node_rows(metrics: Sequence[Object], nodes: Mapping[str, Object], sort_by: str) -> list[list[str]]:
    rows = sort_rows([([entry["metadata"]["name"]], parse_usage(entry)) for entry in metrics], sort_by)
    table_rows = [["NAME", "CPU(cores)", "CPU(%)", "MEMORY(bytes)", "MEMORY(%)"]]
    for [name], used in rows:
        allocatable = (nodes.get(name, {}).get("status") or {}).get("allocatable") or {}
        cpu, memory = format_usage(used)
        shares = [
            format_percentage(used[0], Quantity.parse(allocatable.get("cpu", "0")).milli()),
            format_percentage(used[1], Quantity.parse(allocatable.get("memory", "0")).value()),
        ]
        table_rows.append([name, cpu, shares[0], memory, shares[1]])
    return table_rows


def format_percentage(used: int, total: int) -> str:
    return f"{100 * used // total}%" if total else "<unknown>"


def build_pod_rows(metrics: Sequence[Object], sort_by: str, *, namespaces: bool, containers: bool) -> list[list[str]]:
    rows: list[tuple[list[str], tuple[int, int]]] = []
    for entry in metrics:
        metadata = entry["metadata"]
        namespace_cell = [metadata.get("namespace", "")] if namespaces else []
        parts = [(part["name"], parse_usage(part)) for part in entry.get("containers") or ()]
        if containers:
            rows += [([*namespace_cell, metadata["name"], name], used) for name, used in parts]
        else:
            total = (sum(used[0] for _, used in parts), sum(used[1] for _, used in parts))
            rows.append(([*namespace_cell, metadata["name"]], total))
    head = [*(["NAMESPACE"] if namespaces else []), *(["POD", "NAME"] if containers else ["NAME"])]
    return [[*head, "CPU(cores)", "MEMORY(bytes)"]] + [
        [*names, *format_usage(used)] for names, used in sort_rows(rows, sort_by)
    ]

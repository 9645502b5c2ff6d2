"""Measures requests over HTTPS to Podium and to a real kube-apiserver with etcd, in turn, with ``wrk``.

``python -m bench.api --apiserver PATH --etcd PATH [--cells get create patch list] [--seconds 5] [--rounds 3]``.
64 connections send the token of a service account. Each value is the median of the rounds. Without ``--apiserver``
only Podium is measured.
"""

import argparse
import json
import statistics
import tempfile
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from rich.console import Console
from rich.table import Table

from bench import wrk
from bench.api.servers import ApiServerUnderLoad, prepare, run_kubernetes, run_podium
from bench.store.machine import machine_info
from orchestrator.cli.bench.options import parse_count

SCRIPT = Path(__file__).with_name("load.lua")
CONNECTIONS = 64
WARM_SECONDS = 2
CONFIG_MAP = {
    "apiVersion": "v1",
    "kind": "ConfigMap",
    "metadata": {"generateName": "made-"},
    "data": {"text": "x" * 1000},
}
CELLS = {
    "get": ("GET", "/api/v1/namespaces/default/pods/pod-1", None, ""),
    "create": ("POST", "/api/v1/namespaces/default/configmaps", CONFIG_MAP, "application/json"),
    "patch": (
        "PATCH",
        "/api/v1/namespaces/default/configmaps/shared",
        {"data": {"key": "@number@"}},
        "application/merge-patch+json",
    ),
    "list": ("GET", "/api/v1/namespaces/default/pods", None, ""),
    "first-list": ("GET", "/api/v1/namespaces/default/pods?timeoutSeconds=10@number@", None, ""),
}
"""By name: method, path, body and its type. ``list`` has 500 pods; all of ``patch`` go to one object. The requests of
``first-list`` all differ, so that Podium cannot reuse an earlier response, as with pods that change."""


def load_cell(server: ApiServerUnderLoad, cell: str, seconds: int) -> dict[str, float]:
    """Send the requests of a cell. Raises ``RuntimeError`` if one failed."""
    method, path, body, content_type = CELLS[cell]
    options = [f"-c{CONNECTIONS}", f"-d{seconds}s", "--timeout", "20s", "-H", f"Authorization: Bearer {server.token}"]
    return wrk.run_wrk(server, SCRIPT, options, [method, path, "" if body is None else json.dumps(body), content_type])


def measure(
    servers: dict[str, ApiServerUnderLoad], cells: Sequence[str], seconds: int, rounds: int
) -> list[dict[str, Any]]:
    """A row for each cell, with the medians of each server."""
    rows = []
    for cell in cells:
        runs: dict[str, list[dict[str, float]]] = {name: [] for name in servers}
        for server in servers.values():
            load_cell(server, cell, WARM_SECONDS)
        for _ in range(rounds):
            for name, server in servers.items():
                runs[name].append(load_cell(server, cell, seconds))
        row: dict[str, Any] = {"cell": cell}
        for name, server_runs in runs.items():
            row[name] = {key: statistics.median(run[key] for run in server_runs) for key in server_runs[0]}
        rows.append(row)
    return rows


def print_table(rows: Sequence[dict[str, Any]], names: Sequence[str]) -> None:
    table = Table("cell", *[f"{name} {column}" for name in names for column in ("/s", "p99 ms", "CPU µs")], "ratio")
    for row in rows:
        cells = [
            text
            for name in names
            for text in (
                f"{row[name]['per_second']:,.0f}",
                f"{row[name]['p99_ms']:.1f}",
                f"{row[name]['cpu_us']:.0f}",
            )
        ]
        rate, peer_rate = row[names[0]]["per_second"], row[names[-1]]["per_second"]
        table.add_row(row["cell"], *cells, f"{rate / peer_rate:.2f}" if len(names) > 1 and peer_rate else "")
    Console().print(table)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--apiserver", help="the path of kube-apiserver")
    parser.add_argument("--etcd", help="the path of etcd")
    parser.add_argument("--cells", nargs="+", default=list(CELLS), choices=list(CELLS))
    parser.add_argument("--seconds", type=parse_count, default=5)
    parser.add_argument("--rounds", type=parse_count, default=3)
    parser.add_argument("--place", default="", help="as in podium up")
    parser.add_argument("--out", type=Path, default=Path("bench/results/api.json"))
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="podium-bench-") as name, ExitStack() as stack:
        folder = Path(name)
        servers = {"podium": stack.enter_context(run_podium(folder / "podium", options.place))}
        if options.apiserver:
            command = run_kubernetes(folder / "kubernetes", options.apiserver, options.etcd or "etcd")
            servers["kube-apiserver"] = stack.enter_context(command)
        for server in servers.values():
            prepare(server)
        rows = measure(servers, options.cells, options.seconds, options.rounds)
    options.out.parent.mkdir(parents=True, exist_ok=True)
    result = {"machine": machine_info(), "connections": CONNECTIONS, "place": options.place, "rows": rows}
    options.out.write_text(json.dumps(result, indent=2) + "\n")
    print_table(rows, list(servers))


if __name__ == "__main__":
    main()

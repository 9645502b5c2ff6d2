"""Rewrites the cells of well-known traces whose meaning the headers do not tell: Slurm's and Alibaba's."""

import re
from decimal import Decimal

from orchestrator.bench.traces.cells import CellParser, describe_cell
from orchestrator.bench.traces.columns import TRES, simplify_header
from orchestrator.bench.traces.spreadsheet import Table

EXTRA_HEADERS = ("jobid", "jobidraw", "nnodes", "reqnodes", "allocnodes", "gpumilli")
"""The columns that this module reads although they give no field."""
MISSING_VALUES = frozenset({"", "nan", "na", "n/a", "null", "none", "unknown", "-"})
SLURM_MEMORY = re.compile(r"(\d+(?:\.\d+)?)([KMGTP]?)([cn]?)\??")
"""Units are powers of 1024, and the default is M. Old versions append c for each CPU, or n for each node."""
SLURM_RESOURCES = {"cpu": "cpu", "memory": "mem", "gpu": "gres/gpu", "count": "node"}


def adapt_table(table: Table) -> None:
    """Raises ``TraceError``."""
    headers = {name: simplify_header(column.header) for name, column in table.columns.items()}
    if headers["memory"] in ("reqmem", *TRES.split()) or headers["cpu"] in ("reqcpus", "alloccpus"):
        _adapt_slurm_jobs(table, headers)
    elif headers.get("name") == "instancesn" and headers["memory"] == "memoryrequest":
        _adapt_dlrm_instances(table)
    elif headers.get("gpu") == "numgpu" and (shares := table.use_extra("gpumilli")):
        gpus = table.columns["gpu"]
        pairs = zip(gpus.texts, shares.texts, strict=True)
        gpus.texts = [
            f"{share}e-3" if count == "1" and share.isdecimal() and int(share) else count for count, share in pairs
        ]


def is_missing(text: str) -> bool:
    return text.lower() in MISSING_VALUES


def _adapt_dlrm_instances(table: Table) -> None:
    """Memory is in GiB. An instance lacks a time if it began before the trace or ended after the trace."""
    table.columns["memory"].unit = table.columns["memory"].unit or "gib"
    columns = {name: table.columns[name] for name in ("arrival", "start", "end") if name in table.columns}
    times = (text for column in columns.values() for text in column.texts if re.fullmatch(r"\d+(\.\d+)?", text))
    last_time = max(times, key=float, default="0")
    for name, column in columns.items():
        if (count := sum(map(is_missing, column.texts))) and name != "start":
            change = "end with the trace" if name == "end" else "arrive at the start of the trace"
            table.notes.append(f"pods without a {column.header} {change}: {count:,}")
        column.texts = [(last_time if name == "end" else "0") if is_missing(text) else text for text in column.texts]


def _adapt_slurm_jobs(table: Table, headers: dict[str, str]) -> None:
    if ids := table.use_extra("jobid", "jobidraw"):
        table.leave_out(["." in text for text in ids.texts], "steps of a job")
    if start := table.columns.get("start"):
        table.leave_out(list(map(is_missing, start.texts)), f"no time in {start.header!r}")
    lists = [column for name, column in table.columns.items() if headers[name] in TRES.split()]
    if lists:
        table.leave_out([not text for text in lists[0].texts], f"nothing in {lists[0].header!r}")
    nodes = table.use_extra("nnodes", "reqnodes", "allocnodes")
    if "count" not in table.columns and (nodes or lists):
        table.columns["count"] = (nodes or lists[0]).copy()
    for name, key in SLURM_RESOURCES.items():
        if (column := table.columns.get(name)) and simplify_header(column.header) in TRES.split():
            column.texts = column.parse_cells(lambda text, key=key: _find_resource(text, key))  # type: ignore[misc]
    _divide_among_nodes(table, headers["memory"] in ("reqmem", *TRES.split()), "count" not in headers)


def _find_resource(text: str, key: str) -> str:
    """One amount of a list such as ``cpu=8,gres/gpu=2,mem=32G,node=1``."""
    if text.endswith("+") or "=" not in text:
        raise ValueError(f"expected a complete list of resources, found {describe_cell(text)}; run sacct with -P")
    amounts = dict(item.partition("=")[::2] for item in text.split(","))
    typed_amounts = (int(amount) for name, amount in amounts.items() if name.startswith(f"{key}:"))
    return amounts.get(key) or str(sum(typed_amounts) or int(key == "node"))


def _divide_among_nodes(table: Table, has_slurm_memory: bool, count_is_nodes: bool) -> None:
    """Turn the totals of each job into the requests of one pod for each node of the job."""
    columns, parser = table.columns, CellParser()
    counts = [1] * len(table.rows)
    if count_is_nodes and "count" in columns:
        counts = [max(count, 1) for count in columns["count"].parse_cells(parser.parse_count)]
        columns["count"].texts = list(map(str, counts))
    cpus = columns["cpu"].parse_cells(CellParser(".", columns["cpu"].unit).parse_millicores)
    columns["cpu"].texts = [f"{total // count}m" for total, count in zip(cpus, counts, strict=True)]
    memory = columns["memory"]
    parse_bytes = CellParser(".", memory.unit).parse_bytes
    sizes = memory.parse_cells(_parse_slurm_memory if has_slurm_memory else lambda text: (parse_bytes(text), ""))
    memory.texts = [
        f"{size * {'c': cpu, 'n': 1000 * count, '': 1000}[basis] // (1000 * count)}b"
        for (size, basis), cpu, count in zip(sizes, cpus, counts, strict=True)
    ]
    if gpus := columns.get("gpu"):
        totals = gpus.parse_cells(lambda text: parser.parse_gpus(text or "0"))
        gpus.texts = [f"{total * 10**6 // count}e-6" for total, count in zip(totals, counts, strict=True)]
    if split_jobs := sum(count > 1 for count in counts):
        table.notes.append(f"jobs on several nodes become one independent pod for each node: {split_jobs:,}")


def _parse_slurm_memory(text: str) -> tuple[int, str]:
    """The bytes, and whether they are meant for each CPU (c), for each node (n) or for the job ("")."""
    if not (match := SLURM_MEMORY.fullmatch(text)):
        raise ValueError(f"expected a size such as 4000M or 16G, found {describe_cell(text)}")
    return int(Decimal(match[1]) * 1024 ** (1 + "KMGTP".index(match[2] or "M"))), match[3]

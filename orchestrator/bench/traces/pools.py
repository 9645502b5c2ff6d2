"""Node pools: the equal nodes that one ``--nodes`` option describes, or the equal rows of a file."""

import re
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from orchestrator.apimachinery.quantity import Quantity, QuantityFormat
from orchestrator.bench.traces.cells import PIECES, CellParser
from orchestrator.bench.traces.columns import NODE_FIELDS
from orchestrator.bench.traces.errors import TraceError
from orchestrator.bench.traces.spreadsheet import Schema, read_table
from orchestrator.bench.traces.trace import ColumnReader, Resources

GPU_RESOURCE = "nvidia.com/gpu"
DEFAULT_MAX_PODS = 110
MAX_NODES = 5000
"""The size of the largest cluster that Kubernetes supports."""
TOTAL_NAMES = ("total", "totals", "grand total", "sum")
FIELD_PARSERS: dict[str, Callable[[CellParser, str], float]] = {
    "count": CellParser.parse_count,
    "cpu": CellParser.parse_millicores,
    "memory": CellParser.parse_bytes,
    "gpu": CellParser.parse_count,
    "pods": CellParser.parse_count,
    "price": lambda parser, text: float(parser.parse_amount(text, PIECES, "a price such as 0.38")),
}


@dataclass(frozen=True, slots=True)
class NodePool:
    """Equal nodes. ``count`` is None if it is to be searched, and ``price`` is the cost of one node for one hour."""

    count: int | None
    capacity: Resources
    price: float | None = None

    def can_hold(self, requests: Resources) -> bool:
        return all(request <= capacity for request, capacity in zip(requests, self.capacity, strict=True))


def parse_pool(text: str) -> NodePool:
    """Parse a text such as ``count=4,cpu=8,memory=32Gi,price=0.38``. Raises ``ValueError``."""
    fields: dict[str, float] = {}
    for item in re.sub(r"^(?=\d+(,|$))", "count=", text).split(","):
        name, _, value = (part.strip() for part in item.partition("="))
        if name not in FIELD_PARSERS or name in fields:
            raise ValueError(f"expected each of {'=, '.join(FIELD_PARSERS)}= at most once, found {item!r}")
        try:
            fields[name] = FIELD_PARSERS[name](CellParser(), value)
        except ValueError as error:
            raise ValueError(f"{name}: {str(error).partition(', or a header')[0]}") from error
    return _build_pool(fields, text)


def read_node_list(content: bytes, decimal_mark: str = "") -> tuple[list[NodePool], list[str]]:
    """The pools of a CSV file with a row for each node, and what was left out. Raises ``TraceError``."""
    table = read_table(content, Schema(NODE_FIELDS, (("cpu",), ("memory",))))
    if names := table.columns.get("name"):
        table.leave_out([text.lower().rstrip(":") in TOTAL_NAMES for text in names.texts], "a total")
    if ignored_headers := table.list_ignored_headers():
        table.notes.append(f"these columns are ignored: {', '.join(ignored_headers)}")
    reader = ColumnReader(table, decimal_mark or table.detect_decimal_mark())
    defaults: dict[str, float] = {"count": 1, "gpu": 0, "pods": DEFAULT_MAX_PODS}
    values = {
        name: reader.read_optional(name, parse, defaults[name])
        if name in defaults
        else reader.read_required(name, parse)
        for name, parse in FIELD_PARSERS.items()
        if name in defaults or name in table.columns
    }
    counts: Counter[tuple[Resources, float | None]] = Counter()
    for index, row in enumerate(table.rows):
        fields = {name: column[index] for name, column in values.items()}
        try:
            pool = _build_pool(fields, ",".join(f"{name}={amount}" for name, amount in fields.items()))
        except ValueError as error:
            raise TraceError(f"row {row}: {error}") from error
        counts[pool.capacity, pool.price] += pool.count or 0
    if not 1 <= counts.total() <= MAX_NODES:
        raise TraceError(f"expected 1 to {MAX_NODES} nodes, found {counts.total()}")
    return [NodePool(count, *key) for key, count in counts.items()], table.notes


def _build_pool(fields: dict[str, float], text: str) -> NodePool:
    fields = {"gpu": 0, "pods": DEFAULT_MAX_PODS} | fields
    if not all(fields.get(name) for name in ("cpu", "memory", "pods")):
        raise ValueError(f"expected the size of a node, as in count=4,cpu=8,memory=32Gi, found {text!r}")
    if not 1 <= fields.get("count", 1) <= MAX_NODES:
        raise ValueError(f"count: expected 1 to {MAX_NODES} nodes, found {fields['count']}")
    if any(fields[name] >= 2**53 for name in Resources._fields):
        raise ValueError(f"expected the size of a real machine, found {text!r}")
    capacity = Resources(*(int(fields[name]) for name in Resources._fields))
    return NodePool(int(fields["count"]) if "count" in fields else None, capacity, fields.get("price"))


def list_nodes(pools: Sequence[NodePool]) -> dict[str, NodePool]:
    """The name and the pool of each node."""
    return {
        f"pool-{pool_number}-node-{node_number}": pool
        for pool_number, pool in enumerate(pools, start=1)
        for node_number in range(1, (pool.count or 0) + 1)
    }


def format_resources(resources: Resources) -> dict[str, str]:
    """The requests or the capacity as Kubernetes quantities, without the number of pods."""
    quantities = {
        "cpu": Quantity.from_milli(resources.cpu),
        "memory": Quantity.from_units(resources.memory, QuantityFormat.BINARY),
        GPU_RESOURCE: Quantity.from_units(resources.gpu),
    }
    return {name: str(quantity) for name, quantity in quantities.items() if quantity}

"""Decides which column of a table gives which value, from the headers and from ``--column``."""

import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from orchestrator.bench.traces.cells import BYTES, CORES, PIECES, SECONDS, Units

NO_UNITS: Units = {"": 1}
MOMENT = "(at|time|timestamp)?"
TRES = "reqtres alloctres"
"""The columns in which Slurm lists all resources of a job."""


class Field(NamedTuple):
    """The headers that can give one value, as patterns without spaces and punctuation. A unit may follow."""

    spellings: str
    units: Units
    fallbacks: str = ""
    """Further patterns, separated by spaces, of which the first that matches is used if no header has a spelling."""


class Choice(NamedTuple):
    position: int
    unit: str


CPU = Field("(num|requested|requests?)?(v?cpus?|cores)(requests?|requested)?", CORES)
MEMORY = Field("(requested|requests?)?(memory|mem|ram)(requests?|requested)?", BYTES)
GPU = Field("(num|requested|requests?)?(nvidiacom)?gpus?(requests?|requested)?", PIECES)
POD_FIELDS = {
    "name": Field("", NO_UNITS, "(pod|job|task)(name|id)?|name|id jobidraw instancesn"),
    "arrival": Field(f"(arrival|arrives?|arrived|submit|submitted|submission|created|creation){MOMENT}", SECONDS),
    "duration": Field("duration|runtime|elapsed", SECONDS, "elapsedraw"),
    "start": Field("", SECONDS, f"start(ed)?{MOMENT} scheduled{MOMENT}"),
    "end": Field("", SECONDS, f"(end|ended|finish|finished|completion|completed){MOMENT} (deletion|deleted){MOMENT}"),
    "cpu": CPU._replace(fallbacks=f"ncpus reqcpus alloccpus {TRES}"),
    "memory": MEMORY._replace(fallbacks=f"reqmem {TRES}"),
    "gpu": GPU._replace(fallbacks=TRES),
    "count": Field("count|replicas|pods", NO_UNITS),
}
NODE_FIELDS = {
    "name": Field("", NO_UNITS, "(node|host|machine)(name|id)?|name|id|sn"),
    "cpu": CPU,
    "memory": MEMORY,
    "gpu": GPU,
    "pods": Field("(max)?pods", NO_UNITS),
    "count": Field("count|nodes", NO_UNITS),
    "price": Field("price(perhour)?", NO_UNITS),
}


def simplify_header(header: str) -> str:
    return re.sub(r"[\W_]", "", header.lower())


def parse_assignment(text: str) -> tuple[str, tuple[str, str]]:
    """The name, the header and the unit in a text such as ``memory_gib=plan_mem``. Raises ``ValueError``."""
    left, _, header = (part.strip() for part in text.partition("="))
    for name, field in POD_FIELDS.items():
        if header and (unit := _match_header(left, name, field.units)) is not None:
            suffix = simplify_header(re.split(r"[\W_]+(?=\w)", header)[-1])
            is_unit = suffix in field.units and suffix != simplify_header(header)
            return name, (header, unit or (suffix if is_unit else ""))
    raise ValueError(f"expected NAME=HEADER with one of the names {', '.join(POD_FIELDS)}, found {text!r}")


def choose_columns(
    headers: Sequence[str], fields: Mapping[str, Field], assignments: Mapping[str, tuple[str, str]]
) -> dict[str, Choice]:
    """The column of each field that the headers give. Raises ``ValueError`` if two columns give the same field."""
    choices = {}
    assigned = {simplify_header(header) for header, _ in assignments.values()}
    free_headers = ["" if simplify_header(header) in assigned else header for header in headers]
    for name, field in fields.items():
        if name in assignments:
            header, unit = assignments[name]
            found = [Choice(i, unit) for i, other in enumerate(headers) if _is_same_header(header, other)]
        else:
            found = _find_columns(free_headers, field.spellings, field.units) if field.spellings else []
        if len(found) > 1:
            first, second = (headers[choice.position] for choice in found[:2])
            raise ValueError(f"the columns {first!r} and {second!r} both give the {name}")
        for pattern in () if name in assignments else field.fallbacks.split():
            found = found or _find_columns(free_headers, pattern, field.units)
        if found:
            choices[name] = found[0]
    return choices


def _is_same_header(first: str, second: str) -> bool:
    return first.casefold().split() == second.casefold().split()


def _find_columns(headers: Sequence[str], pattern: str, units: Units) -> list[Choice]:
    found_units = (_match_header(header, pattern, units) for header in headers)
    return [Choice(position, unit) for position, unit in enumerate(found_units) if unit is not None]


def _match_header(header: str, pattern: str, units: Units) -> str | None:
    """The unit in a header such as ``Memory request (GiB)``, "" if it has none, or None if it does not match."""
    match = re.fullmatch(f"(?:{pattern})(?:in)?(?P<unit>{'|'.join(units)})", simplify_header(header))
    return match["unit"] if match else None

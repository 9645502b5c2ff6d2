"""Checks the arguments of a fault. A misspelt verb would otherwise hit nothing, and a test would pass wrongly."""

from __future__ import annotations

import math
from fnmatch import filter as matching

from orchestrator.embedding.faults import ClockSkew, FailWrite, Fault, Refuse

VERBS = ("get", "list", "watch", "create", "update", "patch", "delete", "deletecollection")
METHODS = ("post", "put", "head", "options")
"""Requests for other paths than those of resources have their HTTP method as verb."""
RANGES = {"share": (0, 1), "seconds": (0, math.inf), "times": (0, math.inf), "retry_after": (0, math.inf)}
RANGES |= {"nth": (1, math.inf), "revision": (1, math.inf)}
WRITE_EFFECTS = ("withhold", "lose", "reject", "delay")


def validate_fault(fault: Fault) -> None:
    """Check the arguments of ``fault``. Raises ``ValueError``, whose message names the invalid argument."""
    if isinstance(fault, ClockSkew):
        if not math.isfinite(fault.seconds):
            raise ValueError(f"seconds: expected a number, found {fault.seconds}")
        return
    for name, (low, high) in RANGES.items():
        if not low <= (value := getattr(fault, name, low)) <= high:
            raise ValueError(f"{name}: expected {low} {'or more' if high == math.inf else f'to {high}'}, found {value}")
    if isinstance(fault, Refuse) and not 400 <= fault.code <= 599:
        raise ValueError(f"code: expected an HTTP error from 400 to 599, found {fault.code}")
    if isinstance(fault, FailWrite) and fault.effect not in WRITE_EFFECTS:
        raise ValueError(f"effect: expected one of {', '.join(WRITE_EFFECTS)}, found {fault.effect!r}")
    for verb in getattr(fault, "verb", "*").split(","):
        if not matching((*VERBS, *METHODS), verb):
            raise ValueError(f"verb: expected one or more of {','.join(VERBS)}, found {verb!r}")

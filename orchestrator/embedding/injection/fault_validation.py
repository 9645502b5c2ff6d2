"""Checks the arguments of a fault. A misspelt verb would otherwise hit nothing, and a test would pass wrongly."""

import math
from fnmatch import filter as matching

from orchestrator.apimachinery.selectors import parse_label_selector
from orchestrator.embedding.faults import NODE_EFFECTS, POD_EFFECTS, ClockSkew, FailPod, FailWrite, Fault, Refuse

VERBS = ("get", "list", "watch", "create", "update", "patch", "delete", "deletecollection")
METHODS = ("post", "put", "head", "options")
"""Requests for other paths than those of resources have their HTTP method as verb."""
RANGES = {"share": (0, 1), "seconds": (0, math.inf), "times": (0, math.inf), "retry_after": (0, math.inf)}
RANGES |= {"after": (0, math.inf), "nth": (1, math.inf), "revision": (1, math.inf)}
POD_PHASES = ("Pending", "Running", "Succeeded", "Failed")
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
    if isinstance(fault, FailPod):
        _validate_pod_fault(fault)
    for verb in getattr(fault, "verb", "*").split(","):
        if not matching((*VERBS, *METHODS), verb):
            raise ValueError(f"verb: expected one or more of {','.join(VERBS)}, found {verb!r}")


def _validate_pod_fault(fault: FailPod) -> None:
    if fault.effect not in POD_EFFECTS:
        raise ValueError(f"effect: expected one of {', '.join(POD_EFFECTS)}, found {fault.effect!r}")
    if fault.phase not in POD_PHASES:
        raise ValueError(f"phase: expected one of {', '.join(POD_PHASES)}, found {fault.phase!r}")
    if not fault.pod or "=" in fault.pod or fault.pod.startswith(("pod/", "pods/")):
        raise ValueError(f"pod: expected a pattern of NAME or NAMESPACE/NAME, found {fault.pod!r}")
    if fault.container and fault.effect != "oom-kill":
        raise ValueError(f"container: only oom-kill hits one container, found {fault.effect}")
    if fault.effect == "outage" and not fault.seconds:
        raise ValueError("seconds: expected the duration of the outage")
    if fault.seconds and fault.effect not in (*NODE_EFFECTS, "outage"):
        raise ValueError(f"seconds: {fault.effect} has no duration; its delay is `after`")
    try:
        parse_label_selector(fault.selector)
    except ValueError as error:
        raise ValueError(f"selector: {error}") from error

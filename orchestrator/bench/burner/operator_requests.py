"""The requests that the operators send during a job, as the temporary cluster counts them."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence

from msgspec.structs import replace

from orchestrator.bench.burner.results import OperatorRequests

POLL_SECONDS = 0.25
QUIET_POLLS = 4
MAX_POLLS = 40
BUSY_NOTE = (
    f"The operator still sent requests {MAX_POLLS * POLL_SECONDS:g} s after the job, "
    "so its counts depend on the machine's speed."
)
OVERLAP_NOTE = "The operator's later requests for these objects count towards the next job."
UNKNOWN_SENDER_NOTE = (
    "The operator's requests are not counted, because a cluster given by --kubeconfig does not tell whose they are."
)

COUNTS = ("requests", "conflicts", "unchanged", "forbidden", "cacheable", "unselected", "watch_bytes")

ReadCounts = Callable[[], Awaitable[list[OperatorRequests]]]


async def wait_for_last_request(read_counts: ReadCounts, timeout: asyncio.Timeout | None = None) -> bool:
    """Wait for a second without requests other than those for Leases. Returns False if there is no such second.

    An operator goes on writing after its object has become ready, for example Events and annotations. The wait is no
    part of a job, so it postpones ``timeout``.
    """
    previous, quiet_polls = -1, 0
    for _ in range(MAX_POLLS):
        total = sum(row.requests for row in await read_counts() if not row.is_lease)
        previous, quiet_polls = total, quiet_polls + 1 if total == previous else 0
        if quiet_polls == QUIET_POLLS:
            return True
        if timeout is not None and (deadline := timeout.when()) is not None:
            timeout.reschedule(deadline + POLL_SECONDS)
        await asyncio.sleep(POLL_SECONDS)
    return False


def describe_refusals(rows: Sequence[OperatorRequests]) -> str:
    """Name the requests for which an operator had no permission; "" if there are none."""
    refused = {
        f"{row.client} may not {'patch' if row.verb == 'apply' else row.verb} "
        + "/".join(filter(None, (".".join(filter(None, (row.resource, row.group))), row.subresource)))
        for row in rows
        if row.forbidden
    }
    return "; ".join(sorted(refused))


def subtract_counts(after: Sequence[OperatorRequests], before: Sequence[OperatorRequests]) -> list[OperatorRequests]:
    """The rows that have grown, by operator, and the most frequent first."""
    earlier = {_identify_row(row): row for row in before}
    rows = [_subtract_row(row, earlier.get(_identify_row(row))) for row in after]
    grown_rows = [row for row in rows if row.requests or row.conflicts or row.unchanged or row.forbidden]
    return sorted(grown_rows, key=lambda row: (row.client, -row.requests, _identify_row(row)))


def _subtract_row(row: OperatorRequests, earlier: OperatorRequests | None) -> OperatorRequests:
    if earlier is None:
        return row
    return replace(row, **{name: getattr(row, name) - getattr(earlier, name) for name in COUNTS})


def _identify_row(row: OperatorRequests) -> tuple[str, ...]:
    return row.client, row.group, row.resource, row.subresource, row.verb

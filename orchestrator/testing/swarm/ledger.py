"""Checks that no acknowledged write is lost."""

from collections.abc import Iterator, Mapping

import msgspec

from orchestrator.testing.swarm.log import LoggedChange


class AcknowledgedWrite(msgspec.Struct, frozen=True):
    key: str
    revision: int
    value: str


def find_lost_writes(acknowledged: list[AcknowledgedWrite], changes: Mapping[int, list[LoggedChange]]) -> Iterator[str]:
    """A message for each acknowledged write that the log does not contain with that value at that revision."""
    for write in acknowledged:
        matching = [change for change in changes.get(write.revision, ()) if change.key == write.key]
        value = (matching[0].object().get("data") or {}).get("value") if matching and not matching[0].deleted else None
        if value != write.value:
            yield (
                f"acknowledged write lost: {write.key} was {write.value} at revision {write.revision}, "
                f"the log has {value}"
            )

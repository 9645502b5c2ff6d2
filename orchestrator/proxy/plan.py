"""The difference between the open and the wanted portals (Service addresses and ports, with their endpoints)."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from orchestrator.proxy.portals import Front, Portal


@dataclass(frozen=True, slots=True)
class Plan:
    """The portals to close, open and update.

    ``close`` is executed first, because another Service may take over the address and port. ``update`` keeps
    connections open.
    """

    close: tuple[Front, ...] = ()
    open: tuple[Portal, ...] = ()
    update: tuple[Portal, ...] = ()

    def __bool__(self) -> bool:
        return bool(self.close or self.open or self.update)


def plan(desired: Mapping[Front, Portal], observed: Mapping[Front, Portal]) -> Plan:
    """The plan that turns ``observed`` into ``desired``, sorted by address and port to be deterministic. Pure."""
    return Plan(
        close=tuple(sorted(observed.keys() - desired.keys())),
        open=tuple(desired[front] for front in sorted(desired.keys() - observed.keys())),
        update=tuple(desired[f] for f in sorted(f for f, one in desired.items() if _differs(observed.get(f), one))),
    )


def _differs(held: Portal | None, wanted: Portal) -> bool:
    return held is not None and held is not wanted and held != wanted

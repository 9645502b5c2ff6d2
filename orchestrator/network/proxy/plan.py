"""The difference between the open and the desired service ports."""

from collections.abc import Mapping
from dataclasses import dataclass

from orchestrator.network.proxy.service_ports import Frontend, ServicePort


@dataclass(frozen=True, slots=True)
class DataplanePlan:
    """The service ports to close, open and update.

    ``close`` is executed first, because another Service may take over the address and port. ``update`` keeps
    connections open.
    """

    close: tuple[Frontend, ...] = ()
    open: tuple[ServicePort, ...] = ()
    update: tuple[ServicePort, ...] = ()

    def __bool__(self) -> bool:
        return bool(self.close or self.open or self.update)


def plan_dataplane(desired: Mapping[Frontend, ServicePort], observed: Mapping[Frontend, ServicePort]) -> DataplanePlan:
    """The plan that turns ``observed`` into ``desired``, sorted by address and port to be deterministic. Pure."""
    return DataplanePlan(
        close=tuple(sorted(observed.keys() - desired.keys())),
        open=tuple(desired[frontend] for frontend in sorted(desired.keys() - observed.keys())),
        update=tuple(
            desired[f]
            for f in sorted(f for f, service_port in desired.items() if _needs_update(observed.get(f), service_port))
        ),
    )


def _needs_update(observed: ServicePort | None, desired: ServicePort) -> bool:
    return observed is not None and observed is not desired and observed != desired

"""Which devices are allocated, and how much of each shared device."""

from collections import Counter
from collections.abc import Callable

from orchestrator.api.groups.devices.allocation import DeviceId, allocation_results, device_id
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.scheduler.devices.inventory import PoolId


class DeviceUsage:
    """Tracks the allocated devices.

    An allocation may be added twice, as assumed and as stored. It counts once, until both are removed.
    """

    def __init__(self, report_change: Callable[[PoolId], None]) -> None:
        self._report_change = report_change
        self.exclusive: Counter[DeviceId] = Counter()
        self.versions: dict[PoolId, int] = {}
        """For each pool with allocations, a number that changes whenever its allocations do."""
        self._shares: dict[DeviceId, dict[str, list[Object]]] = {}
        """For each shared device, the allocation results that name it, by share ID."""
        self._in_pool: Counter[PoolId] = Counter()
        self._version = 0

    def add(self, allocation: Object | None) -> None:
        for result in _occupying_results(allocation):
            device = device_id(result)
            if share := result.get("shareID"):
                self._shares.setdefault(device, {}).setdefault(share, []).append(result)
            else:
                self.exclusive[device] += 1
            self._update_pool(device[:2], 1)

    def remove(self, allocation: Object | None) -> None:
        for result in _occupying_results(allocation):
            device = device_id(result)
            if share := result.get("shareID"):
                shares = self._shares[device]
                shares[share].remove(result)
                if not shares[share]:
                    del shares[share]
                if not shares:
                    del self._shares[device]
            else:
                self.exclusive[device] -= 1
                if not self.exclusive[device]:
                    del self.exclusive[device]
            self._update_pool(device[:2], -1)

    def _update_pool(self, pool: PoolId, delta: int) -> None:
        self._report_change(pool)
        self._version += 1
        self.versions[pool] = self._version
        self._in_pool[pool] += delta
        if not self._in_pool[pool]:
            del self._in_pool[pool], self.versions[pool]

    def is_in_use(self, device: DeviceId) -> bool:
        return device in self.exclusive or device in self._shares

    def consumed_capacity(self, device: DeviceId) -> Counter[str]:
        """The sum of the shares of a device, in nano-units by capacity."""
        consumed: Counter[str] = Counter()
        for copies in self._shares.get(device, {}).values():
            for name, amount in (copies[0].get("consumedCapacity") or {}).items():
                consumed[name] += Quantity.parse(amount).nanos
        return consumed


def _occupying_results(allocation: Object | None) -> list[Object]:
    """The allocation results that occupy a device, which are all except those with admin access."""
    return [result for result in allocation_results(allocation) if not result.get("adminAccess")]

"""The address behind ``host.docker.internal`` on a rootless engine, which connects to the machine as a client."""

from collections.abc import Sequence
from typing import Any

from orchestrator.cluster.host import addresses


class CurrentExternalAddress(Sequence[str]):
    """Has the address that the machine has at the time of each use, or nothing while the machine is offline."""

    def __getitem__(self, index: Any) -> Any:
        return list(filter(None, [addresses.external_address()]))[index]

    def __len__(self) -> int:
        return 1 if addresses.external_address() else 0

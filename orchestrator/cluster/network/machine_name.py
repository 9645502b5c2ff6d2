"""The address behind ``host.docker.internal`` on a rootless engine, which connects to the machine as a client."""

from collections.abc import Sequence
from typing import Any

from orchestrator.cluster.host import addresses


class CurrentExternalAddress(Sequence[str]):
    """Has the address that the machine has at the time of each use, or ``relay`` while it has none of IPv4."""

    def __init__(self, relay: str) -> None:
        self._relay = relay

    def __getitem__(self, index: Any) -> Any:
        address = addresses.external_address()
        return [address if "." in address else self._relay][index]

    def __len__(self) -> int:
        return 1

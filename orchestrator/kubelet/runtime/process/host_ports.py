"""The host ports of the pods of one node: each is forwarded to the pod while its sandbox is ready."""

import asyncio
import contextlib
from collections.abc import Sequence
from itertools import filterfalse

from actors.patterns.tasks import BackgroundTasks
from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.relay import TcpRelay, UdpRelay
from orchestrator.kubelet.runtime.runtime import HostPort

POLL_SECONDS = 0.25
"""How often a pod that shares the machine's ports is asked whether its program listens."""

Relay = TcpRelay | UdpRelay
RELAYS: dict[str, type[TcpRelay] | type[UdpRelay]] = {"TCP": TcpRelay, "UDP": UdpRelay}


def is_served_directly(port: HostPort) -> bool:
    """Whether a pod that shares the machine's ports must serve a host port itself, because a relay on all addresses
    would conflict with the pod's own socket."""
    return port.address in ("0.0.0.0", "::") and port.port == port.container_port


class HostPortForwarder:
    """Forwards the host ports of a node's pods through relays.

    With ``shared``, pods use the machine's ports. A port is then forwarded only after the program listens, because the
    relay could otherwise take the port of a program that listens on the same address.
    """

    def __init__(self, *, shared: bool) -> None:
        self._shared = shared
        self._relays: dict[str, list[Relay]] = {}
        self._tasks = BackgroundTasks()
        self._opening: dict[str, asyncio.Task[None]] = {}

    async def open(self, pod_uid: str, addresses: Sequence[str], ports: tuple[HostPort, ...]) -> None:
        """Forward the host ports of a pod. ``addresses`` are those of the pod, of one or both IP families.

        Raises ``RuntimeFailure`` if a port is in use.
        """
        if not ports or pod_uid in self._relays:
            return
        self._relays[pod_uid] = []
        if self._shared:
            opening = self._open_when_listening(pod_uid, addresses, ports)
            self._opening[pod_uid] = self._tasks.start(opening, f"host ports {pod_uid}")
            return
        try:
            for port in ports:
                await self._open_relay(pod_uid, addresses, port)
        except RuntimeFailure:
            self.close(pod_uid)
            raise

    async def _open_relay(self, pod_uid: str, addresses: Sequence[str], port: HostPort) -> None:
        if port.protocol not in RELAYS:
            text = f"the process runtime forwards host ports of TCP and UDP, not of {port.protocol}"
            raise RuntimeFailure("HostPortFailed", text)
        address = port.address or "0.0.0.0"
        same_family_first = sorted(addresses, key=lambda pod_address: (":" in pod_address) is not (":" in address))
        backends = ((pod_address, port.container_port) for pod_address in same_family_first)
        relay = RELAYS[port.protocol]((address, port.port), *backends)
        try:
            await relay.open()
        except OSError as failure:
            text = (
                f"cannot listen on host port {format_url_host(address)}:{port.port} ({port.protocol}): "
                f"{failure.strerror}"
            )
            raise RuntimeFailure("HostPortFailed", text) from failure
        self._relays[pod_uid].append(relay)

    async def _open_when_listening(self, pod_uid: str, addresses: Sequence[str], ports: tuple[HostPort, ...]) -> None:
        for port in filterfalse(is_served_directly, ports):
            if port.protocol == "TCP":
                await _wait_until_listening(addresses[0], port.container_port)
            with contextlib.suppress(RuntimeFailure):  # The pod's program may itself listen on the host port.
                await self._open_relay(pod_uid, addresses, port)

    def close(self, pod_uid: str) -> None:
        task = self._opening.pop(pod_uid, None)
        if task is not None:
            task.cancel()
        for relay in self._relays.pop(pod_uid, ()):
            relay.close()

    def close_all(self) -> None:
        for pod_uid in list(self._relays):
            self.close(pod_uid)


async def _wait_until_listening(ip: str, port: int) -> None:
    while True:
        try:
            _, writer = await asyncio.open_connection(ip, port)
        except OSError:
            await asyncio.sleep(POLL_SECONDS)
        else:
            writer.close()
            return

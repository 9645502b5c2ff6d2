"""Reports the ports of Services that the daemon cannot open, each with a remedy that the user can follow."""

import errno
import os
from collections.abc import Sequence

from actors import Clock
from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.client.cache import Cache
from orchestrator.client.kinds import SERVICES
from orchestrator.client.recorder import NORMAL, WARNING, EventRecorder, build_involved_object
from orchestrator.health import BackgroundWork
from orchestrator.network.proxy.dataplane import ListenFailure
from orchestrator.network.proxy.service_ports import DNS_SERVICE, Frontend, is_routable
from orchestrator.network.proxy.source_ranges import load_balancer_addresses

REPEAT_EVENT_SECONDS = 300.0
"""How often the Event about a closed port is repeated. It would expire otherwise, and ``podium why`` relies on it."""
API_SERVICE = "default/kubernetes"
FREE_THE_PORT = "stop the program that uses the port, or make it listen only at its own addresses"
LISTENERS = BackgroundWork("service-listeners", "some ports of Services are not served on this machine", FREE_THE_PORT)
ESSENTIAL_LISTENERS = {
    API_SERVICE: BackgroundWork(
        "api-listener",
        "pods cannot reach the API server at the Service kubernetes",
        FREE_THE_PORT,
        min_failures=1,
        min_seconds=0,
    ),
    DNS_SERVICE: BackgroundWork(
        "dns-forwarder", "pods cannot reach cluster DNS", FREE_THE_PORT, min_failures=1, min_seconds=0
    ),
}
"""These failures are shown at once, so that ``podium up`` names them."""


class ListenFailureRecorder:
    """Records an Event when a port of a Service cannot be opened, and another when the failure has ended."""

    def __init__(self, services: Cache, recorder: EventRecorder, clock: Clock) -> None:
        self._services = services
        self._recorder = recorder
        self._clock = clock
        self._reported_failures: dict[Frontend, tuple[ListenFailure, float]] = {}
        """The failures for which an Event was recorded, and when, so that not every retry records it again."""

    def record_failures(self, failures: Sequence[ListenFailure]) -> None:
        """``failures`` are all current failures."""
        for failure in failures:
            self._record_failure(failure)
        for frontend in self._reported_failures.keys() - {failure.service_port.frontend for failure in failures}:
            self._record_end_of_failure(self._reported_failures.pop(frontend)[0])

    def _record_failure(self, failure: ListenFailure) -> None:
        frontend = failure.service_port.frontend
        view = self._services.get_key(failure.service_port.service)
        if view is None or (
            failure.errno == errno.EADDRNOTAVAIL and frontend.address in load_balancer_addresses(view.object)
        ):
            return  # This machine need not have the load balancer's address: kernel rules forward the traffic for it.
        if failure.errno == errno.ENOTCONN:
            return  # The network container is starting. If that fails, the log says why.
        reported, reported_at = self._reported_failures.get(frontend, (None, 0.0))
        now = self._clock.monotonic()
        if reported is None or reported.reason != failure.reason or now - reported_at >= REPEAT_EVENT_SECONDS:
            self._reported_failures[frontend] = failure, now
            involved = build_involved_object(SERVICES, view)
            text = "; ".join(filter(None, (describe_failure(failure), choose_remedy(failure))))
            self._recorder.event(involved, WARNING, "ListenFailed", text, action="Listening")

    def _record_end_of_failure(self, failure: ListenFailure) -> None:
        if (view := self._services.get_key(failure.service_port.service)) is not None:
            text = f"no longer fails to listen on {describe_frontend(failure.service_port.frontend)}"
            self._recorder.event(
                build_involved_object(SERVICES, view), NORMAL, "ListenFailureEnded", text, action="Listening"
            )


def report_blocked_ports(failures: Sequence[ListenFailure]) -> None:
    """Report the ports that another program uses. Other failures are usual, as at the address of another machine."""
    first_failures: dict[BackgroundWork, ListenFailure] = {}
    for failure in failures:
        if failure.errno == errno.EADDRINUSE:
            first_failures.setdefault(ESSENTIAL_LISTENERS.get(failure.service_port.service, LISTENERS), failure)
    for work in (LISTENERS, *ESSENTIAL_LISTENERS.values()):
        if blocked := first_failures.get(work):
            cause = f"{blocked.service_port.service}: {describe_failure(blocked)}"
            work.report_failure(cause, remedy=choose_remedy(blocked))
        else:
            work.report_success()


def describe_failure(failure: ListenFailure) -> str:
    reason = os.strerror(failure.errno) if failure.errno in (errno.EADDRINUSE, errno.EACCES) else failure.reason
    return f"cannot listen on {describe_frontend(failure.service_port.frontend)}: {reason}"


def describe_frontend(frontend: Frontend) -> str:
    return f"{frontend.protocol} {format_url_host(frontend.address)}:{frontend.port}"


def choose_remedy(failure: ListenFailure) -> str:
    """What the user can do about a failure; "" if the failure has no usual cause."""
    port = failure.service_port
    has_fixed_port = port.service in ESSENTIAL_LISTENERS
    if failure.errno == errno.EACCES:
        allow_port = f"run `sysctl net.ipv4.ip_unprivileged_port_start={port.frontend.port}` as root"
        return allow_port if has_fixed_port else f"give the Service a port above 1023, or {allow_port}"
    if failure.errno != errno.EADDRINUSE:
        return ""
    if port.external is not None and port.external.is_node_port:
        return "stop the program that uses the port, or give the Service another nodePort"
    remedies = [FREE_THE_PORT]
    if not has_fixed_port:
        remedies.append("give the Service another port")
    if is_routable(port.frontend.address):
        remedies.append("run the daemon as root with working nftables, where a Service takes no port")
    return "; or ".join(remedies)

"""The cluster that runs beside a command, in a thread of the same process.

Only that thread imports what the cluster needs, so that the command starts at once.
"""

import threading
from collections.abc import Callable, Mapping, MutableMapping
from typing import TYPE_CHECKING, Any

from orchestrator.cluster.early_listener import EarlyListener
from orchestrator.kubelet.runtime.notices import Findings

if TYPE_CHECKING:
    from orchestrator.embedding.blocking import BlockingCluster


class BackgroundCluster:
    """Starts a cluster with ``options`` behind ``listener``. ``on_failure`` is called if that fails; ``failure`` says
    why.

    ``started`` is set in either case.
    """

    def __init__(self, listener: EarlyListener, options: Mapping[str, Any], *, on_failure: Callable[[], None]) -> None:
        self.failure = ""
        self.started = threading.Event()
        self._options = {**options, "serve": listener}
        self._on_failure = on_failure
        self._cluster: BlockingCluster | None = None
        threading.Thread(target=self._start_cluster, name="podium test", daemon=True).start()

    def _start_cluster(self) -> None:
        try:
            log_errors_only()
            from orchestrator.embedding import Cluster

            clock = "auto" if self._options["clock"] == "virtual" else self._options["clock"]
            self._cluster = Cluster.start(**{**self._options, "clock": clock})
        except Exception as error:  # Report every kind of error, or the command would wait for ever.
            self.failure = f"{type(error).__name__}: {error}"
            self._on_failure()
        finally:
            self.started.set()

    def read_findings(self) -> Findings:
        """End all faults, and return the notices of the cluster."""
        if self._cluster is None:
            return Findings([], [])
        from orchestrator.embedding.verbs import get_runtime

        runtime = get_runtime(self._cluster.cluster)

        async def end_faults() -> Findings:
            runtime.end_faults()
            return runtime.record.read_findings()

        return self._cluster.call(end_faults())

    def report(self) -> list[tuple[str, str]]:
        """The cluster's state as pairs of title and text; empty if no client has used the cluster."""
        if self._cluster is None:  # The cluster's thread may be importing the modules below, which could deadlock.
            return []
        from orchestrator.embedding.verbs import get_runtime

        server = get_runtime(self._cluster.cluster).http_server
        if server is None or not server.requests:
            return []
        from orchestrator.testing.failure import build_overview

        return self._cluster.call(build_overview(self._cluster.cluster))  # type: ignore[arg-type]


def log_errors_only() -> None:
    """Keep the output of the command free of what the cluster logs about itself."""
    from orchestrator.daemon.log.setup import configure_logging

    configure_logging()  # Call this before importing structlog: it keeps structlog from importing rich.
    import logging

    import structlog

    def drop_kill_events(logger: Any, method: str, event: MutableMapping[str, Any]) -> MutableMapping[str, Any]:
        if event.get("reason") == "killed":  # An injected fault killed the actor.
            raise structlog.DropEvent
        return event

    structlog.configure(
        processors=[drop_kill_events, *structlog.get_config()["processors"]],
        wrapper_class=structlog.make_filtering_bound_logger(logging.ERROR),
    )

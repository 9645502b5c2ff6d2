"""Lets an operator that uses prometheus_client start again in the same process."""

import sys
from contextlib import ExitStack, suppress
from typing import Any

from orchestrator.testing.isolation.patching import replace_attribute
from orchestrator.testing.operators.imports import get_globals


def isolate_metrics(cleanup: ExitStack, library: Any) -> None:
    """When ``cleanup`` closes, restore the library's registry and stop the servers that were started until then."""
    start_server = library.start_http_server

    def start_http_server(*arguments: Any, **options: Any) -> Any:
        server, thread = start_server(*arguments, **options)
        cleanup.callback(server.server_close)
        cleanup.callback(server.shutdown)
        return server, thread

    if start_server is library.exposition.start_http_server:  # Otherwise, the test has replaced it.
        replace_attribute(cleanup, library, "start_http_server", start_http_server)
    for name in ("_collector_to_names", "_names_to_collectors"):
        if hasattr(library.REGISTRY, name):
            replace_attribute(cleanup, library.REGISTRY, name, dict(getattr(library.REGISTRY, name)))


def unregister_metrics(modules: set[str]) -> None:
    """Let ``modules`` run again: prometheus_client refuses a second metric of the same name."""
    if metrics := sys.modules.get("prometheus_client.metrics"):
        for value in (value for module in modules for value in get_globals(module).values()):
            if issubclass(type(value), metrics.MetricWrapperBase):
                with suppress(KeyError):
                    metrics.REGISTRY.unregister(value)

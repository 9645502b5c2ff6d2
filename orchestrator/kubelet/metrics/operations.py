"""Counts and times the operations of a container runtime."""

import functools
from collections.abc import Awaitable, Callable
from typing import Any

from orchestrator.kubelet.metrics.definitions import RUNTIME_DURATION, RUNTIME_ERRORS, RUNTIME_OPERATIONS

OPERATION_TYPES = {
    "create_sandbox": "run_podsandbox",
    "stop_sandbox": "stop_podsandbox",
    "remove_pod": "remove_podsandbox",
    "observe": "podsandbox_status",
    "pods": "list_podsandbox",
    "create_container": "create_container",
    "start_container": "start_container",
    "stop_container": "stop_container",
    "kill_container": "stop_container",
    "remove_container": "remove_container",
    "resize_container": "update_container",
    "resize_pod": "update_podsandbox_resources",
    "collect_stats": "list_container_stats",
    "exec": "exec_sync",
    "open_exec": "exec",
    "attach": "attach",
    "images": "list_images",
    "remove_image": "remove_image",
    "ensure_image": "ensure_image",  # The runtime decides whether it pulls. Kubernetes has no such operation.
}
"""The label ``operation_type`` of each measured method, which is the name that Kubernetes gives the operation."""


def add_measurement(method: Callable[..., Awaitable[Any]], operation_type: str) -> Callable[..., Awaitable[Any]]:
    @functools.wraps(method)
    async def call_and_measure(*arguments: Any, **options: Any) -> Any:
        RUNTIME_OPERATIONS.add(operation_type)
        with RUNTIME_DURATION.measure(operation_type):
            try:
                return await method(*arguments, **options)
            except Exception:
                RUNTIME_ERRORS.add(operation_type)
                raise

    return call_and_measure

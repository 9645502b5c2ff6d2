"""One cluster for many tests: it runs in its own thread, and each test gets a namespace of its own."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Coroutine
from concurrent.futures import Future
from pathlib import Path
from typing import Any

from actors.testing import DeterministicLoop
from orchestrator.embedding.blocking import BlockingCluster
from orchestrator.embedding.remote import CrossLoopProxy

NAMESPACED_VERBS = frozenset(("apply", "get", "find", "list", "delete", "wait"))
"""Verbs whose default namespace is the test's."""


async def _await_thread_future(future: Future[Any]) -> Any:
    if isinstance(asyncio.get_running_loop(), DeterministicLoop):
        return future.result()  # A deterministic loop cannot await a thread, so this blocks.
    return await asyncio.wrap_future(future)


class NamespacedCluster:
    """The verbs of ``Cluster`` in one namespace: awaitable ones for an async test, blocking ones otherwise."""

    def __init__(self, blocking: BlockingCluster, namespace: str, *, awaited: bool, folder: Path | None = None) -> None:
        self._blocking = blocking
        blocking.cluster.folder = folder  # Sharing this setting is safe, because tests run one at a time.
        self._is_async = awaited
        self.namespace = namespace
        self.client = CrossLoopProxy(blocking.cluster.client, self._run_on_cluster_loop)
        self.faults = CrossLoopProxy(blocking.cluster.faults, self._run_on_cluster_loop)
        blocking.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}})
        blocking.wait("serviceaccount/default", "exists", namespace=namespace)

    def __getattr__(self, name: str) -> Any:
        verb = getattr(self._blocking.cluster, name)
        if not inspect.iscoroutinefunction(verb):
            return verb

        def call_in_namespace(*args: Any, **options: Any) -> Any:
            if name in NAMESPACED_VERBS:
                options.setdefault("namespace", self.namespace)
            return self._run_on_cluster_loop(verb(*args, **options))

        return call_in_namespace

    def _run_on_cluster_loop(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        """Run ``coroutine`` on the cluster's loop; the result is an awaitable for an async test."""
        future = asyncio.run_coroutine_threadsafe(coroutine, self._blocking.cluster.system.loop)
        return _await_thread_future(future) if self._is_async else future.result()

    def kubeconfig(self) -> str:
        """A kubeconfig whose default namespace is the test's."""
        return self._blocking.kubeconfig(namespace=self.namespace)

    def delete_own_namespace(self) -> None:
        """Delete the namespace without waiting until it is gone."""
        self._blocking.delete("namespace", self.namespace)

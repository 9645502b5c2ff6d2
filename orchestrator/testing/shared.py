"""One cluster for many tests: it runs in its own thread, and each test gets a namespace of its own."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from concurrent.futures import Future
from pathlib import Path
from typing import Any

from actors.testing import DeterministicLoop
from orchestrator.embedding.blocking import BlockingCluster
from orchestrator.embedding.remote import Remote

NAMESPACED = frozenset(("apply", "get", "find", "list", "delete", "wait"))
"""Verbs whose default namespace is the test's."""


async def _awaited(future: Future[Any]) -> Any:
    if isinstance(asyncio.get_running_loop(), DeterministicLoop):
        return future.result()  # A deterministic loop cannot await a thread, so this blocks.
    return await asyncio.wrap_future(future)


class Tenant:
    """The verbs of ``Cluster`` in one namespace: awaitable ones for an async test, blocking ones otherwise."""

    def __init__(self, blocking: BlockingCluster, namespace: str, *, awaited: bool, folder: Path | None = None) -> None:
        self._blocking = blocking
        blocking.cluster.folder = folder  # Sharing this setting is safe, because tests run one at a time.
        self._awaited = awaited
        self.namespace = namespace
        self.client = Remote(blocking.cluster.client, self._run)
        self.faults = Remote(blocking.cluster.faults, self._run)
        blocking.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}})
        blocking.wait("serviceaccount/default", "exists", namespace=namespace)

    def __getattr__(self, name: str) -> Any:
        verb = getattr(self._blocking.cluster, name)
        if not asyncio.iscoroutinefunction(verb):
            return verb

        def call(*args: Any, **options: Any) -> Any:
            if name in NAMESPACED:
                options.setdefault("namespace", self.namespace)
            return self._run(verb(*args, **options))

        return call

    def _run(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        """Run ``coroutine`` on the cluster's loop; the result is an awaitable for an async test."""
        future = asyncio.run_coroutine_threadsafe(coroutine, self._blocking.cluster.system.loop)
        return _awaited(future) if self._awaited else future.result()

    def kubeconfig(self) -> str:
        """A kubeconfig whose default namespace is the test's."""
        return self._blocking.kubeconfig(namespace=self.namespace)

    def leave(self) -> None:
        """Delete the namespace without waiting until it is gone."""
        self._blocking.delete("namespace", self.namespace)

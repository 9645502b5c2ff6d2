"""Tests of ``limits.py``: kopf registers its webhooks itself, and the cluster calls them."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import kopf
import pytest

from podium import BlockingCluster, StatusError

pytestmark = pytest.mark.cluster(nodes=0)

USUAL, HANDLERS = kopf.get_default_registry(), kopf.OperatorRegistry()
kopf.on.login(registry=HANDLERS)(kopf.login_with_kubeconfig)
kopf.set_default_registry(HANDLERS)  # other operators in this process do not get these handlers
import limits  # noqa: E402

kopf.set_default_registry(USUAL)
NAME = "limits.example.com"


@pytest.fixture
def operator(cluster: BlockingCluster, kubeconfig: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setenv("KUBECONFIG", str(kubeconfig))
    settings, serving, stop = kopf.OperatorSettings(), cluster.webhooks(), threading.Event()
    settings.admission.managed = NAME
    settings.admission.server = kopf.WebhookServer(
        addr=serving.host,
        port=serving.port,
        certfile=serving.certfile,
        pkeyfile=serving.keyfile,
        cafile=serving.cafile,
    )
    life = kopf.operator(registry=HANDLERS, settings=settings, clusterwide=True, standalone=True, stop_flag=stop)
    with ThreadPoolExecutor(1, "operator") as threads:
        ended = threads.submit(asyncio.run, life)
        try:
            for kind in ("mutating", "validating"):
                cluster.wait(f"{kind}webhookconfigurations/{NAME}", lambda found: bool(found and found.get("webhooks")))
            yield
        finally:
            stop.set()
            ended.result()


def config_map(name: str, keys: int) -> dict[str, Any]:
    metadata = {"name": name, "labels": limits.WATCHED}
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": metadata,
        "data": {f"key-{n}": "" for n in range(keys)},
    }


def test_the_cluster_calls_the_operators_webhooks(cluster: BlockingCluster, operator: None) -> None:
    (made,) = cluster.apply(config_map("small", 1))
    assert made.metadata.annotations[limits.OWNER]
    with pytest.raises(StatusError, match="denied the request: expected at most 10 keys, found 11") as refused:
        cluster.apply(config_map("large", 11))
    assert refused.value.code == 422
    assert cluster.find("configmap/large") is None

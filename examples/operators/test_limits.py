"""Tests of ``limits.py``: kopf registers its webhooks itself, and the cluster calls them."""

from typing import Any

import pytest

from podium import BlockingCluster, StatusError

pytestmark = pytest.mark.cluster(nodes=0)

OWNER = "example.com/owner"
WATCHED = {"example.com/limited": "yes"}


def config_map(name: str, keys: int) -> dict[str, Any]:
    metadata = {"name": name, "labels": WATCHED}
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": metadata,
        "data": {f"key-{n}": "" for n in range(keys)},
    }


def test_the_cluster_calls_the_operators_webhooks(cluster: BlockingCluster, beside: Any) -> None:
    beside.kopf("limits.py")
    (made,) = cluster.apply(config_map("small", 1))
    assert made.metadata.annotations[OWNER]
    with pytest.raises(StatusError, match="denied the request: expected at most 10 keys, found 11") as refused:
        cluster.apply(config_map("large", 11))
    assert refused.value.code == 422
    assert cluster.find("configmap/large") is None

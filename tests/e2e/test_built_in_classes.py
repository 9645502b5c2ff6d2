"""The StorageClass ``local-path`` of a daemon."""

import pytest

from tests.e2e.daemon import Daemon
from tests.e2e.space import NamespaceClient
from tests.e2e.workloads import pod, shell

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]
CLAIM = """{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data},
  spec: {storageClassName: local-path, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}"""


@pytest.mark.parametrize("options", [(), ("--place", "controllers=worker")])
def test_a_pod_writes_to_a_local_path_claim_and_a_deleted_default_class_returns(newest_kubectl, tmp_path, options):
    daemon = Daemon(tmp_path, "process", newest_kubectl)
    daemon.up(*options)
    try:
        space = NamespaceClient(daemon, "shop")
        space("apply", "-f", "-", stdin=CLAIM)
        writer = shell(
            "process", "touch $PODIUM_ROOT/data/a; sleep 600", volumeMounts=[{"name": "data", "mountPath": "/data"}]
        )
        space.apply(pod("writer", writer, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]))
        space.wait("the file", lambda: list(tmp_path.glob("claims/shop-data-*/a")))
        daemon.kubectl("delete", "storageclass", "standard")
        daemon.down("--grace-period", "1")
        daemon.up(*options)
        assert [item["metadata"]["name"] for item in daemon.json("get", "sc")["items"]] == ["local-path", "standard"]
    finally:
        daemon.down("--grace-period", "1")

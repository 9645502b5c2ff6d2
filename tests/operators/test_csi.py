"""The sidecars of CSI drivers as released, with the driver of these tests."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

pytest.importorskip("grpclib")

from tests.csi.driver import NAME
from tests.csi.manifests import csi_driver, daemon_set, driver_pod
from tests.e2e.daemon import Daemon
from tests.e2e.images import IMAGE
from tests.e2e.space import NamespaceClient
from tests.operators.building import GoModule, import_image

pytestmark = pytest.mark.operators
SOURCE = "github.com/kubernetes-csi"
SNAPSHOTS = GoModule(f"{SOURCE}/external-snapshotter/v8", "v8.7.1")
KINDS = GoModule(f"{SOURCE}/external-snapshotter/client/v8", "v8.7.0")
SIDECARS = {
    "csi-provisioner": (GoModule(f"{SOURCE}/external-provisioner/v6", "v6.4.1"), "deploy/kubernetes/rbac.yaml"),
    "csi-attacher": (GoModule(f"{SOURCE}/external-attacher/v4", "v4.13.1"), "deploy/kubernetes/rbac.yaml"),
    "csi-resizer": (GoModule(f"{SOURCE}/external-resizer/v2", "v2.3.1"), "deploy/kubernetes/rbac.yaml"),
    "csi-snapshotter": (SNAPSHOTS, "deploy/kubernetes/csi-snapshotter/rbac-csi-snapshotter.yaml"),
}
OPTIONS = {"csi-provisioner": ("--enable-capacity", "--extra-create-metadata", "--capacity-ownerref-level=-1")}
GROUP = "snapshot.storage.k8s.io"
SECONDS = 120


@pytest.fixture(scope="module", autouse=True)
def driver(cluster: Daemon, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """The driver with its sidecars, the snapshot controller and a StorageClass. Yields the folder of the volumes."""
    folder = tmp_path_factory.mktemp("driver")
    install_snapshots(cluster)
    sidecars, bindings = [], []
    for name, (module, rules) in SIDECARS.items():
        import_image(f"{name}:{module.version}", module.program(f"cmd/{name}"), user="0")
        text = (module.folder() / rules).read_text()
        cluster.apply(text)
        bindings += [
            bind_to_driver(manifest)
            for manifest in yaml.safe_load_all(text)
            if manifest and manifest["kind"].endswith("Binding")
        ]
        sidecars.append(sidecar(name, module.version))
    account = {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "driver"}}
    template = driver_pod(folder, *sidecars)
    template["spec"]["serviceAccountName"] = "driver"
    manifests = [account, *bindings, csi_driver(storageCapacity=True), daemon_set(template), *class_manifests()]
    cluster.apply(yaml.safe_dump_all(manifests))
    cluster.kubectl("rollout", "status", "daemonset/driver", f"--timeout={SECONDS}s", timeout=SECONDS + 10)
    yield folder
    cluster.kubectl("delete", "daemonset", "driver")


def install_snapshots(cluster: Daemon) -> None:
    for file in sorted((KINDS.folder() / "config/crd").glob(f"{GROUP}_*.yaml")):
        cluster.kubectl("apply", "-f", str(file))
    folder = SNAPSHOTS.folder() / "deploy/kubernetes/snapshot-controller"
    setup = (folder / "setup-snapshot-controller.yaml").read_text()
    [deployment] = [manifest for manifest in yaml.safe_load_all(setup) if manifest]
    name = deployment["spec"]["template"]["spec"]["containers"][0]["image"]
    import_image(name, SNAPSHOTS.program("cmd/snapshot-controller"))
    cluster.apply((folder / "rbac-snapshot-controller.yaml").read_text())
    cluster.apply(setup)


def bind_to_driver(binding: dict[str, Any]) -> dict[str, Any]:
    """The same permissions for the account of the driver's pod."""
    subject = {"kind": "ServiceAccount", "name": "driver", "namespace": "default"}
    metadata = {**binding["metadata"], "name": f"driver-{binding['metadata']['name']}"}
    return {**binding, "metadata": metadata, "subjects": [subject]}


def sidecar(name: str, version: str) -> dict[str, Any]:
    fields = {"POD_NAME": "metadata.name", "NAMESPACE": "metadata.namespace"}
    return {
        "name": name,
        "image": f"{name}:{version}",
        "args": ["--csi-address=/csi/csi.sock", "--v=5", *OPTIONS.get(name, ())],
        "env": [{"name": key, "valueFrom": {"fieldRef": {"fieldPath": path}}} for key, path in fields.items()],
        "volumeMounts": [{"name": f"var-lib-kubelet-plugins-{NAME.replace('.', '-')}", "mountPath": "/csi"}],
    }


def class_manifests() -> list[dict[str, Any]]:
    storage = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "directories"}}
    snapshots = {"apiVersion": f"{GROUP}/v1", "kind": "VolumeSnapshotClass", "metadata": {"name": "directories"}}
    return [
        {
            **storage,
            "provisioner": NAME,
            "volumeBindingMode": "WaitForFirstConsumer",
            "allowVolumeExpansion": True,
        },
        {**snapshots, "driver": NAME, "deletionPolicy": "Delete"},
        {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "VolumeAttributesClass",
            "metadata": {"name": "gold"},
            "driverName": NAME,
            "parameters": {"tier": "gold"},
        },
    ]


def claim(**spec: Any) -> dict[str, Any]:
    resources = {"requests": {"storage": "1Gi"}}
    return {"accessModes": ["ReadWriteOnce"], "storageClassName": "directories", "resources": resources, **spec}


def stateful_set(name: str, script: str, **spec: Any) -> dict[str, Any]:
    container = {
        "name": "main",
        "image": IMAGE,
        "command": ["sh", "-c", f"{script}; sleep 100000"],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    pod = {"containers": [container], "terminationGracePeriodSeconds": 0, "securityContext": {"fsGroup": 1001}}
    return {
        "apiVersion": "apps/v1",
        "kind": "StatefulSet",
        "metadata": {"name": name},
        "spec": {
            "serviceName": name,
            "selector": {"matchLabels": {"app": name}},
            "template": {"metadata": {"labels": {"app": name}}, "spec": pod},
            "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim(**spec)}],
        },
    }


def wait_for_rollout(space: NamespaceClient, name: str) -> None:
    space("rollout", "status", f"statefulset/{name}", f"--timeout={SECONDS}s", timeout=SECONDS + 10)


def test_a_stateful_set_writes_moves_grows_and_is_restored(space: NamespaceClient, driver: Path) -> None:
    space.apply(stateful_set("db", "echo row >> /data/rows"))
    wait_for_rollout(space, "db")
    volume = space.json("get", "pvc", "data-db-0")["spec"]["volumeName"]
    [attached] = [
        attachment
        for attachment in space.json("get", "volumeattachments")["items"]
        if attachment["spec"]["source"]["persistentVolumeName"] == volume
    ]
    assert attached["status"]["attached"]
    space("delete", "pod", "db-0")
    wait_for_rollout(space, "db")
    assert space.exec("db-0", "cat /data/rows").split() == ["row", "row"]

    larger = {"spec": {"resources": {"requests": {"storage": "2Gi"}}, "volumeAttributesClassName": "gold"}}
    space("patch", "pvc", "data-db-0", "--type=merge", "-p", json.dumps(larger))
    space.wait("the size", lambda: get_claim_status(space)["capacity"]["storage"] == "2Gi", SECONDS)
    space.wait("the class", lambda: get_claim_status(space).get("currentVolumeAttributesClassName") == "gold", SECONDS)
    handle = space.json("get", "pv", volume)["spec"]["csi"]["volumeHandle"]
    assert json.loads((driver / f"{handle}.json").read_text()) == {"size": 2 * 2**30, "tier": "gold"}

    source = {"volumeSnapshotClassName": "directories", "source": {"persistentVolumeClaimName": "data-db-0"}}
    space.apply({"apiVersion": f"{GROUP}/v1", "kind": "VolumeSnapshot", "metadata": {"name": "monday"}, "spec": source})
    space(
        "wait",
        "--for=jsonpath={.status.readyToUse}=true",
        "volumesnapshot/monday",
        f"--timeout={SECONDS}s",
        timeout=130,
    )
    space.exec("db-0", "rm /data/rows")
    restored = {"apiGroup": GROUP, "kind": "VolumeSnapshot", "name": "monday"}
    space.apply(stateful_set("old", "true", dataSource=restored, resources={"requests": {"storage": "2Gi"}}))
    wait_for_rollout(space, "old")
    assert space.exec("old-0", "cat /data/rows").split() == ["row", "row"]

    space("delete", "statefulset", "db", "old")
    space("delete", "pvc", "--all", f"--timeout={SECONDS}s", timeout=SECONDS + 10)
    space.wait("deleted volumes", lambda: not list((driver / "volumes").iterdir()), SECONDS)
    assert space.json("get", "volumeattachments")["items"] == []


def get_claim_status(space: NamespaceClient) -> dict[str, Any]:
    status: dict[str, Any] = space.json("get", "pvc", "data-db-0")["status"]
    return status

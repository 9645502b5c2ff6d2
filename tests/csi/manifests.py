"""The driver of the tests as a pod, with the mounts that manifests of CSI drivers ask for."""

import sys
from pathlib import Path
from typing import Any

from tests.csi.driver import NAME
from tests.e2e.images import IMAGE

ROOT = Path(__file__).parents[2]
KUBELET = "/var/lib/kubelet"
SYSTEM_DIRECTORIES = ("/usr", "/lib", "/lib64")
"""The directories of this machine that its Python needs."""

Object = dict[str, Any]


def driver_pod(folder: Path, *sidecars: Object) -> Object:
    """A template that runs the driver with the Python of the tests, beside the containers ``sidecars``. ``folder`` has
    its volumes."""
    python = {
        str(path) for path in (ROOT, Path(sys.prefix), Path(sys.base_prefix)) if not _is_in_system_directory(path)
    }
    mounts = [
        *(_build_mount(path, readOnly=True) for path in (*SYSTEM_DIRECTORIES, *sorted(python)) if Path(path).exists()),
        _build_mount(str(folder)),
        _build_mount(f"{KUBELET}/plugins/{NAME}", "/csi"),
        _build_mount(f"{KUBELET}/plugins_registry", "/registration"),
        _build_mount(f"{KUBELET}/pods", mountPropagation="Bidirectional"),
        _build_mount(f"{KUBELET}/plugins", mountPropagation="Bidirectional"),
    ]
    sockets = ["/csi/csi.sock", f"/registration/{NAME}.sock"]
    driver = {
        "name": "driver",
        "image": IMAGE,
        "command": [sys.executable, "-m", "tests.csi.driver", "--folder", str(folder), "--node", "$(NODE)"],
        "args": ["--socket", *sockets],
        "env": [
            {"name": "NODE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}},
            {"name": "PYTHONPATH", "value": str(ROOT)},
            {"name": "PYTHONDONTWRITEBYTECODE", "value": "1"},
            {"name": "PATH", "value": "/usr/sbin:/usr/bin:/bin"},
        ],
        "securityContext": {"privileged": True},
        "volumeMounts": [{key: value for key, value in mount.items() if key != "path"} for mount in mounts],
    }
    volumes = [
        {"name": mount["name"], "hostPath": {"path": mount["path"], "type": "DirectoryOrCreate"}} for mount in mounts
    ]
    return {
        "metadata": {"labels": {"app": "driver"}},
        "spec": {"containers": [driver, *sidecars], "volumes": volumes, "terminationGracePeriodSeconds": 1},
    }


def _is_in_system_directory(path: Path) -> bool:
    return any(path.is_relative_to(directory) for directory in SYSTEM_DIRECTORIES)


def _build_mount(path: str, mount_path: str = "", **options: Any) -> Object:
    name = path.strip("/").lower().replace("/", "-").replace(".", "-").replace("_", "-")[-60:].strip("-")
    return {"name": name, "path": path, "mountPath": mount_path or path, **options}


def csi_driver(**spec: Any) -> Object:
    spec = {
        "volumeLifecycleModes": ["Persistent", "Ephemeral"],
        "podInfoOnMount": True,
        "fsGroupPolicy": "File",
        **spec,
    }
    return {"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": {"name": NAME}, "spec": spec}


def daemon_set(template: Object) -> Object:
    spec = {"selector": {"matchLabels": template["metadata"]["labels"]}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "driver"}, "spec": spec}

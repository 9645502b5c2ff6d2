"""Counts the volumes of a node and times their mounts, by the names that their plugins have in Kubernetes."""

from collections.abc import Iterable

from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.metrics.definitions import STORAGE_DURATION, VOLUMES

DESIRED, ACTUAL = "desired_state_of_world", "actual_state_of_world"
LOCAL_PLUGIN, NFS_PLUGIN, CSI_PLUGIN = "kubernetes.io/local-volume", "kubernetes.io/nfs", "kubernetes.io/csi"
UNKNOWN_PLUGIN = "N/A"
"""The plugin of a claim until its volume is mounted."""
PLUGINS = {
    "configMap": "kubernetes.io/configmap",
    "secret": "kubernetes.io/secret",
    "downwardAPI": "kubernetes.io/downward-api",
    "projected": "kubernetes.io/projected",
    "hostPath": "kubernetes.io/host-path",
    "emptyDir": "kubernetes.io/empty-dir",
    "nfs": NFS_PLUGIN,
    "csi": CSI_PLUGIN,
}


class VolumeMetrics:
    """Follows the volumes of one node. As in Kubernetes, image volumes do not count."""

    def __init__(self) -> None:
        self._plugins: dict[str, dict[tuple[str, str], str]] = {}
        """For each pod, the plugin of each volume, by the volume's name and the state in which it counts."""

    def add_desired_volumes(self, pod_uid: str, volumes: Iterable[Object]) -> None:
        for volume in volumes:
            if "image" not in volume and (volume["name"], DESIRED) not in self._plugins.get(pod_uid, ()):
                plugin = next((PLUGINS[kind] for kind in volume if kind in PLUGINS), UNKNOWN_PLUGIN)
                self._set_plugin(pod_uid, volume["name"], DESIRED, plugin)

    def record_mount(self, pod_uid: str, name: str, seconds: float, *, succeeded: bool, plugin: str = "") -> None:
        """``plugin`` is needed only if the pod's spec does not tell the plugin."""
        if (known_plugin := self._plugins.get(pod_uid, {}).get((name, DESIRED))) is None:
            return  # It is an image volume, or the pod has ended meanwhile.
        plugin = plugin or known_plugin
        STORAGE_DURATION.observe(seconds, plugin, "volume_mount", "success" if succeeded else "fail-unknown", "false")
        if succeeded:
            self._set_plugin(pod_uid, name, DESIRED, plugin)
            self._set_plugin(pod_uid, name, ACTUAL, plugin)

    def forget_pod(self, pod_uid: str) -> None:
        for (_, state), plugin in self._plugins.pop(pod_uid, {}).items():
            VOLUMES.add(plugin, state, amount=-1)

    def _set_plugin(self, pod_uid: str, name: str, state: str, plugin: str) -> None:
        plugins = self._plugins.setdefault(pod_uid, {})
        if (previous := plugins.get((name, state))) is not None:
            VOLUMES.add(previous, state, amount=-1)
        plugins[name, state] = plugin
        VOLUMES.add(plugin, state)

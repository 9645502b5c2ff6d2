"""The target of an autoscaler: its scale and its pods."""

from collections.abc import Iterable

import msgspec

from orchestrator.api.pod.selection import read_pod_selector
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import format_selector
from orchestrator.client.kinds import DEPLOYMENTS, REPLICASETS, REPLICATIONCONTROLLERS, STATEFULSETS, Kind, find_kind
from orchestrator.client.served_kinds import list_built_in_kinds, list_custom_kinds
from orchestrator.client.view import View

CACHED_TARGET_KINDS = (DEPLOYMENTS, REPLICASETS, STATEFULSETS, REPLICATIONCONTROLLERS)
"""Kinds whose scale is read from the cache. Writes carry the revision that was read, so a stale one is refused."""


class ScaleTarget(msgspec.Struct, frozen=True):
    """The scale of a workload; ``running`` is the number of its pods, ``revision`` that of the object."""

    replicas: int
    running: int
    selector: str
    revision: str = ""


def parse_scale(scale: Object) -> ScaleTarget:
    """Read an ``autoscaling/v1`` Scale."""
    status = scale.get("status") or {}
    replicas = (scale.get("spec") or {}).get("replicas", 0)
    revision = (scale.get("metadata") or {}).get("resourceVersion", "")
    return ScaleTarget(replicas, status.get("replicas", 0), status.get("selector", ""), revision)


def read_workload_scale(view: View) -> ScaleTarget:
    """Read the scale from a Deployment, ReplicaSet, StatefulSet or ReplicationController."""
    text = format_selector(selector) if (selector := read_pod_selector(view.spec)) else ""
    return ScaleTarget(view.spec.get("replicas", 0), view.status.get("replicas", 0), text, str(view.revision))


def resolve_target_kind(reference: Object, definitions: Iterable[View] = ()) -> Kind:
    """The kind that a reference names, built in or among the CustomResourceDefinitions ``definitions``.

    The plural of an unknown kind is guessed.
    """
    version, name = reference.get("apiVersion", "v1"), reference["kind"]
    built_in = find_kind(version, name)
    if built_in is not None:
        return built_in
    group, _, bare_version = version.rpartition("/")
    served_kinds = (*list_built_in_kinds(), *list_custom_kinds(definitions))
    served_kind = next((kind for kind in served_kinds if (kind.group, kind.kind) == (group, name)), None)
    return served_kind or Kind(group, bare_version, name.lower() + "s", name)


class SelectedPods:
    """Records which pods each autoscaler selects, to find autoscalers that share a pod."""

    def __init__(self) -> None:
        self._pods_by_autoscaler: dict[str, list[str]] = {}
        self._autoscalers_by_pod: dict[str, set[str]] = {}

    def record_pods(self, autoscaler_key: str, pods: Iterable[View]) -> set[str]:
        """Replace the pods of an autoscaler. Returns the keys of the other autoscalers that select any of the pods."""
        self.forget_autoscaler(autoscaler_key)
        pod_keys = self._pods_by_autoscaler[autoscaler_key] = [pod.key for pod in pods]
        rivals: set[str] = set()
        for pod_key in pod_keys:
            autoscalers = self._autoscalers_by_pod.setdefault(pod_key, set())
            rivals |= autoscalers
            autoscalers.add(autoscaler_key)
        return rivals

    def forget_autoscaler(self, autoscaler_key: str) -> None:
        for pod_key in self._pods_by_autoscaler.pop(autoscaler_key, ()):
            self._autoscalers_by_pod[pod_key].discard(autoscaler_key)
            if not self._autoscalers_by_pod[pod_key]:
                del self._autoscalers_by_pod[pod_key]

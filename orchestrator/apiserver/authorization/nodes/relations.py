"""The index from objects to the nodes that need them. Pure: ``feed`` updates it.

node <- pod <- Secret, ConfigMap, ServiceAccount, ResourceClaim, PersistentVolumeClaim
PersistentVolumeClaim <- PersistentVolume <- Secret
node <- VolumeAttachment, ResourceSlice, PodCertificateRequest
"""

from collections.abc import Iterable

from orchestrator.apimachinery.encoded import Object, decode_part
from orchestrator.apimachinery.meta import MIRROR
from orchestrator.apiserver.authorization.nodes.references import iter_pod_references, iter_volume_secrets
from orchestrator.apiserver.keys import object_key, resource_prefix, split_key
from orchestrator.client.nodes.joining import JOINED_NODES_CONFIGMAP, parse_removal_time
from orchestrator.pki.signing import BACKDATE_SECONDS
from orchestrator.store.protocol import Value

PODS = resource_prefix("", "pods")
VOLUMES = resource_prefix("", "persistentvolumes")
OF_NODES = {
    resource_prefix("storage.k8s.io", "volumeattachments"): "nodeName",
    resource_prefix("resource.k8s.io", "resourceslices"): "nodeName",
    resource_prefix("certificates.k8s.io", "podcertificaterequests"): "nodeName",
}
"""Kinds whose spec names their node, with the field."""
REMOVALS = object_key("", "configmaps", "kube-system", JOINED_NODES_CONFIGMAP)
FOLLOWED = (PODS, VOLUMES, *OF_NODES, REMOVALS)
"""The prefixes of all keys from which the index is made."""

ObjectId = tuple[str, str, str]
"""Resource, namespace and name of an object."""


class NodeRelations:
    """The index of which nodes need which objects. An object that is not in it belongs to no node."""

    def __init__(self) -> None:
        self._seen: dict[str, tuple[int, int]] = {}
        """For each key the revision that the index reflects, and a hash of the spec."""
        self._nodes: dict[ObjectId, dict[str, int]] = {}
        """For each object: the nodes that need it, each with the number of its pods that refer to the object."""
        self._pods: dict[str, tuple[str, tuple[ObjectId, ...]]] = {}
        """The node of each pod, and what the pod refers to."""
        self._claims: dict[str, ObjectId] = {}
        """The claim of each bound persistent volume."""
        self._secrets: dict[str, tuple[ObjectId, ...]] = {}
        """The Secrets of each bound persistent volume."""
        self._volumes: dict[ObjectId, set[str]] = {}
        """The volumes that refer to a Secret."""
        self._owners: dict[str, str] = {}
        """The node of each object whose spec names it, by key."""
        self._removed: dict[str, float] = {}
        """The deletion time of each deleted node that ran on another machine, by name."""

    def was_node_removed(self, node: str, since: float) -> bool:
        """Whether the node was deleted after it got its certificate, which is valid from ``since``."""
        return since + BACKDATE_SECONDS < self._removed.get(node, 0.0)

    def is_needed_by(self, node: str, object_id: ObjectId) -> bool:
        """Whether ``node`` needs the object at ``object_id``."""
        resource, _, name = object_id
        if resource == "persistentvolumes":
            claim = self._claims.get(name)
            return claim is not None and node in self._nodes.get(claim, ())
        if node in self._nodes.get(object_id, ()):
            return True
        return any(
            self.is_needed_by(node, ("persistentvolumes", "", volume)) for volume in self._volumes.get(object_id, ())
        )

    def has_pod(self, node: str, key: str) -> bool:
        """Whether the pod with this key is bound to ``node``."""
        return self._pods.get(key, ("",))[0] == node

    def owns(self, node: str, key: str) -> bool:
        """Whether the spec of the object with this key names ``node``."""
        return self._owners.get(key) == node

    def put(self, value: Value) -> None:
        """Index the object, unless a newer revision of it is already known."""
        revision, digest = self._seen.get(value.key, (0, 0))
        if revision >= value.mod_revision:
            return
        _, status, rest = value.parts
        new_digest = hash((rest, status if b"resourceClaim" in rest or b"ResourceClaim" in status else b""))
        self._seen[value.key] = value.mod_revision, new_digest
        if digest != new_digest:
            self._unindex_object(value.key)
            self._index_object(value)

    def drop(self, key: str, revision: int) -> None:
        """Forget a deleted object, unless a newer one of the same name is known."""
        if self._seen.get(key, (0, 0))[0] < revision:
            self._seen.pop(key, None)
            self._unindex_object(key)

    def drop_unlisted(self, prefix: str, keys: Iterable[str], revision: int) -> None:
        """After a list at ``revision``: forget the objects that it lacks."""
        listed_keys = set(keys)
        for key in [key for key in self._seen if key.startswith(prefix) and key not in listed_keys]:
            self.drop(key, revision + 1)

    def _index_object(self, value: Value) -> None:
        key = value.key
        if key.startswith(PODS):
            if value.fields.get("spec.nodeName"):
                self._index_pod(key, value)
            return
        if key == REMOVALS:
            data = decode_part(value.parts[2]).get("data") or {}
            self._removed = {node: parse_removal_time(text) for node, text in data.items()}
            return
        spec = decode_part(value.parts[2]).get("spec") or {}
        if key.startswith(VOLUMES):
            self._index_volume(split_key(key)[3], spec)
        elif node := spec.get("nodeName"):
            self._owners[key] = node

    def _index_pod(self, key: str, value: Value) -> None:
        _, _, namespace, name = split_key(key)
        metadata, status, rest = value.parts
        spec = decode_part(rest)["spec"]
        node = spec["nodeName"]
        places: tuple[ObjectId, ...] = ()
        # A node creates its own mirror pods, so their references must not grant it access.
        if MIRROR not in (decode_part(metadata).get("annotations") or {}):
            references = iter_pod_references(name, spec, decode_part(status))
            places = tuple({(resource, namespace, other) for resource, other in references if other})
        self._pods[key] = node, places
        for place in places:
            nodes = self._nodes.setdefault(place, {})
            nodes[node] = nodes.get(node, 0) + 1

    def _index_volume(self, name: str, spec: Object) -> None:
        claim = spec.get("claimRef")
        if not claim:
            return
        self._claims[name] = ("persistentvolumeclaims", claim.get("namespace", ""), claim.get("name", ""))
        secrets = tuple({("secrets", namespace, secret) for namespace, secret in iter_volume_secrets(spec) if secret})
        self._secrets[name] = secrets
        for place in secrets:
            self._volumes.setdefault(place, set()).add(name)

    def _unindex_object(self, key: str) -> None:
        if key.startswith(PODS):
            node, places = self._pods.pop(key, ("", ()))
            for place in places:
                nodes = self._nodes[place]
                nodes[node] -= 1
                if not nodes[node]:
                    del nodes[node]
                if not nodes:
                    del self._nodes[place]
        elif key.startswith(VOLUMES):
            name = split_key(key)[3]
            self._claims.pop(name, None)
            for place in self._secrets.pop(name, ()):
                self._volumes[place].discard(name)
                if not self._volumes[place]:
                    del self._volumes[place]
        elif key == REMOVALS:
            self._removed = {}
        else:
            self._owners.pop(key, None)

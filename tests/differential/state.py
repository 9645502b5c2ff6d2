"""Turns the objects of a scenario into a state that can be compared. Everything is compared except the following.

- Random and generated values are replaced: uids by the name of their object, template hashes by the tag of the
  template's image, the suffixes of generated names by ``*``, pod addresses, and times after the scenario's start.
- ``resourceVersion``, ``managedFields`` and ``generation`` are removed. ``observedGeneration`` says if it is current.
- The order of conditions and of endpoints is ignored.
- The spec of an object that the scenario itself writes is left to the comparison of API servers (``tests/oracle``).
- Of Events, only the object, type and reason count, because their number depends on retries.
- The message of the condition ``PodScheduled`` is removed, because it counts the nodes of all concurrent scenarios.
  The usage in a quota's refusal is removed, because concurrent creations are refused in random order.
- Nodes have no status, annotations or address ranges, which depend on the flags of the controller manager.
- While a DaemonSet may be partly updated, its pods do not show their nodes.
"""

from __future__ import annotations

import re
from collections import Counter
from typing import Any

import orjson

from orchestrator.apimachinery.timestamps import rfc3339
from tests.differential.scenario import Object

State = dict[str, Any]
"""Normalized objects by kind and name, and the value True for each Event."""
RETRY_LABEL = "example.com/retry"
KINDS_WITH_SPEC = ("Pod", "ReplicaSet", "Job", "PersistentVolumeClaim", "PersistentVolume", "Node")
"""The kinds whose spec is written by a controller."""
SUFFIX = "[bcdfghjklmnpqrstvwxz2456789]"
GENERATED_NAME = re.compile(rf"\b((?:web|kube-api-access)-(?:<\w+>-|\d+-)*){SUFFIX}{{5}}\b")
UID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z")
POD_ADDRESS = re.compile(r"10\.244\.\d+\.\d+")
QUOTA_USAGE = re.compile(r", used: [^\"]*")
REVISION = re.compile(r'"resourceVersion":"\d+"')


class Normalizer:
    """Remembers template hashes, because Events outlive the objects that explain them."""

    def __init__(self, began: float) -> None:
        self.began = rfc3339(began)
        self.tags_by_hash: dict[str, str] = {}
        self.names_by_uid: dict[str, str] = {}

    def normalize_state(self, objects: dict[str, list[Object]], *, hide_daemon_nodes: bool) -> State:
        self.learn_hashes(objects)
        stored = [(kind, obj) for kind, items in objects.items() if kind != "Event" for obj in items]
        stored = [(kind, obj) for kind, obj in stored if obj["metadata"]["name"] != "kube-root-ca.crt"]
        self.names_by_uid = {obj["metadata"]["uid"]: f"<{kind} {self.normalize_name(obj)}>" for kind, obj in stored}
        entries = [self.normalize_object(kind, obj, hide_daemon_nodes) for kind, obj in stored]
        state: State = {}
        counts: Counter[str] = Counter()
        for key, obj in sorted(entries, key=lambda entry: (entry[0], build_tie_breaker(entry[1]))):
            counts[key] += 1
            state[key if counts[key] == 1 else f"{key} #{counts[key]}"] = obj
        for event in objects["Event"]:
            about = event["involvedObject"]
            state[f"Event {about['kind']} {self.replace_names(about['name'])}: {event['type']} {event['reason']}"] = (
                True
            )
        return state

    def learn_hashes(self, objects: dict[str, list[Object]]) -> None:
        templates = [(obj, obj["spec"]["template"]) for obj in objects["ReplicaSet"]]
        templates += [(obj, obj["data"]["spec"]["template"]) for obj in objects["ControllerRevision"]]
        for obj, template in templates:
            if template_hash := obj["metadata"]["name"].partition("-")[2]:
                self.tags_by_hash[template_hash] = template["spec"]["containers"][0]["image"].partition(":")[2]

    def normalize_name(self, obj: Object) -> str:
        return self.replace_names(obj["metadata"]["name"])

    def replace_names(self, text: str) -> str:
        for template_hash, tag in self.tags_by_hash.items():
            text = text.replace(template_hash, f"<{tag}>")
        return GENERATED_NAME.sub(r"\1*", text)

    def normalize_object(self, kind: str, original: Object, hide_daemon_nodes: bool) -> tuple[str, Object]:
        text = self.replace_names(orjson.dumps(select_fields(kind, original)).decode())
        text = UID.sub(lambda match: self.names_by_uid.get(match[0], "<unknown uid>"), text)
        text = TIME.sub(lambda match: match[0] if match[0] < self.began else "<time>", text)
        text = REVISION.sub('"resourceVersion":"<revision>"', POD_ADDRESS.sub("<address>", QUOTA_USAGE.sub("", text)))
        obj: Object = orjson.loads(text)
        normalize_status(obj.get("status", {}), original["metadata"].get("generation"))
        if obj.get("endpoints"):
            obj["endpoints"].sort(key=build_canonical_text)
        key = f"{kind} {obj['metadata'].pop('name')}"
        if hide_daemon_nodes and "pod-template-generation" in obj["metadata"].get("labels", {}):
            hide_node(obj)
        if kind == "Pod" and key.endswith("*") and "nodeName" in obj["spec"]:
            key += f" on {obj['spec']['nodeName']}"
        return key, obj


def select_fields(kind: str, original: Object) -> Object:
    obj = {name: value for name, value in original.items() if name not in ("apiVersion", "kind")}
    ignored = ("uid", "namespace", "resourceVersion", "managedFields", "generation", "creationTimestamp")
    metadata = obj["metadata"] = {name: value for name, value in obj["metadata"].items() if name not in ignored}
    metadata["labels"] = {name: value for name, value in metadata.get("labels", {}).items() if name != RETRY_LABEL}
    if kind not in KINDS_WITH_SPEC:
        obj.pop("spec", None)
    if kind == "Node":
        metadata.pop("annotations", None)
        spec = {name: value for name, value in obj["spec"].items() if not name.startswith("podCIDR")}
        return {"metadata": metadata, "spec": spec}
    return obj


def normalize_status(status: Object, generation: int | None) -> None:
    conditions = {condition.pop("type"): condition for condition in status.get("conditions") or []}
    if conditions:
        status["conditions"] = conditions
    conditions.get("PodScheduled", {}).pop("message", None)
    for part in (status, *conditions.values()):
        if "observedGeneration" in part:
            part["observedGeneration"] = "current" if part["observedGeneration"] == generation else "outdated"


def hide_node(pod: Object) -> None:
    """Remove the node of a pod, and what the kubelets derive from the node."""
    pod["spec"] |= {"nodeName": "a node" if "nodeName" in pod["spec"] else "no node", "affinity": None}
    pod["status"].get("conditions", {}).get("Ready", {}).pop("lastTransitionTime", None)
    for container in pod["status"].get("containerStatuses", []):
        del container["restartCount"]


def build_tie_breaker(obj: Object) -> tuple[object, ...]:
    """Orders pods with the same key so that one difference does not change which pods are compared."""
    metadata, status = obj["metadata"], obj.get("status", {})
    image = obj.get("spec", {}).get("containers", [{}])[0].get("image", "")
    return image, "deletionTimestamp" in metadata, status.get("phase", ""), build_canonical_text(obj)


def build_canonical_text(value: object) -> bytes:
    return orjson.dumps(value, option=orjson.OPT_SORT_KEYS)

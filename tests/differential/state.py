"""Turns the objects of a scenario into a state that can be compared. Everything is compared except the following.

- Random and generated values are replaced: uids by the name of their object, template hashes by the tag of the
  template's image, the suffixes of generated names by ``*``, pod addresses, and times after the scenario's start.
- ``resourceVersion``, ``managedFields`` and ``generation`` are removed. ``observedGeneration`` says if it is current.
- The order of conditions and of endpoints is ignored.
- The spec of an object that the scenario itself writes is left to the comparison of API servers (``tests/oracle``).
- Of Events, only the object, type and reason count, because their number depends on retries. The state keeps the
  messages, so that a report shows them and ``known.txt`` can accept an Event for one cause only.
- The message of the condition ``PodScheduled`` is removed, because it counts the nodes of all concurrent scenarios.
  The usage in a quota's refusal is removed, because concurrent creations are refused in random order.
- A message that names the first of several pods does not show the pod. Kubernetes lists the pods of a budget in random
  order, and a Deployment keeps the message of whichever ReplicaSet reported a refusal first.
- While a Deployment has old and new pods, the reason ``NewReplicaSetCreated`` counts as ``ReplicaSetUpdated``. The
  first new pods are progress only if the controller has written a status between the new ReplicaSet and these pods.
- While a ``Recreate`` rollout waits for terminating pods, its progress is not shown. The loss of the old pods is
  progress only if the controller has seen some of these pods go before the others.
- Nodes have no status, annotations or address ranges, which depend on the flags of the controller manager.
- While a DaemonSet may be partly updated, its pods and their endpoints do not show their nodes.
"""

import re
from collections import Counter, defaultdict
from typing import Any

import orjson

from orchestrator.apimachinery.timestamps import rfc3339
from tests.differential.scenario import Object

State = dict[str, Any]
"""Normalized objects by kind and name, and the sorted messages of each Event."""
RETRY_LABEL = "example.com/retry"
KINDS_WITH_SPEC = ("Pod", "ReplicaSet", "Job", "PersistentVolumeClaim", "PersistentVolume", "Node")
"""The kinds whose spec is written by a controller."""
SUFFIX = "[bcdfghjklmnpqrstvwxz2456789]"
GENERATED_NAME = re.compile(rf"\b((?:web|kube-api-access)-(?:<\w+>-|\d+-)*){SUFFIX}{{5}}\b")
UID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z")
POD_ADDRESS = re.compile(r"10\.244\.\d+\.\d+")
QUOTA_USAGE = re.compile(r", used: [^\"]*")
FIRST_POD = re.compile(r'(?:(?<=^found no controllers for pod )|(?<=^pods ))"[^"]*"')
NODE_COUNT = re.compile(r"\b\d+(?:/\d+)?(?= node| Preemption| No preemption)")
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
        hide_daemon_nodes = hide_daemon_nodes and any(map(is_daemon, objects["Pod"]))
        entries = [self.normalize_object(kind, obj, hide_daemon_nodes) for kind, obj in stored]
        state: State = {}
        counts: Counter[str] = Counter()
        for key, obj in sorted(entries, key=lambda entry: (entry[0], build_tie_breaker(entry[1]))):
            counts[key] += 1
            state[key if counts[key] == 1 else f"{key} #{counts[key]}"] = obj
        return state | self.normalize_events(objects["Event"])

    def normalize_events(self, events: list[Object]) -> State:
        messages: defaultdict[str, set[str]] = defaultdict(set)
        for event in events:
            subject = f"{event['involvedObject']['kind']} {self.replace_names(event['involvedObject']['name'])}"
            message = self.replace_names(UID.sub("<uid>", QUOTA_USAGE.sub("", event.get("message", ""))))
            messages[f"Event {subject}: {event['type']} {event['reason']}"].add(NODE_COUNT.sub("N", message))
        return {key: sorted(texts) for key, texts in messages.items()}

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
        if kind in ("Deployment", "PodDisruptionBudget"):
            hide_first_pod(obj.get("status", {}))
        if kind == "Deployment":
            normalize_progress(obj["status"], original["spec"])
        if obj.get("endpoints"):
            for endpoint in obj["endpoints"] if hide_daemon_nodes else ():
                endpoint["nodeName"] = "a node"
            obj["endpoints"].sort(key=build_canonical_text)
        key = f"{kind} {obj['metadata'].pop('name')}"
        if hide_daemon_nodes and is_daemon(obj):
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


def hide_first_pod(status: Object) -> None:
    for condition in status.get("conditions", {}).values():
        if "message" in condition:
            condition["message"] = FIRST_POD.sub("<a pod>", condition["message"])


def normalize_progress(status: Object, spec: Object) -> None:
    condition = status.get("conditions", {}).get("Progressing", {})
    is_recreating = spec["strategy"]["type"] == "Recreate" and spec["replicas"] and not spec.get("paused")
    if condition and is_recreating and status.get("terminatingReplicas") and not status.get("replicas"):
        condition.clear()
    if condition.get("reason") == "NewReplicaSetCreated" and 0 < status.get("updatedReplicas", 0) < status["replicas"]:
        name = condition["message"].removeprefix("Created new replica set ")
        condition |= {"reason": "ReplicaSetUpdated", "message": f"ReplicaSet {name} is progressing."}


def is_daemon(obj: Object) -> bool:
    return "pod-template-generation" in obj["metadata"].get("labels", {})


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

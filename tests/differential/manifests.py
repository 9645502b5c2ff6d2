"""The objects of scenarios, other than workloads.

The scheduler chooses at random between nodes with equal scores. Therefore every pod prefers the three nodes of its
scenario with different weights, and the nodes are so large that requests do not change their scores.
"""

from tests.differential.scenario import SCENARIO_LABEL, Object

LETTER_LABEL = "example.com/letter"
POOL_LABEL = "example.com/pool"
TAINT_KEY = "example.com/maintenance"
HOSTNAME_LABEL = "kubernetes.io/hostname"
NODE_WEIGHTS = {"a": 100, "b": 93, "c": 84}


def build_object(kind: str, name: str, **fields: object) -> Object:
    return {"kind": kind, "metadata": {"name": name}, **fields}


def build_node(namespace: str, letter: str) -> Object:
    name = f"{namespace}-{letter}"
    labels = {SCENARIO_LABEL: namespace, LETTER_LABEL: letter, POOL_LABEL: "main", HOSTNAME_LABEL: name}
    resources = {"cpu": "1000", "memory": "4Ti", "pods": "110"}
    ready = {"type": "Ready", "status": "True", "reason": "KubeletReady"}
    status = {"capacity": resources, "allocatable": resources, "conditions": [ready]}
    return {"kind": "Node", "metadata": {"name": name, "labels": labels}, "status": status}


def build_container(image: str) -> Object:
    return {"name": "main", "image": image, "resources": {"requests": {"cpu": "100m", "memory": "64Mi"}}}


def build_pod_spec(namespace: str, image: str) -> Object:
    preferences = [
        {
            "weight": weight,
            "preference": {"matchExpressions": [{"key": LETTER_LABEL, "operator": "In", "values": [letter]}]},
        }
        for letter, weight in NODE_WEIGHTS.items()
    ]
    return {
        "containers": [build_container(image)],
        "terminationGracePeriodSeconds": 3600,  # A quota stops counting a pod after this time.
        "nodeSelector": {SCENARIO_LABEL: namespace, POOL_LABEL: "main"},
        "affinity": {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferences}},
    }


def build_pod(namespace: str, name: str, labels: dict[str, str], **spec: object) -> Object:
    metadata = {"name": name, "labels": labels}
    return {"kind": "Pod", "metadata": metadata, "spec": {**build_pod_spec(namespace, "app:stray"), **spec}}


def build_storage_class(namespace: str, binding_mode: str) -> Object:
    name = f"{namespace}-disks"
    return build_object(
        "StorageClass", name, provisioner="kubernetes.io/no-provisioner", volumeBindingMode=binding_mode
    )


def build_volume(namespace: str, gibibytes: int, letter: str) -> Object:
    """A volume on the node ``letter``, or on the network if ``letter`` is empty. Its size identifies it."""
    spec: Object = {
        "capacity": {"storage": f"{gibibytes}Gi"},
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": f"{namespace}-disks",
        "persistentVolumeReclaimPolicy": "Retain",
    }
    if letter:
        term = {"matchExpressions": [{"key": HOSTNAME_LABEL, "operator": "In", "values": [f"{namespace}-{letter}"]}]}
        spec |= {"local": {"path": "/mnt/disk"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}
    else:
        spec["nfs"] = {"server": "nfs.invalid", "path": "/export"}
    return build_object("PersistentVolume", f"{namespace}-{gibibytes}gi", spec=spec)


def build_claim_spec(namespace: str, gibibytes: int) -> Object:
    return {
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": f"{namespace}-disks",
        "resources": {"requests": {"storage": f"{gibibytes}Gi"}},
    }

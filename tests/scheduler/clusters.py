"""Random small clusters and pods, with many cases in which filters and scores make a difference."""

import random
from typing import Any

from tests.scheduler.reference import HOSTNAME, ClusterState

Object = dict[str, Any]
MIB = 1024 * 1024
ZONE = "topology.kubernetes.io/zone"
NAMESPACES = {"default": {"team": "a"}, "other": {"team": "b"}}
IMAGES = ("web:1", "db:2", "big:3")
APPS = ("web", "db", "cache")
CLAIMS = ("c0", "c1", "c2")
DRIVER = "csi.example.com"


class ClusterGenerator:
    """Generates everything from one seed."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self._pod_count = 0
        self._volume_share = 0.02
        """The share of pods with volumes."""

    def state(self) -> ClusterState:
        nodes = [self.node(index) for index in range(self.random.randint(1, 9))]
        state = ClusterState(nodes, [], NAMESPACES)
        if self.chance(0.4):
            self._volume_share = 0.5
            StorageGenerator(self).fill(state)
        for number in range(self.random.randint(0, 14)):
            pod = self.pod()
            pod["started"] = number
            if self.chance(0.5):
                pod["spec"]["priority"] = self.random.choice([3, 5, 10, 20])
            pod["spec"]["nodeName"] = self.random.choice(nodes)["metadata"]["name"]
            if self.chance(0.1):
                pod["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
            state.pods.append(pod)
        return state

    def budgets(self) -> list[Object]:
        """PodDisruptionBudgets: namespace, selector, and how many more pods may be evicted."""
        return [
            {
                "namespace": self.random.choice(list(NAMESPACES)),
                "selector": selector,
                "allowed": self.random.choice([0, 1]),
            }
            for selector in ({"matchLabels": {"app": self.random.choice(APPS)}}, {"matchLabels": {"track": "a"}})
            if self.chance(0.4)
        ]

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def node(self, index: int) -> Object:
        rng = self.random
        labels = {"disk": rng.choice(["ssd", "hdd"]), "cores": str(rng.choice([2, 4, 8]))}
        if self.chance(0.9):
            labels[HOSTNAME] = f"n{index}"
        if self.chance(0.8):
            labels[ZONE] = rng.choice(["a", "b", "c"])
        taints = [
            {"key": rng.choice(["gpu", "old"]), "value": rng.choice(["", "x"]), "effect": effect}
            for effect in ("NoSchedule", "PreferNoSchedule", "NoExecute")
            if self.chance(0.15)
        ]
        allocatable = {
            "cpu": rng.choice(["1", "2", "4"]),
            "memory": rng.choice(["1Gi", "4Gi"]),
            "pods": str(rng.choice([3, 8, 110])),
        }
        if self.chance(0.3):
            allocatable["example.com/gpu"] = "2"
        images = [
            {"names": [name], "sizeBytes": rng.choice([50, 400, 2000]) * MIB} for name in IMAGES if self.chance(0.4)
        ]
        spec: Object = {"taints": taints}
        if self.chance(0.1):
            spec["unschedulable"] = True
        return {
            "metadata": {"name": f"n{index}", "labels": labels},
            "spec": spec,
            "status": {"allocatable": allocatable, "images": images},
        }

    def pod(self) -> Object:
        rng = self.random
        self._pod_count += 1
        labels = {"app": rng.choice(APPS), "track": rng.choice(["a", "b"])}
        spec: Object = {"containers": [self.container() for _ in range(rng.choice([1, 1, 2]))]}
        if self.chance(0.15):
            spec["initContainers"] = [{**self.container(), **rng.choice([{}, {"restartPolicy": "Always"}])}]
        if self.chance(0.1):
            spec["overhead"] = {"cpu": "50m", "memory": "20Mi"}
        if self.chance(0.15):
            spec["nodeSelector"] = {"disk": "ssd"}
        if self.chance(0.3):
            spec["tolerations"] = [self.toleration() for _ in range(rng.choice([1, 2]))]
        if self.chance(0.5):
            spec["affinity"] = self.affinity()
        if self.chance(self._volume_share):
            spec["volumes"] = [self.volume(index) for index in range(rng.choice([1, 1, 2]))]
        if self.chance(0.35):
            spec["topologySpreadConstraints"] = [self.spread() for _ in range(rng.choice([1, 2]))]
        metadata = {"name": f"p{self._pod_count}", "uid": f"u{self._pod_count}", "labels": labels}
        return {"metadata": {**metadata, "namespace": rng.choice(list(NAMESPACES))}, "spec": spec}

    def container(self) -> Object:
        rng = self.random
        container: Object = {"image": rng.choice(IMAGES)}
        if self.chance(0.8):
            requests = {"cpu": rng.choice(["0", "100m", "300m", "1"]), "memory": rng.choice(["64Mi", "300Mi", "1Gi"])}
            if self.chance(0.1):
                requests["example.com/gpu"] = "1"
            container["resources"] = {"requests": requests}
        if self.chance(0.15):
            container["ports"] = [{"hostPort": 80, **rng.choice([{}, {"hostIP": "10.0.0.1"}, {"protocol": "UDP"}])}]
        return container

    def volume(self, index: int) -> Object:
        rng = self.random
        if self.chance(0.15):
            return {"name": f"v{index}", "gcePersistentDisk": {"pdName": "d", "readOnly": rng.choice([True, False])}}
        if self.chance(0.05):
            return {"name": f"v{index}", "ephemeral": {}}
        return {"name": f"v{index}", "persistentVolumeClaim": {"claimName": rng.choice(CLAIMS)}}

    def toleration(self) -> Object:
        rng = self.random
        match: Object = rng.choice([{"operator": "Exists"}, {"operator": "Equal", "value": "x"}, {"value": ""}])
        return {
            **match,
            **rng.choice([{}, {"effect": "NoSchedule"}, {"effect": "PreferNoSchedule"}]),
            "key": rng.choice(["gpu", "old"]),
        }

    def affinity(self) -> Object:
        rng = self.random
        affinity: Object = {}
        if self.chance(0.3):
            affinity["nodeAffinity"] = {
                "requiredDuringSchedulingIgnoredDuringExecution": {
                    "nodeSelectorTerms": [self.node_term() for _ in range(rng.choice([1, 2]))]
                }
            }
        if self.chance(0.4):
            affinity.setdefault("nodeAffinity", {})["preferredDuringSchedulingIgnoredDuringExecution"] = [
                {"weight": rng.choice([1, 10, 50]), "preference": self.node_term()} for _ in range(rng.choice([1, 2]))
            ]
        for kind in ("podAffinity", "podAntiAffinity"):
            if self.chance(0.35):
                terms = [self.pod_term() for _ in range(rng.choice([1, 1, 2]))]
                affinity.setdefault(kind, {})["requiredDuringSchedulingIgnoredDuringExecution"] = terms
            if self.chance(0.35):
                affinity.setdefault(kind, {})["preferredDuringSchedulingIgnoredDuringExecution"] = [
                    {"weight": rng.choice([1, 7, 100]), "podAffinityTerm": self.pod_term()}
                ]
        return affinity

    def node_term(self) -> Object:
        return self.random.choice(
            [
                {"matchExpressions": [{"key": "disk", "operator": "In", "values": ["ssd"]}]},
                {"matchExpressions": [{"key": "cores", "operator": "Gt", "values": ["2"]}]},
                {"matchExpressions": [{"key": ZONE, "operator": "Exists"}]},
                {"matchExpressions": [{"key": ZONE, "operator": "NotIn", "values": ["a", "b"]}]},
                {"matchExpressions": [{"key": ZONE, "operator": "DoesNotExist"}]},
                {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n0", "n1", "n2"]}]},
                {},
            ]
        )

    def pod_term(self) -> Object:
        rng = self.random
        term: Object = {"topologyKey": rng.choice([HOSTNAME, ZONE, "disk"])}
        if self.chance(0.9):
            term["labelSelector"] = self.selector()
        if self.chance(0.2):
            term["namespaces"] = ["other"]
        if self.chance(0.2):
            term["namespaceSelector"] = rng.choice([{}, {"matchLabels": {"team": "a"}}])
        if "labelSelector" in term and self.chance(0.15):
            term[rng.choice(["matchLabelKeys", "mismatchLabelKeys"])] = ["track"]
        return term

    def selector(self) -> Object:
        return self.random.choice(
            [
                {"matchLabels": {"app": self.random.choice(APPS)}},
                {"matchExpressions": [{"key": "app", "operator": "In", "values": ["web", "db"]}]},
                {"matchExpressions": [{"key": "track", "operator": "Exists"}]},
                {},
            ]
        )

    def spread(self) -> Object:
        rng = self.random
        spread: Object = {
            "topologyKey": rng.choice([HOSTNAME, ZONE, ZONE]),
            "maxSkew": rng.choice([1, 2, 3]),
            "whenUnsatisfiable": rng.choice(["DoNotSchedule", "ScheduleAnyway"]),
            "labelSelector": self.selector(),
        }
        if spread["whenUnsatisfiable"] == "DoNotSchedule" and self.chance(0.3):
            spread["minDomains"] = rng.choice([2, 4])
        if self.chance(0.3):
            spread["nodeAffinityPolicy"] = rng.choice(["Honor", "Ignore"])
        if self.chance(0.3):
            spread["nodeTaintsPolicy"] = rng.choice(["Honor", "Ignore"])
        if self.chance(0.2):
            spread["matchLabelKeys"] = ["track"]
        return spread


class StorageGenerator:
    """Generates the claims, volumes and storage classes of a cluster."""

    def __init__(self, generator: ClusterGenerator) -> None:
        self._generator = generator

    def fill(self, state: ClusterState) -> None:
        state.classes = [
            {"metadata": {"name": "wait"}, "provisioner": DRIVER, "volumeBindingMode": "WaitForFirstConsumer"},
            {
                "metadata": {"name": "static"},
                "provisioner": "kubernetes.io/no-provisioner",
                "volumeBindingMode": "WaitForFirstConsumer",
            },
            {"metadata": {"name": "now"}, "provisioner": DRIVER, "volumeBindingMode": "Immediate"},
        ]
        if self._generator.chance(0.4):
            expressions = [{"key": ZONE, "values": ["a", "b"]}]
            state.classes[0]["allowedTopologies"] = [{"matchLabelExpressions": expressions}]
        state.volumes = [self.volume(index) for index in range(self._generator.random.randint(0, 5))]
        for namespace in NAMESPACES:
            for name in CLAIMS:
                if self._generator.chance(0.98):
                    state.claims.append(self.claim(state, namespace, name))
        for node in state.nodes:
            if self._generator.chance(0.3):
                state.limits[node["metadata"]["name"]] = {DRIVER: self._generator.random.choice([1, 2])}

    def volume(self, index: int) -> Object:
        rng, chance = self._generator.random, self._generator.chance
        spec: Object = {
            "accessModes": ["ReadWriteOnce", *rng.choice([[], ["ReadWriteOncePod"]])],
            "capacity": {"storage": rng.choice(["1Gi", "5Gi"])},
            "storageClassName": rng.choice(["wait", "static", "static"]),
        }
        if chance(0.5):
            spec["csi"] = {"driver": DRIVER, "volumeHandle": f"h{index}"}
        if chance(0.5):
            spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": [self._generator.node_term()]}}
        labels = {"tier": "fast"} if chance(0.5) else {}
        if chance(0.3):
            key = rng.choice([ZONE, "failure-domain.beta.kubernetes.io/zone"])
            labels[key] = rng.choice(["a", "b__c"])
        metadata = {"name": f"pv{index}", "labels": labels}
        return {"metadata": metadata, "spec": spec, "status": {"phase": "Available"}}

    def claim(self, state: ClusterState, namespace: str, name: str) -> Object:
        rng, chance = self._generator.random, self._generator.chance
        metadata: Object = {"namespace": namespace, "name": name, "uid": f"{namespace}-{name}", "annotations": {}}
        spec: Object = {
            "accessModes": [rng.choice(["ReadWriteOnce", "ReadWriteOnce", "ReadWriteOncePod"])],
            "resources": {"requests": {"storage": rng.choice(["1Gi", "2Gi"])}},
            "storageClassName": rng.choice(["wait"] * 8 + ["static"] * 6 + ["now", "none"]),
        }
        if chance(0.15):
            spec["selector"] = {"matchLabels": {"tier": "fast"}}
        if chance(0.05):
            metadata["deletionTimestamp"] = "2026-01-01T00:00:00Z"
        free = [volume for volume in state.volumes if "claimRef" not in volume["spec"]]
        if free and chance(0.5):
            volume = rng.choice(free)
            volume["spec"]["claimRef"] = {"namespace": namespace, "name": name, "uid": metadata["uid"]}
            volume["status"]["phase"] = "Bound"
            spec["volumeName"] = volume["metadata"]["name"]
            if chance(0.9):
                metadata["annotations"]["pv.kubernetes.io/bind-completed"] = "yes"
            if chance(0.1):
                state.volumes.remove(volume)
        elif chance(0.15):
            metadata["annotations"]["volume.kubernetes.io/selected-node"] = rng.choice(["n0", "n1"])
        return {"metadata": metadata, "spec": spec}

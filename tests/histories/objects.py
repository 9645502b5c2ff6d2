"""Draws objects and patches. Few names and labels are in use, so that objects often refer to each other."""

import random

NAMES = ("a", "b", "c")
NAMESPACES = ("east", "west")
HOST, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
RBAC = "rbac.authorization.k8s.io"
DRIVER = "cards.example.com"


class ObjectSource(random.Random):
    """``draw_RESOURCE(name)`` returns the fields of an object, and ``patch_RESOURCE()`` a merge patch."""

    theme = ""

    def pick(self, *values):
        return self.choice(values)

    def sometimes(self, share, **fields):
        """Each of the fields with the probability ``share``."""
        return {name: value for name, value in fields.items() if self.random() < share}

    def draw_name(self):
        return self.choice(NAMES)

    def draw_namespace(self):
        return NAMESPACES[self.random() < 0.15]

    def draw_labels(self):
        return {"team": self.pick("red", "blue")}

    def draw_selector(self):
        negation = {"matchExpressions": [{"key": "team", "operator": "NotIn", "values": ["red"]}]}
        return negation if self.random() < 0.2 else {"matchLabels": self.draw_labels()}

    def draw_node_selector(self):
        requirement = {"key": self.pick(HOST, ZONE), "operator": self.pick("In", "NotIn"), "values": [self.draw_name()]}
        return {"nodeSelectorTerms": [{"matchExpressions": [requirement]}]}

    def draw_taints(self):
        return [{"key": "repair", "effect": self.pick("NoSchedule", "NoSchedule", "NoExecute")}]

    # Nodes and pods

    def draw_namespaces(self, name):
        return {}

    def draw_nodes(self, name):
        labels = {HOST: name, ZONE: self.pick("a", "b"), **self.draw_labels()}
        return {"metadata": {"labels": labels}, "status": {"capacity": {"cpu": self.pick("2", "3")}}}

    def patch_nodes(self):
        return self.pick(
            {"metadata": {"labels": {ZONE: self.pick(*NAMES, None)}}},
            {"spec": {"unschedulable": self.pick(True, False)}},
            {"spec": {"taints": self.pick([], self.draw_taints())}},
            {"status": {"capacity": {"example.com/card": self.pick("1", "2")}}},
        )

    def draw_pod_spec(self, images=("server", "server", "lingering")):
        container = {"name": "main", "image": self.choice(images), "resources": {"requests": {"cpu": "100m"}}}
        spec = {"containers": [container], "terminationGracePeriodSeconds": self.pick(5, 5, 100_000)}
        spec |= self.sometimes(0.15, nodeSelector=self.draw_labels(), tolerations=[{"operator": "Exists"}])
        spec |= self.sometimes(0.4, priorityClassName=self.draw_name())
        if self.theme in ("placement", "crowd"):
            container["resources"]["requests"]["cpu"] = self.pick("200m", "900m", "1700m")
            container |= self.sometimes(0.15, ports=[{"containerPort": 80, "hostPort": 80}])
            spec |= self.draw_constraints()
        elif self.theme == "volumes":
            ephemeral = {"ephemeral": {"volumeClaimTemplate": self.draw_persistentvolumeclaims("")}}
            sources = [ephemeral, *({"persistentVolumeClaim": {"claimName": name}} for name in NAMES)]
            chosen = self.sample(sources, self.pick(1, 1, 2))
            spec["volumes"] = [{"name": f"disk{index}", **source} for index, source in enumerate(chosen)]
        elif self.theme == "devices" and self.random() < 0.2:
            container["resources"]["limits"] = {"example.com/card": "1"}
        elif self.theme == "devices":
            field = self.pick("resourceClaimName", "resourceClaimTemplateName")
            spec["resourceClaims"] = [{"name": "card", field: self.draw_name()}]
        elif self.theme == "services":
            container["ports"] = [{"name": "http", "containerPort": self.pick(80, 8080)}]
            spec |= self.sometimes(0.6, hostname=self.draw_name(), subdomain=self.draw_name())
        return spec

    def draw_constraints(self):
        def draw_term(**fields):
            return [{"labelSelector": self.draw_selector(), "topologyKey": self.pick(HOST, ZONE), **fields}]

        def draw_affinity():
            namespaces = self.sometimes(0.25, namespaceSelector=self.draw_selector())
            return {"requiredDuringSchedulingIgnoredDuringExecution": draw_term(**namespaces)}

        affinity = self.sometimes(0.25, podAffinity=draw_affinity(), podAntiAffinity=draw_affinity())
        options = self.sometimes(0.2, nodeTaintsPolicy="Honor", minDomains=3)
        spread = draw_term(maxSkew=1, whenUnsatisfiable="DoNotSchedule", **options)
        return {"affinity": affinity, **self.sometimes(0.25, topologySpreadConstraints=spread)}

    def draw_pods(self, name):
        return {"spec": self.draw_pod_spec()}

    def patch_pods(self):
        return {"spec": self.pick({"activeDeadlineSeconds": 1}, {"tolerations": [{"operator": "Exists"}]})}

    # Workloads

    def draw_workload(self, app, **fields):
        template = {"metadata": {"labels": {"app": app, **self.draw_labels()}}, "spec": self.draw_pod_spec()}
        fields |= self.sometimes(0.2, minReadySeconds=3)
        return {"spec": {"selector": {"matchLabels": {"app": app}}, "template": template, **fields}}

    def draw_replicas(self):
        return self.randint(7, 12) if self.theme == "crowd" else self.randrange(4)

    def draw_deployments(self, name):
        strategy = self.sometimes(0.25, strategy={"type": "Recreate"}, revisionHistoryLimit=0)
        return self.draw_workload(f"web-{name}", replicas=self.draw_replicas(), **strategy)

    def draw_replicasets(self, name):
        return self.draw_workload(f"set-{name}", replicas=self.draw_replicas())

    def draw_daemonsets(self, name):
        return self.draw_workload(f"agent-{name}")

    def draw_statefulsets(self, name):
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        return self.draw_workload(
            f"db-{name}",
            replicas=self.draw_replicas(),
            podManagementPolicy="OrderedReady" if name == "a" else "Parallel",
            volumeClaimTemplates=[] if name == "c" else [{"metadata": {"name": "data"}, "spec": claim}],
            persistentVolumeClaimRetentionPolicy=self.sometimes(0.5, whenScaled="Delete", whenDeleted="Delete"),
        )

    def patch_deployments(self):
        return {"spec": {"replicas": self.draw_replicas()}}

    patch_replicasets = patch_statefulsets = patch_deployments

    def draw_jobs(self, name):
        pod = {**self.draw_pod_spec(("server", "task", "crash")), "restartPolicy": "Never"}
        options = self.sometimes(0.3, completionMode="Indexed", ttlSecondsAfterFinished=5, parallelism=2)
        template = {"metadata": {"labels": self.draw_labels()}, "spec": pod}
        return {"spec": {"completions": 2, "backoffLimit": 1, "template": template, **options}}

    def patch_jobs(self):
        return {"spec": {"suspend": self.pick(True, False), "parallelism": self.randrange(3)}}

    def draw_poddisruptionbudgets(self, name):
        limit = {self.pick("minAvailable", "maxUnavailable"): self.pick(1, "40%")}
        return {"spec": {"selector": self.draw_selector(), **limit}}

    def draw_resourcequotas(self, name):
        if name == "a":
            return {"spec": {"hard": {"pods": "500"}, "scopes": ["NotTerminating"]}}
        counted = ["pods", "requests.cpu", "requests.storage", "count/jobs.batch", "count/replicasets.apps"]
        return {"spec": {"hard": dict.fromkeys(self.sample(counted, 3), "1T")}}

    # Volumes and devices

    def draw_storageclasses(self, name):
        default = {"annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
        return {
            "provisioner": self.pick("podium.io/local", "kubernetes.io/no-provisioner"),
            "volumeBindingMode": "Immediate" if self.random() < 0.25 else "WaitForFirstConsumer",
            **self.sometimes(0.2, metadata=default),
        }

    def draw_access(self):
        mode = "ReadWriteOncePod" if self.random() < 0.15 else "ReadWriteOnce"
        return {"accessModes": [mode], **self.sometimes(0.9, storageClassName=self.pick("a", "a", "b"))}

    def draw_persistentvolumeclaims(self, name):
        wishes = self.sometimes(0.1, selector=self.draw_selector(), volumeName=self.draw_name())
        return {"spec": {"resources": {"requests": {"storage": "2Gi"}}, **self.draw_access(), **wishes}}

    def draw_persistentvolumes(self, name):
        spec = {"capacity": {"storage": self.pick("1Gi", "2Gi", "3Gi")}, "hostPath": {"path": "/srv"}}
        spec |= self.sometimes(0.6, nodeAffinity={"required": self.draw_node_selector()})
        return {"spec": spec | self.draw_access()}

    def patch_persistentvolumes(self):
        claim = {"namespace": self.draw_namespace(), "name": self.draw_name(), "uid": None}
        return {"spec": self.pick({"claimRef": None}, {"claimRef": claim}, {"capacity": {"storage": "4Gi"}})}

    def draw_deviceclasses(self, name):
        selectors = [{"cel": {"expression": f'device.attributes["{DRIVER}"].fast'}}]
        return {"spec": self.sometimes(0.35, selectors=selectors, extendedResourceName="example.com/card")}

    def draw_resourceslices(self, name):
        devices = [
            {"name": device, "attributes": {"fast": {"bool": self.pick(True, False)}}}
            | self.sometimes(0.1, taints=self.draw_taints())
            for device in self.sample(NAMES, self.pick(1, 2))
        ]
        reach = {"nodeSelector": self.draw_node_selector()} if name == "c" else {"nodeName": name}
        pool = {"name": name, "generation": 1, "resourceSliceCount": 1}
        return {"spec": {"driver": DRIVER, "pool": pool, "devices": devices, **reach}}

    def draw_resourceclaims(self, name):
        request = {"deviceClassName": self.pick("a", "b"), **self.sometimes(0.2, count=2)}
        return {"spec": {"devices": {"requests": [{"name": "card", "exactly": request}]}}}

    def draw_resourceclaimtemplates(self, name):
        return {"spec": self.draw_resourceclaims(name)}

    # Accounts

    def draw_serviceaccounts(self, name):
        return {}

    def draw_configmaps(self, name):
        return {"data": {"ca.crt": self.draw_name()}}

    def patch_configmaps(self):
        return self.draw_configmaps("")

    def draw_clusterroles(self, name):
        if name == "a":
            return {"aggregationRule": {"clusterRoleSelectors": [{"matchLabels": self.draw_labels()}]}}
        return {"rules": [{"apiGroups": [""], "resources": ["pods"], "verbs": [self.pick("get", "delete")]}]}

    def draw_rolebindings(self, name):
        role = {"apiGroup": RBAC, "kind": "ClusterRole", "name": name}
        return {"roleRef": role, "subjects": [{"kind": "User", "name": self.draw_name()}]}

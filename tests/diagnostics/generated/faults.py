"""The faults. Each changes a healthy scenario in one field, and states the words that the answer must have."""

from tests.diagnostics.generated.scenario import (
    ALL_KINDS,
    CONTROLLED,
    HOSTNAME,
    REPLICATED,
    REQUIRED,
    ZONE,
    build_object,
)

FAULTS = []
SCHEDULED = (*REPLICATED, "Job", "CronJob", "Pod")
LONG_RUNNING = (*REPLICATED, "DaemonSet", "Pod")
HOLD = "example.com/hold"


def fault(*kinds):
    return lambda function: FAULTS.append((function, kinds)) or function


def add_neighbors(scenario, container=None, labels=None, **spec):
    """Put a pod of another application on each node."""
    for node in scenario.nodes:
        name, containers = (
            f"{scenario.culprit}-{node}",
            [{"name": "main", "image": "app:1", "resources": {"requests": {"cpu": "1m"}}, **(container or {})}],
        )
        scenario.before.append(
            build_object(
                "Pod", name, {"labels": labels or {}}, spec={"nodeName": node, "containers": containers, **spec}
            )
        )
        scenario.repair.append(scenario.delete(f"pod/{name}"))


def build_term(labels):
    return {REQUIRED: [{"topologyKey": HOSTNAME, "labelSelector": {"matchLabels": labels}}]}


@fault(*ALL_KINDS)
def select_nodes(scenario):
    if scenario.random.random() < 0.5:
        scenario.pod["nodeSelector"] = {"disk": scenario.culprit}
        scenario.expect("nodeSelector", scenario.culprit)
    else:
        terms = [{"matchExpressions": [{"key": "disk", "operator": "In", "values": [scenario.culprit]}]}]
        scenario.pod["affinity"] = {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": terms}}}
        scenario.expect("nodeAffinity")
    scenario.repair += [build_object("Node", node, {"labels": {"disk": scenario.culprit}}) for node in scenario.nodes]


@fault(*SCHEDULED)
def close_nodes(scenario):
    nodes = scenario.nodes
    if scenario.random.random() < 0.5:
        nodes = [scenario.random.choice(nodes)]
        scenario.pod["nodeSelector"] = {HOSTNAME: nodes[0]}
    taints = [{"key": scenario.culprit, "effect": scenario.random.choice(("NoSchedule", "NoExecute"))}]
    field, value = scenario.random.choice((("taints", taints), ("unschedulable", True)))
    scenario.change_nodes(nodes, **{field: value})
    scenario.change_nodes(nodes, scenario.repair)
    scenario.expected = (f"node/{nodes[0]}", f"spec.{field}")


@fault(*ALL_KINDS)
def request_too_much(scenario):
    resource, amount = scenario.random.choice((("cpu", "70"), ("memory", "9Ti"), ("example.com/gpu", "1")))
    scenario.container["resources"] = {"requests": {"cpu": "1", resource: amount}, "limits": {resource: amount}}
    scenario.expect("resources.requests", resource)


@fault(*ALL_KINDS)
def fill_nodes(scenario):
    add_neighbors(scenario, {"resources": {"requests": {"cpu": "3950m"}}})
    scenario.expected = (f"pod/{scenario.culprit}", "resources.requests")
    if scenario.random.random() < 0.5:
        scenario.before.append(build_object("PriorityClass", "top", value=1000, preemptionPolicy="Never"))
        scenario.pod["priorityClassName"] = "top"
        scenario.expected = ("priorityclass/top", "preemptionPolicy")


@fault(*ALL_KINDS)
def take_host_port(scenario):
    scenario.container["ports"] = [{"containerPort": 80, "hostPort": 9000}]
    scenario.spec.pop("replicas", None)
    add_neighbors(scenario, {"ports": scenario.container["ports"]})
    scenario.expected = (f"pod/{scenario.culprit}", "hostPort")


@fault(*ALL_KINDS)
def repel_pods(scenario):
    if scenario.random.random() < 0.5:
        add_neighbors(scenario, affinity={"podAntiAffinity": build_term(scenario.labels)})
    else:
        add_neighbors(scenario, labels={"role": "db"})
        scenario.pod["affinity"] = {"podAntiAffinity": build_term({"role": "db"})}
    scenario.expected = (f"pod/{scenario.culprit}", "podAntiAffinity")


@fault(*ALL_KINDS)
def need_absent_pods(scenario):
    scenario.pod["affinity"] = {"podAffinity": build_term({"app": scenario.culprit})}
    scenario.expect("podAffinity", scenario.culprit)


@fault(*REPLICATED)
def spread_pods(scenario):
    rule = {"maxSkew": 1, "topologyKey": HOSTNAME, "whenUnsatisfiable": "DoNotSchedule"}
    scenario.pod["topologySpreadConstraints"] = [rule]
    rule["labelSelector"], scenario.spec["replicas"] = {"matchLabels": scenario.labels}, len(scenario.nodes) + 1
    field = scenario.random.choice(("minDomains", "nodeTaintsPolicy", "nodeAffinityPolicy", "topologyKey"))
    if field == "nodeTaintsPolicy":
        scenario.change_nodes(scenario.nodes[-1:], taints=[{"key": "reserved", "effect": "NoSchedule"}])
    elif field == "nodeAffinityPolicy":
        rule[field], scenario.pod["nodeSelector"] = "Ignore", {HOSTNAME: scenario.nodes[0]}
    else:
        rule[field] = 9 if field == "minDomains" else "example.com/rack"
    scenario.expect(*(("topologySpreadConstraints", "example.com/rack") if field == "topologyKey" else (field,)))


@fault(*ALL_KINDS)
def withhold_from_scheduler(scenario):
    choices = (("schedulingGates", [{"name": f"example.com/{scenario.culprit}"}]), ("schedulerName", scenario.culprit))
    field, scenario.pod[field] = scenario.random.choice(choices)
    scenario.expect(field, scenario.culprit)


@fault(*CONTROLLED)
def name_missing_object(scenario):
    field, kind, content = scenario.random.choice(
        (
            ("serviceAccountName", "ServiceAccount", {}),
            ("priorityClassName", "PriorityClass", {"value": 5}),
            ("runtimeClassName", "RuntimeClass", {"handler": "runc"}),
        )
    )
    scenario.pod[field] = scenario.culprit
    scenario.repair.append(build_object(kind, scenario.culprit, **content))
    scenario.expect(field, scenario.culprit)


@fault(*CONTROLLED)
def limit_resources(scenario):
    field, amount = scenario.random.choice(
        (("default", "50m"), ("max", "50m"), ("min", "2"), ("maxLimitRequestRatio", "2"))
    )
    if field in ("max", "maxLimitRequestRatio"):
        scenario.container["resources"]["limits"] = {"cpu": "1"}
    scenario.add_culprit(
        "LimitRange", f"limits.{field}", spec={"limits": [{"type": "Container", field: {"cpu": amount}}]}
    )


@fault(*CONTROLLED)
def exhaust_quota(scenario):
    choices = [{"pods": "0"}, {"requests.cpu": "50m"}, {"limits.memory": "1Gi"}]
    counted = {"Deployment": "count/replicasets.apps", "CronJob": "count/jobs.batch"}.get(scenario.kind)
    hard = scenario.random.choice(choices + ([{counted: "0"}] if counted else []))
    scenario.add_culprit("ResourceQuota", "spec.hard", *hard, spec={"hard": hard})


@fault(*CONTROLLED)
def enforce_pod_security(scenario):
    label = "pod-security.kubernetes.io/enforce"
    scenario.before.append(build_object("Namespace", scenario.namespace, {"labels": {label: "restricted"}}))
    scenario.repair.append(build_object("Namespace", scenario.namespace))
    scenario.expected = (f"namespace/{scenario.namespace}", label)


@fault(*CONTROLLED)
def refuse_by_extension(scenario):
    rules = [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}]
    if scenario.random.random() < 0.5:
        hook = {"name": "check.example.com", "rules": rules, "sideEffects": "None", "admissionReviewVersions": ["v1"]}
        hook["clientConfig"] = {"service": {"name": "absent", "namespace": "default"}}
        scenario.add_culprit("ValidatingWebhookConfiguration", "failurePolicy", webhooks=[hook])
        return
    spec = {"matchConstraints": {"resourceRules": rules}, "validations": [{"expression": "false"}]}
    scenario.add_culprit("ValidatingAdmissionPolicy", "validations", spec=spec)
    binding = {"policyName": scenario.culprit, "validationActions": ["Deny"]}
    scenario.before.append(build_object("ValidatingAdmissionPolicyBinding", "binding", spec=binding))


@fault(*ALL_KINDS)
def omit_configuration(scenario):
    prefix, kind = scenario.random.choice((("configMap", "ConfigMap"), ("secret", "Secret")))
    field, name = scenario.random.choice(("envFrom", "env[", "volumes")), scenario.culprit
    if field == "envFrom":
        scenario.container["envFrom"] = [{f"{prefix}Ref": {"name": name}}]
    elif field == "volumes":
        scenario.pod["volumes"] = [{"name": "v", "projected": {"sources": [{prefix: {"name": name}}]}}]
        scenario.container["volumeMounts"] = [{"name": "v", "mountPath": "/v"}]
    else:
        scenario.before.append(build_object(kind, name))
        scenario.container["env"] = [{"name": "A", "valueFrom": {f"{prefix}KeyRef": {"name": name, "key": "a"}}}]
    scenario.repair.append(build_object(kind, name, data={"a": "YQ=="}))
    scenario.expect(field, name)


@fault(*LONG_RUNNING)
def break_container(scenario):
    probe = {"httpGet": {"path": "/up", "port": 80}, "periodSeconds": 2}
    field = scenario.random.choice(
        ("image", "readinessProbe", "livenessProbe", "startupProbe", "limits.memory", "runAsNonRoot")
    )
    scenario.container |= {
        "image": {"image": "missing:1"},
        "limits.memory": {"image": "greedy:1", "resources": {"requests": {"cpu": "1m"}, "limits": {"memory": "64Mi"}}},
        "runAsNonRoot": {"securityContext": {"runAsNonRoot": True, "runAsUser": 0}},
    }.get(field, {"image": "broken:1", field: probe})
    scenario.seconds = scenario.random.randint(40, 100)
    scenario.expect(field, "main")


@fault(*SCHEDULED)
def mismatch_volume(scenario):
    claim = {
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": "disk",
        "resources": {"requests": {"storage": "1Gi"}},
    }
    volume = {
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": "disk",
        "capacity": {"storage": "2Gi"},
        "hostPath": {"path": "/d"},
    }
    terms = [{"matchExpressions": [{"key": "rack", "operator": "Exists"}]}]
    changes = {
        "capacity": {"storage": "1Mi"},
        "accessModes": ["ReadOnlyMany"],
        "volumeMode": "Block",
        "claimRef": {"namespace": "other", "name": "other"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": terms}},
    }
    field, mode = scenario.random.choice(list(changes)), scenario.random.choice(("Immediate", "WaitForFirstConsumer"))
    scenario.before.append(
        build_object("StorageClass", "disk", provisioner="kubernetes.io/no-provisioner", volumeBindingMode=mode)
    )
    scenario.before.append(build_object("PersistentVolume", scenario.culprit, spec=volume | {field: changes[field]}))
    use_claim(scenario, "data", claim)
    scenario.expected = (f"persistentvolume/{scenario.culprit}", field)
    if field != "nodeAffinity":
        scenario.repair.append(build_object("PersistentVolume", "fitting", spec=volume))


def use_claim(scenario, name, spec):
    scenario.before.append(build_object("PersistentVolumeClaim", name, spec=spec))
    scenario.pod["volumes"] = [{"name": "v", "persistentVolumeClaim": {"claimName": name}}]


@fault(*SCHEDULED)
def misconfigure_claim(scenario):
    claim = {
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": scenario.culprit,
        "resources": {"requests": {"storage": "1Gi"}},
    }
    field = scenario.random.choice(("storageClassName", "volumeName", "provisioner", "allowedTopologies"))
    content = {"provisioner": "disk.example.com"}
    if field == "allowedTopologies":
        content |= {
            "volumeBindingMode": "WaitForFirstConsumer",
            field: [{"matchLabelExpressions": [{"key": ZONE, "values": ["far"]}]}],
        }
    if field in content:
        scenario.before.append(build_object("StorageClass", scenario.culprit, **content))
    use_claim(scenario, "data", claim | ({field: "absent"} if field == "volumeName" else {}))
    scenario.expected = (
        f"storageclass/{scenario.culprit}" if field in content else "persistentvolumeclaim/data",
        field,
    )


@fault("Deployment", "StatefulSet", "DaemonSet")
def hold_rollout(scenario):
    scenario.before.append(scenario.healthy_workload)
    on_delete = ("updateStrategy.type", {"updateStrategy": {"type": "OnDelete"}})
    partition = ("partition", {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"partition": 1}}})
    choices = {
        "Deployment": [("paused", {"paused": True})],
        "StatefulSet": [on_delete, partition],
        "DaemonSet": [on_delete],
    }
    field, change = scenario.random.choice([*choices[scenario.kind], ("minReadySeconds", {"minReadySeconds": 500})])
    scenario.spec |= change
    if field == "updateStrategy.type" and scenario.kind == "StatefulSet":
        # A later apply would keep the default ``rollingUpdate``, which Kubernetes refuses beside OnDelete.
        scenario.healthy_workload["spec"] |= change
    scenario.container["image"] = "app:2"
    scenario.expect(field)


@fault("Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "Job", "Pod")
def block_deletion(scenario):
    if scenario.random.random() < 0.5:
        scenario.pod_metadata["finalizers"] = [HOLD]
        scenario.expect("finalizers", HOLD)
    else:
        scenario.container["image"], scenario.pod["terminationGracePeriodSeconds"] = "slow:1", 9000
        scenario.expect("terminationGracePeriodSeconds")
    scenario.about = scenario.title if scenario.namespace == "default" else "namespace/team"
    scenario.after.append(scenario.delete(scenario.about, propagation="Foreground"))


@fault("Deployment", "Job", "Pod")
def add_blocking_dependent(scenario):
    kind = scenario.random.choice(("ConfigMap", "Secret", "ServiceAccount", "Role"))

    async def add_dependent(cluster):
        owner = await cluster.get(scenario.title, namespace=scenario.namespace)
        reference = {
            "apiVersion": owner.apiVersion,
            "kind": owner.kind,
            "name": scenario.name,
            "uid": owner.metadata.uid,
        }
        metadata = {"finalizers": [HOLD], "ownerReferences": [reference | {"blockOwnerDeletion": True}]}
        await cluster.apply(build_object(kind, scenario.culprit, metadata), namespace=scenario.namespace)
        await cluster.advance(seconds=2)

    scenario.after += [add_dependent, scenario.delete(scenario.title, propagation="Foreground")]
    scenario.expected = (f"{kind.lower()}/{scenario.culprit}", "finalizers")


@fault(*REPLICATED)
def tighten_budget(scenario):
    choices = (("maxUnavailable", 0), ("minAvailable", "100%"), ("minAvailable", "90%"), ("minAvailable", 3))
    field, value = scenario.random.choice(choices)
    selector = {"matchLabels": scenario.labels}
    scenario.before.append(
        build_object("PodDisruptionBudget", scenario.culprit, spec={field: value, "selector": selector})
    )
    scenario.about = f"poddisruptionbudget/{scenario.culprit}"
    scenario.expected = (scenario.about, field)
    if scenario.random.random() < 0.5:
        scenario.pod["nodeSelector"], scenario.about = {HOSTNAME: "node-2"}, "node/node-2"
        scenario.change_nodes(["node-2"], scenario.after, unschedulable=True)
    else:
        scenario.repair.append(
            build_object("PodDisruptionBudget", scenario.culprit, spec={"maxUnavailable": 1, "selector": selector})
        )


@fault("Job", "CronJob")
def stop_job(scenario):
    indexed = {"completions": 2, "completionMode": "Indexed"}
    rule = {"action": "FailJob", "onExitCodes": {"operator": "In", "values": [4]}}
    choices = (
        ({"suspend": True}, "app:1"),
        ({"parallelism": 0}, "app:1"),
        ({"managedBy": "example.com/queue"}, "app:1"),
        ({"activeDeadlineSeconds": 5}, "app:1"),
        ({"backoffLimit": 0}, "fails:1"),
        ({"podFailurePolicy": {"rules": [rule]}}, "fails:1"),
        ({"backoffLimitPerIndex": 0, **indexed}, "fails:1"),
        ({"maxFailedIndexes": 0, "backoffLimitPerIndex": 0, **indexed}, "fails:1"),
    )
    change, scenario.container["image"] = scenario.random.choice(choices)
    scenario.job_spec |= change
    scenario.expect(next(iter(change)))


@fault("CronJob")
def stop_cronjob(scenario):
    choices = (
        ("suspend", True),
        ("concurrencyPolicy", "Forbid"),
        ("startingDeadlineSeconds", 0),
        ("schedule", "0 0 31 2 *"),
    )
    field, scenario.spec[field] = scenario.random.choice(choices)
    if field == "concurrencyPolicy":
        scenario.container["image"] = "app:1"
    else:
        scenario.repair.append(scenario.healthy_workload)
    scenario.seconds = 140
    scenario.expect(field)


@fault("Deployment", "StatefulSet")
def hold_autoscaler(scenario):
    target = {"apiVersion": "apps/v1", "kind": scenario.kind, "name": scenario.name}
    spec, scenario.container["image"] = {"scaleTargetRef": target, "maxReplicas": 4}, "busy:1"
    changes = {
        "maxReplicas": {},
        "resources.requests": {},
        "scaleTargetRef": {"scaleTargetRef": target | {"name": "absent"}},
        "selectPolicy": {"behavior": {"scaleUp": {"selectPolicy": "Disabled"}}},
        "stabilizationWindowSeconds": {"behavior": {"scaleUp": {"stabilizationWindowSeconds": 3000}}},
        "spec.metrics": {
            "metrics": [
                {
                    "type": "Pods",
                    "pods": {"metric": {"name": "qps"}, "target": {"type": "AverageValue", "averageValue": "5"}},
                }
            ]
        },
    }
    field = scenario.random.choice(list(changes))
    if field == "resources.requests":
        del scenario.container["resources"]
        scenario.before = [step for step in scenario.before if step["kind"] != "LimitRange"]
    scenario.after.append(build_object("HorizontalPodAutoscaler", scenario.culprit, spec=spec | changes[field]))
    scenario.about, scenario.seconds = f"horizontalpodautoscaler/{scenario.culprit}", 120
    scenario.expected = (scenario.about, field)


@fault(*LONG_RUNNING)
def misdirect_service(scenario):
    field, change = scenario.random.choice(
        (("selector", {"selector": {"app": "typo"}}), ("targetPort", {"ports": [{"port": 80, "targetPort": "http"}]}))
    )
    scenario.after.append(scenario.build_service(**change))
    scenario.repair.append(scenario.build_service())
    scenario.about = f"service/{scenario.name}"
    scenario.expected = (scenario.about, field)


@fault(*LONG_RUNNING)
def misdirect_ingress(scenario):
    backend = {"name": scenario.name, "port": {"number": 80}}
    changes = {
        "service.name": {"defaultBackend": {"service": backend | {"name": "typo"}}},
        "service.port": {"defaultBackend": {"service": backend | {"port": {"name": "typo"}}}},
        "spec.tls": {"tls": [{"secretName": "typo"}]},
        "ingressClassName": {"ingressClassName": "typo"},
    }
    field = scenario.random.choice(list(changes))
    ingress = build_object("Ingress", scenario.culprit, spec={"defaultBackend": {"service": backend}} | changes[field])
    scenario.after += [scenario.build_service(), ingress]
    scenario.about = f"ingress/{scenario.culprit}"
    scenario.expected = (scenario.about, field, "typo")

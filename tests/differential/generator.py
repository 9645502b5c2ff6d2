"""The scenario of a seed: one workload, perhaps with a budget, a quota and a Service, and what happens to it."""

from random import Random

from tests.differential import manifests, workloads
from tests.differential.scenario import NODE_LETTERS, Object, Scenario, Step
from tests.differential.workloads import LABELS, NAME, StepMaker, Workload

WORKLOADS = (
    workloads.Deployment,
    workloads.StatefulSet,
    workloads.DaemonSet,
    workloads.Job,
    workloads.ReplicaSet,
    workloads.StatefulSetWithVolumes,
    workloads.IndexedJob,
    workloads.CronJob,
    workloads.Deployment,
    workloads.ReplicationController,
)
"""Consecutive seeds take these in turn."""
RANDOM_STEPS = 5
NODE_MONITOR_SECONDS = 6.0
"""The node lifecycle controller looks at the nodes every five seconds."""
POD_GC_SECONDS = 85.0
"""The pod garbage collector runs every 20 seconds, and waits 40 seconds for a missing node."""
HOLD_FINALIZER = "example.com/hold"


def generate_scenario(seed: int) -> Scenario:
    random = Random(seed)
    workload = WORKLOADS[seed % len(WORKLOADS)](seed, random)
    surroundings = Surroundings(workload)
    steps = [surroundings.set_up(), workload.create()]
    for _ in range(RANDOM_STEPS):
        makers = workload.list_step_makers() if workload.chance(0.55) else surroundings.list_step_makers()
        steps.append(random.choice(makers)())
        if steps[-1].ends_in_daemon_rollout:
            return Scenario(seed, steps, workload.timer_seconds)
    if workload.chance(0.5):
        steps += surroundings.delete_workload()
    return Scenario(seed, steps, workload.timer_seconds)


def create_objects(title: str, *objects: Object, wait_seconds: float = 0.0) -> Step:
    return Step(title, [{"do": "create", "manifest": manifest} for manifest in objects], wait_seconds)


def add_reconcile(step: Step, kind: str) -> Step:
    return Step(step.title, [*step.actions, {"do": "request_reconcile", "kind": kind}])


class Surroundings:
    """The steps that apply to every workload kind: changes of pods, nodes, budgets, quotas and owners."""

    def __init__(self, workload: Workload) -> None:
        self.workload = workload
        self.random = workload.random
        self.namespace = workload.namespace
        self.has_budget = workload.chance(0.35)
        self.has_quota = workload.allows_quota and workload.chance(0.3)
        self.repairs: list[Step] = []
        """Steps that undo earlier steps."""
        self.added_objects = 0
        self.deleted_nodes: set[str] = set()
        self.holds_pod = False
        self.has_relative_budget = False
        """Such a budget warns about a stray pod only if the budget's controller sees the pod before its adoption."""
        self.may_take_names = not (self.has_quota and workload.kind == "StatefulSet")
        """Whether a pod that the workload does not own may have the name of a replica. Kubernetes charges a quota for
        every attempt to create such a replica, so the usage depends on the number of retries."""

    def set_up(self) -> Step:
        objects = [manifests.build_object("Namespace", self.namespace)]
        objects += [manifests.build_node(self.namespace, letter) for letter in NODE_LETTERS]
        if self.has_budget:
            budget = self.choose_budget()
            self.has_relative_budget = not isinstance(budget.get("minAvailable"), int)
            objects.append(manifests.build_object("PodDisruptionBudget", NAME, spec=budget))
        if self.has_quota:
            self.quota_resource = self.random.choice(["pods", "count/pods", "requests.cpu", "requests.memory"])
            objects.append(manifests.build_object("ResourceQuota", NAME, spec=self.choose_quota()))
        if self.workload.chance(0.2):
            spec = {"selector": LABELS, "ports": [{"port": 80}], "publishNotReadyAddresses": self.workload.chance(0.2)}
            objects.append(manifests.build_object("Service", NAME, spec=spec))
        objects += self.workload.list_prerequisites()
        return create_objects("set up", *objects, wait_seconds=NODE_MONITOR_SECONDS)

    def choose_budget(self) -> Object:
        field = self.random.choice(["minAvailable", "maxUnavailable"])
        policy = self.workload.choose_fields(unhealthyPodEvictionPolicy=[None, None, "AlwaysAllow"])
        return {"selector": {"matchLabels": LABELS}, field: self.random.choice([0, 1, 1, 2, "50%", "100%"]), **policy}

    def choose_quota(self) -> Object:
        pods = self.random.randint(1, 5)
        amounts = {"requests.cpu": f"{100 * pods}m", "requests.memory": f"{64 * pods}Mi"}
        return {"hard": {self.quota_resource: amounts.get(self.quota_resource, str(pods))}}

    def list_step_makers(self) -> list[StepMaker]:
        makers = [self.delete_pod, self.evict_pod, self.make_pod_unready, self.fail_pod]
        makers += [self.relabel_pod] if self.may_take_names else []
        makers += [] if self.has_relative_budget else [self.add_stray_pod]
        makers += [self.hold_pod, self.add_dependent, self.drain_node, self.change_node]
        makers += [self.taint_node] * 2
        makers += [self.evict_pod, self.drain_node, self.make_pod_unready] * 2 if self.has_budget else []
        makers += [self.change_quota] * 4 if self.has_quota else []
        return makers + ([self.repairs.pop] * 4 if self.repairs else [])

    def delete_pod(self) -> Step:
        return self.workload.build_pod_step("delete a pod", "delete_dependent", kind="Pod")

    def evict_pod(self) -> Step:
        return self.workload.build_pod_step("evict a pod", "evict_pod")

    def make_pod_unready(self) -> Step:
        return self.workload.build_pod_step("a pod becomes unready", "make_pod_unready")

    def fail_pod(self) -> Step:
        exit_code = self.random.choice([137, 137, 0])
        return self.workload.build_pod_step(f"a pod ends with {exit_code}", "end_pod", exit_code=exit_code)

    def relabel_pod(self) -> Step:
        """Kubernetes does not update a budget for a pod that has left it, so the step requests that update."""
        labels = {"app": "debug", "batch.kubernetes.io/controller-uid": None}
        step = self.workload.build_pod_step("take a pod's labels", "patch_pod", metadata={"labels": labels})
        return add_reconcile(step, "PodDisruptionBudget") if self.has_budget else step

    def hold_pod(self) -> Step:
        self.holds_pod = True
        self.repairs.append(Step("remove the finalizer", [{"do": "remove_finalizer", "finalizer": HOLD_FINALIZER}]))
        return self.workload.build_pod_step("delete a pod with a finalizer", "hold_pod", finalizer=HOLD_FINALIZER)

    def add_stray_pod(self) -> Step:
        """The pod names its node, because otherwise the scheduler would race with the controller that deletes it."""
        self.added_objects += 1
        name = self.random.choice([f"stray{self.added_objects}", f"{NAME}-{self.added_objects + 3}"])
        node = self.choose_node()
        pod = manifests.build_pod(self.namespace, name, LABELS, nodeName=node)
        return create_objects("add a stray pod", pod, wait_seconds=POD_GC_SECONDS if node in self.deleted_nodes else 0)

    def add_dependent(self) -> Step:
        self.added_objects += 1
        action = {
            "do": "create_dependent",
            "name": f"dependent{self.added_objects}",
            "owners": self.random.choice([["workload"], ["workload", "node"], ["missing"], ["workload", "missing"]]),
            "workload_kind": self.workload.kind,
            "blocks": self.workload.chance(0.5),
            "finalizers": [HOLD_FINALIZER] if self.workload.chance(0.4) else [],
        }
        return Step(f"add a ConfigMap that belongs to: {', '.join(action['owners'])}", [action])

    def choose_node(self) -> str:
        return f"{self.namespace}-{self.random.choice('aabc')}"

    def patch_node(self, title: str, change: Object, repair: Object, subresource: str = "") -> Step:
        action = {"do": "patch", "kind": "Node", "name": self.choose_node(), "subresource": subresource}
        self.repairs.append(Step(f"undo: {title}", [action | {"document": repair}]))
        return Step(title, [action | {"document": change}])

    def taint_node(self) -> Step:
        """Kubernetes does not update a DaemonSet's status for a taint that moves no pod, so the step requests that."""
        effect = self.random.choice(["NoSchedule", "NoExecute", "NoExecute", "PreferNoSchedule"])
        action = {"do": "set_taint", "node": self.choose_node(), "key": manifests.TAINT_KEY}
        self.repairs.append(Step("remove the taint", [action | {"effect": ""}]))
        step = Step(f"taint a node with {effect}", [action | {"effect": effect}])
        if not isinstance(self.workload, workloads.DaemonSet) or effect != "NoSchedule":
            return step
        self.workload.may_have_misscheduled_pods = True
        return add_reconcile(step, "DaemonSet")

    def drain_node(self) -> Step:
        cordon = self.patch_node("cordon", {"spec": {"unschedulable": True}}, {"spec": {"unschedulable": None}})
        return Step("drain a node", [*cordon.actions, {"do": "drain_node", "node": cordon.actions[0]["name"]}])

    def change_node(self) -> Step:
        if self.workload.chance(0.2):
            node = self.choose_node()
            self.deleted_nodes.add(node)
            return Step("delete a node", [{"do": "delete", "kind": "Node", "name": node}], POD_GC_SECONDS)
        if self.workload.chance(0.5):
            change, repair = ({"metadata": {"labels": {manifests.POOL_LABEL: pool}}} for pool in ("spare", "main"))
            return self.patch_node("move a node to another pool", change, repair)
        ready = {"type": "Ready", "status": "True", "reason": "KubeletReady"}
        change, repair = (
            {"status": {"conditions": [ready, {"type": "DiskPressure", "status": status}]}}
            for status in ("True", "False")
        )
        return self.patch_node("report disk pressure", change, repair, "status")

    def change_quota(self) -> Step:
        action = {"do": "patch", "kind": "ResourceQuota", "name": NAME, "document": {"spec": self.choose_quota()}}
        return Step("change the quota", [action])

    def delete_workload(self) -> list[Step]:
        propagation = self.random.choice(["Background", "Foreground", "Orphan"])
        action = {"do": "delete", "kind": self.workload.kind, "name": NAME, "propagation": propagation}
        deletion = Step(f"delete the {self.workload.kind} ({propagation})", [action])
        creates_again = propagation == "Orphan" and (self.may_take_names or not self.holds_pod)
        return [deletion, self.workload.create()] if creates_again else [deletion]

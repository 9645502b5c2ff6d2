"""For each workload kind: a random manifest, and the steps that users take with that kind.

Real time cannot be replayed, so every duration is either so short that a step waits for it, or so long that it never
ends. The kubelet stand-in reports timestamps in the past to let long durations pass.
"""

from collections.abc import Callable
from copy import deepcopy
from random import Random

from tests.differential import manifests
from tests.differential.kubelets import COST_LABEL, MIN_READY_SECONDS
from tests.differential.scenario import Object, Step, format_namespace

NAME = "web"
LABELS = {"app": NAME}
NO_DEADLINE_SECONDS = 100 * MIN_READY_SECONDS
SHORT_TIMER_SECONDS = 4.0
"""Enough for a timer of one second, whose start is stored in whole seconds."""
NO_SPREADING = [{"maxSkew": 1, "topologyKey": "example.com/none", "whenUnsatisfiable": "ScheduleAnyway"}]
"""Replaces the default spreading, under which the nodes of distinct pods depend on the order of their creation."""

StepMaker = Callable[[], Step]


class Workload:
    """The workload of one scenario. ``spec`` follows the steps, so that the workload can be created again."""

    kind = ""
    allows_quota = True

    def __init__(self, seed: int, random: Random) -> None:
        self.random = random
        self.namespace = format_namespace(seed)
        self.timer_seconds = 0.0
        self.template = {
            "metadata": {"labels": dict(LABELS)},
            "spec": manifests.build_pod_spec(self.namespace, "app:v1"),
        }
        self.images = ["app:v1"]
        if self.chance(0.3):
            toleration = {"key": manifests.TAINT_KEY, "operator": "Exists"}
            limits = [
                {},
                {"effect": "NoSchedule"},
                *({"effect": "NoExecute", "tolerationSeconds": n} for n in (0, 9999)),
            ]
            self.template["spec"]["tolerations"] = [toleration | random.choice(limits)]
        self.spec = self.build_spec()

    def build_spec(self) -> Object:
        raise NotImplementedError

    def list_step_makers(self) -> list[StepMaker]:
        """The steps that are special to the kind. A step that is listed twice is twice as likely."""
        raise NotImplementedError

    def list_prerequisites(self) -> list[Object]:
        return []

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def choose_fields(self, **choices: list[object]) -> Object:
        """One random value for each field. The value None leaves the field out."""
        chosen = {name: self.random.choice(values) for name, values in choices.items()}
        return {name: value for name, value in chosen.items() if value is not None}

    def create(self) -> Step:
        manifest = manifests.build_object(self.kind, NAME, spec=deepcopy(self.spec))
        return Step(f"create the {self.kind}", [{"do": "create", "manifest": manifest}])

    def build_patch(self, document: Object, **options: str) -> Object:
        return {"do": "patch", "kind": self.kind, "name": NAME, "document": deepcopy(document), **options}

    def change_spec(self, title: str, wait_seconds: float = 0.0, **fields: object) -> Step:
        self.spec.update(fields)
        return Step(title, [self.build_patch({"spec": fields})], wait_seconds)

    def build_pod_step(self, title: str, action: str, **arguments: object) -> Step:
        return Step(title, [{"do": action, "position": self.random.randrange(12), **arguments}])

    def scale(self) -> Step:
        replicas = self.random.choice([count for count in range(6) if count != self.spec["replicas"]])
        return self.change_spec(f"scale to {replicas}", replicas=replicas)

    def set_image(self, title: str, image: str, **fields: object) -> Step:
        self.images.append(image)
        self.template["spec"]["containers"][0]["image"] = image
        return self.change_spec(f"{title} {image}", template=self.template, **fields)

    def update(self) -> Step:
        return self.set_image("update to", f"app:v{len(self.images) + 1}")

    def update_badly(self) -> Step:
        return self.set_image("update to", f"app:{self.random.choice(['unready', 'missing'])}{len(self.images) + 1}")

    def roll_back(self) -> Step:
        return (
            self.set_image("roll back to", self.random.choice(self.images[:-1])) if self.images[1:] else self.update()
        )

    def age_pods(self) -> Step:
        return Step("let minReadySeconds pass", [{"do": "age_pods"}])

    def list_aging_steps(self) -> list[StepMaker]:
        return [self.age_pods] * 5 if self.spec.get("minReadySeconds") else []

    def build_replicated_spec(self) -> Object:
        spec = {"replicas": self.random.randint(1, 4), "selector": {"matchLabels": LABELS}, "template": self.template}
        return spec | ({"minReadySeconds": MIN_READY_SECONDS} if self.chance(0.15) else {})


class ReplicaSet(Workload):
    kind = "ReplicaSet"

    def build_spec(self) -> Object:
        if self.chance(0.25):
            term = {"labelSelector": {"matchLabels": LABELS}, "topologyKey": manifests.HOSTNAME_LABEL}
            affinity = self.template["spec"]["affinity"]
            affinity["podAntiAffinity"] = {"requiredDuringSchedulingIgnoredDuringExecution": [term]}
        return self.build_replicated_spec()

    def list_step_makers(self) -> list[StepMaker]:
        return [self.scale] * 4 + [self.set_deletion_cost, self.restart_container, *self.list_aging_steps()]

    def set_deletion_cost(self) -> Step:
        annotations = {"controller.kubernetes.io/pod-deletion-cost": self.random.choice(["-5", "7"])}
        return self.build_pod_step("set a deletion cost", "patch_pod", metadata={"annotations": annotations})

    def restart_container(self) -> Step:
        return self.build_pod_step("restart a container", "restart_container")


class ReplicationController(ReplicaSet):
    kind = "ReplicationController"

    def build_spec(self) -> Object:
        return super().build_spec() | {"selector": LABELS}


class Deployment(Workload):
    kind = "Deployment"

    def build_spec(self) -> Object:
        self.template["metadata"]["labels"][COST_LABEL] = "true"
        if self.chance(0.3):
            self.template["spec"]["topologySpreadConstraints"] = NO_SPREADING
        spec = self.build_replicated_spec() | self.choose_fields(revisionHistoryLimit=[None, None, 0, 1])
        surge, unavailable = self.random.choice([("25%", "25%"), (1, 0), (0, 1), ("50%", "50%"), (2, 1), ("100%", 0)])
        rolling = {"rollingUpdate": {"maxSurge": surge, "maxUnavailable": unavailable}}
        spec["strategy"] = {"type": "Recreate"} if self.chance(0.25) else rolling
        spec["progressDeadlineSeconds"] = NO_DEADLINE_SECONDS
        if "minReadySeconds" not in spec and self.chance(0.2):
            spec["progressDeadlineSeconds"], self.timer_seconds = 1, SHORT_TIMER_SECONDS
        return spec

    def list_step_makers(self) -> list[StepMaker]:
        frequent = [self.update, self.update_badly, self.scale, self.roll_back, self.toggle_pause] * 2
        return [*frequent, self.annotate, self.delete_replicaset, self.request_rollback, *self.list_aging_steps()]

    def toggle_pause(self) -> Step:
        paused = not self.spec.get("paused")
        return self.change_spec("pause" if paused else "resume", paused=paused)

    def annotate(self) -> Step:
        annotations = {"kubernetes.io/change-cause": f"cause {self.random.randrange(100)}"}
        return Step("annotate", [self.build_patch({"metadata": {"annotations": annotations}})])

    def request_rollback(self) -> Step:
        annotations = {"deprecated.deployment.rollback.to": self.random.choice("0012")}
        return Step("roll back by annotation", [self.build_patch({"metadata": {"annotations": annotations}})])

    def delete_replicaset(self) -> Step:
        """After a background deletion, the default spreading counts the old pods only if the collector is slow."""
        is_spread = "topologySpreadConstraints" not in self.template["spec"]
        propagation = self.random.choice(["Foreground", "Orphan"]) if is_spread else "Background"
        title = f"delete a ReplicaSet ({propagation})"
        return self.build_pod_step(title, "delete_dependent", kind="ReplicaSet", propagation=propagation)


class StatefulSet(Workload):
    kind = "StatefulSet"

    def build_spec(self) -> Object:
        spec = self.build_replicated_spec() | self.choose_fields(
            serviceName=[None, NAME],
            podManagementPolicy=[None, "Parallel"],
            revisionHistoryLimit=[None, None, 0, 1],
            ordinals=[None, None, None, {"start": 2}],
        )
        rolling = self.choose_fields(partition=[0, 0, 1, 2], maxUnavailable=[None, None, 2, "50%"])
        spec["updateStrategy"] = {"type": "OnDelete"} if self.chance(0.2) else {"rollingUpdate": rolling}
        self.template["spec"]["topologySpreadConstraints"] = NO_SPREADING
        self.allows_quota = "podManagementPolicy" not in spec  # Parallel pods compete for a quota in random order.
        return spec

    def list_step_makers(self) -> list[StepMaker]:
        frequent = [self.update, self.scale] * 2 + [self.update_badly, self.roll_back, self.move_partition]
        return [*frequent, self.move_ordinals, *self.list_aging_steps()]

    def move_partition(self) -> Step:
        strategy = {"type": "RollingUpdate", "rollingUpdate": {"partition": self.random.randrange(3)}}
        return self.change_spec("move the partition", updateStrategy=strategy)

    def move_ordinals(self) -> Step:
        return self.change_spec("move the first ordinal", ordinals={"start": self.random.randrange(3)})


class StatefulSetWithVolumes(StatefulSet):
    def build_spec(self) -> Object:
        spec = super().build_spec() | {"podManagementPolicy": "OrderedReady"}
        self.allows_quota = True
        self.volume_count = self.random.randint(2, 4)
        self.are_volumes_local = self.chance(0.5)
        self.deleting_fields: set[str] = set()
        """The fields of the retention policy that have been set to ``Delete`` at some time."""
        claim = {"metadata": {"name": "data"}, "spec": manifests.build_claim_spec(self.namespace, 1)}
        return spec | {"volumeClaimTemplates": [claim], "persistentVolumeClaimRetentionPolicy": self.choose_retention()}

    def choose_retention(self) -> Object:
        policy = self.choose_fields(whenDeleted=["Retain", "Delete"], whenScaled=["Retain", "Delete"])
        self.deleting_fields |= {field for field, value in policy.items() if value == "Delete"}
        return policy

    def list_prerequisites(self) -> list[Object]:
        binding_mode = self.random.choice(["Immediate", "WaitForFirstConsumer"])
        volumes = [self.build_volume(size) for size in range(1, self.volume_count + 1)]
        return [manifests.build_storage_class(self.namespace, binding_mode), *volumes]

    def build_volume(self, gibibytes: int) -> Object:
        letter = self.random.choice("abc") if self.are_volumes_local else ""
        return manifests.build_volume(self.namespace, gibibytes, letter)

    def list_step_makers(self) -> list[StepMaker]:
        return [self.scale] * 4 + [self.update, self.add_volume, self.delete_volume, self.change_retention]

    def add_volume(self) -> Step:
        self.volume_count += 1
        return Step("add a volume", [{"do": "create", "manifest": self.build_volume(self.volume_count)}], 8.0)

    def delete_volume(self) -> Step:
        kind = self.random.choice(["PersistentVolume", "PersistentVolumeClaim"])
        return self.build_pod_step(f"delete a {kind}", "delete_dependent", kind=kind)

    def change_retention(self) -> Step:
        """Podium applies ``Retain`` to all claims at once, whereas Kubernetes stops at the first unavailable pod."""
        policy = self.choose_retention()
        step = self.change_spec("change the retention", persistentVolumeClaimRetentionPolicy=policy)
        if all(policy[field] == "Delete" for field in self.deleting_fields):
            return step
        return Step("retain the claims of an available set", [step.actions[0] | {"do": "patch_if_available"}])


class DaemonSet(Workload):
    kind = "DaemonSet"
    allows_quota = False  # The nodes compete for a quota in random order.
    may_have_misscheduled_pods = False
    """A rollout that gets stuck reaches such a pod only if Kubernetes happens to update the pod's node early."""

    def build_spec(self) -> Object:
        surge, unavailable = self.random.choice([(0, 1), (0, 2), (0, "50%"), (1, 0), ("50%", 0)])
        rolling = {"rollingUpdate": {"maxSurge": surge, "maxUnavailable": unavailable}}
        strategy = {"type": "OnDelete"} if self.chance(0.2) else rolling
        spec = {"selector": {"matchLabels": LABELS}, "template": self.template, "updateStrategy": strategy}
        self.timer_seconds = SHORT_TIMER_SECONDS  # Failed pods are replaced with back-off.
        return spec | self.choose_fields(revisionHistoryLimit=[None, None, 0, 1])

    def list_step_makers(self) -> list[StepMaker]:
        return [self.update] * 3 + [self.roll_back] + ([] if self.may_have_misscheduled_pods else [self.update_badly])

    def update_badly(self) -> Step:
        step = super().update_badly()
        return Step(step.title, step.actions, ends_in_daemon_rollout=True)


class Job(Workload):
    kind = "Job"

    def build_spec(self) -> Object:
        self.template["spec"]["restartPolicy"] = "OnFailure" if self.chance(0.2) else "Never"
        spec = {"template": self.template} | self.choose_fields(
            completions=[None, 1, 2, 3, 4],
            parallelism=[1, 2, 2, 3],
            backoffLimit=[0, 1, 2, 2],
            suspend=[None, None, None, None, True],
            ttlSecondsAfterFinished=[None, None, None, 0, 9999],
            podReplacementPolicy=[None, None, "Failed"],
        )
        if self.template["spec"]["restartPolicy"] == "Never" and self.chance(0.4):
            disruptions = {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]}
            rules = [build_exit_rule("FailJob", 42), build_exit_rule("Ignore", 3), disruptions]
            spec |= {"podFailurePolicy": {"rules": rules}, "podReplacementPolicy": "Failed"}
        return spec

    def list_step_makers(self) -> list[StepMaker]:
        steps = [self.succeed] * 5 + [self.fail] * 3 + [self.toggle_suspension] * 2
        return [*steps, self.change_parallelism, self.set_deadline]

    def succeed(self) -> Step:
        return self.build_pod_step("a pod succeeds", "end_pod", exit_code=0)

    def fail(self) -> Step:
        if self.template["spec"]["restartPolicy"] == "OnFailure":
            return self.build_pod_step("restart a container", "restart_container")
        exit_code = self.random.choice([1, 1, 3, 42])
        return self.build_pod_step(f"a pod exits with {exit_code}", "end_pod", exit_code=exit_code)

    def toggle_suspension(self) -> Step:
        suspend = not self.spec.get("suspend")
        return self.change_spec("suspend" if suspend else "resume", suspend=suspend)

    def change_parallelism(self) -> Step:
        parallelism = self.random.randrange(4)
        return self.change_spec(f"set the parallelism to {parallelism}", parallelism=parallelism)

    def set_deadline(self) -> Step:
        if self.spec.get("suspend"):
            return self.toggle_suspension()
        return Step("let the deadline pass", [self.build_patch({"spec": {"activeDeadlineSeconds": 1}})], 2.0)


class IndexedJob(Job):
    allows_quota = False  # The indexes compete for a quota in random order.

    def build_spec(self) -> Object:
        self.template["spec"]["topologySpreadConstraints"] = NO_SPREADING  # A Service would spread the indexes.
        spec = super().build_spec() | {"completionMode": "Indexed", "completions": self.random.randint(2, 4)}
        if self.template["spec"]["restartPolicy"] == "Never" and self.chance(0.6):
            del spec["backoffLimit"]
            spec |= self.choose_fields(backoffLimitPerIndex=[0, 1], maxFailedIndexes=[None, 0, 1])
            if "podFailurePolicy" in spec:
                spec["podFailurePolicy"]["rules"][0] = build_exit_rule("FailIndex", 42)
        if self.chance(0.35):
            rules = [{"succeededIndexes": "0"}, {"succeededCount": 2}, {"succeededIndexes": "0-1", "succeededCount": 1}]
            spec["successPolicy"] = {"rules": [self.random.choice(rules)]}
        return spec

    def list_step_makers(self) -> list[StepMaker]:
        return [*super().list_step_makers(), self.resize]

    def resize(self) -> Step:
        size = self.random.randint(2, 4)
        return self.change_spec(f"resize to {size}", completions=size, parallelism=size)


class CronJob(Workload):
    """Runs once a year. A step makes a run due by moving the schedule to a later day that has already passed."""

    kind = "CronJob"
    allows_quota = False  # Several Jobs compete for a quota in random order.

    def build_spec(self) -> Object:
        self.day = 1
        self.template["spec"]["restartPolicy"] = "Never"
        job = {"metadata": {"labels": LABELS}, "spec": {"template": self.template, "backoffLimit": 0}}
        return {"schedule": "0 0 1 1 *", "jobTemplate": job} | self.choose_fields(
            concurrencyPolicy=["Allow", "Forbid", "Replace"],
            successfulJobsHistoryLimit=[None, 0, 1],
            failedJobsHistoryLimit=[None, 0],
            startingDeadlineSeconds=[None] * 8 + [60, 10**9],
            timeZone=[None, None, "Asia/Tokyo"],
        )

    def create(self) -> Step:
        missed_run = self.build_patch({"status": {"lastScheduleTime": "2025-06-01T00:00:00Z"}}, subresource="status")
        return Step("create the CronJob, which has missed a run", [*super().create().actions, missed_run])

    def list_step_makers(self) -> list[StepMaker]:
        return [self.make_run_due] * 6 + [self.end_pod] * 5 + [self.toggle_suspension] * 2 + [self.delete_job]

    def make_run_due(self) -> Step:
        self.day += 1
        step = self.change_spec("move the schedule", schedule=f"0 0 {self.day} 1 *")
        relabeling = self.build_patch({"metadata": {"labels": {"day": str(self.day)}}})
        return Step("move the schedule and change a label", [*step.actions, relabeling])

    def end_pod(self) -> Step:
        exit_code = self.random.choice([0, 0, 1])
        return self.build_pod_step(f"a pod exits with {exit_code}", "end_pod", exit_code=exit_code)

    def toggle_suspension(self) -> Step:
        suspend = not self.spec.get("suspend")
        return self.change_spec("suspend" if suspend else "resume", suspend=suspend)

    def delete_job(self) -> Step:
        return self.build_pod_step("delete a Job", "delete_dependent", kind="Job")


def build_exit_rule(action: str, exit_code: int) -> Object:
    return {"action": action, "onExitCodes": {"operator": "In", "values": [exit_code]}}

"""Situations whose whole first line is recorded in ``first_lines.txt``.

Those of ``TOGETHER`` share a cluster, each in a namespace of its own; each of ``ALONE`` changes what all share.
``python -m tests.diagnostics.asked --write`` records the lines again; review the difference.
"""

import asyncio
import re
import sys
from collections.abc import AsyncIterator
from math import inf
from pathlib import Path

from orchestrator import Cluster
from orchestrator.kubelet.runtime.behaviour import Behaviour, Rule
from tests.diagnostics import further
from tests.diagnostics.parts import (
    AVERAGE_OF_FIVE,
    CACHE_AFFINITY_TERMS,
    HOLD_FINALIZER,
    LATE_BINDING,
    MINUTELY_CRONJOB,
    MISSING_OWNER,
    MOUNT,
    REQUIRED,
    SETTINGS,
    SPREAD,
    USES_CLAIM,
    WEB_INGRESS,
    WIDGET,
    ZONE_SELECTOR,
    RecordedSituation,
    autoscaler_manifest,
    definition,
    delete_action,
    join_manifests,
    object_,
    probe,
    recorded_situation,
    storage_class,
    taint_action,
    volume,
)
from tests.diagnostics.situations import BUDGET, HUGE_CPU_REQUEST, QUOTA, claim, job, pod, service, workload

FIRST_LINES_PATH = Path(__file__).with_name("first_lines.txt")
BEGIN = "2026-01-01T00:00:00Z"
STEP_SECONDS = 30
"""Between two manifests, and before the act."""
LAST_SECONDS = 150
GENERATED_PATTERNS = (
    (re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ"), "TIME"),
    (re.compile(r"-([0-9a-f]{8,10}|\d{8})\b"), "-*"),
    (re.compile(r"\b(web|import|nightly)(-\*|-\d)?-[a-z0-9]{5}\b"), r"\1-*"),
    (re.compile(r"\bnode-\d\b"), "node-N"),
    (re.compile(r"\d+ restarts?"), "N restarts"),
)
RULES = (
    Rule(Behaviour(run_seconds=inf), image="hangs:*"),
    Rule(Behaviour(run_seconds=1, exit_code=4), image="fails:*"),
    Rule(Behaviour(run_seconds=58, exit_code=2), image="fails-later:*"),
    Rule(Behaviour(commands=lambda arguments: (1, "no such table")), image="fussy:*"),
    Rule(Behaviour(stop_seconds=900), image="slow:*"),
    Rule(Behaviour(http={"/up": (503, "no database")}), image="broken:*"),
    Rule(Behaviour(memory_bytes=200 * 1024 * 1024), image="greedy:*"),
    Rule(Behaviour(pull_error="manifest unknown"), image="missing:*"),
    Rule(Behaviour(pull_error="unauthorized: authentication required"), image="private:*"),
)
"""The images of the situations, by what they do."""

TOGETHER = [
    recorded_situation("startup probe", "pod/web", pod(image="broken:1", container=probe("startupProbe"))),
    recorded_situation(
        "out of memory", "pod/web", pod(image="greedy:1", container="resources: {limits: {memory: 64Mi}}")
    ),
    recorded_situation(
        "init container hangs", "pod/web", pod(spec='initContainers: [{name: prepare, image: "hangs:1"}]')
    ),
    recorded_situation(
        "sidecar has not started",
        "pod/web",
        pod(
            spec=f'initContainers: [{{name: proxy, image: "broken:1", restartPolicy: Always, '
            f"{probe('startupProbe', 900)}}}]"
        ),
    ),
    recorded_situation(
        "node affinity", "pod/web", pod(spec=f"affinity: {{nodeAffinity: {{{REQUIRED}: {ZONE_SELECTOR}}}}}")
    ),
    recorded_situation(
        "pod affinity", "pod/web", pod(spec=f"affinity: {{podAffinity: {{{REQUIRED}: {CACHE_AFFINITY_TERMS}}}}}")
    ),
    recorded_situation(
        "spread over zones", "deployment/web", workload(template=f"topologySpreadConstraints: [{SPREAD}]")
    ),
    recorded_situation("memory", "pod/web", pod(container="resources: {requests: {memory: 9000Gi}}")),
    recorded_situation(
        "cpu and memory", "pod/web", pod(container="resources: {requests: {memory: 9000Gi, cpu: 9000}}")
    ),
    recorded_situation("unknown node", "pod/web", pod(spec="nodeName: node-77")),
    recorded_situation(
        "missing key in a volume",
        "pod/web",
        SETTINGS,
        pod(
            container=MOUNT,
            spec="volumes: [{name: v, configMap: {name: settings, items: [{key: colour, path: c}]}}]",
        ),
    ),
    recorded_situation(
        "pod with a finalizer",
        "pod/web",
        pod().replace("{name: web,", f"{{name: web, {HOLD_FINALIZER},"),
        act=delete_action("pod/web"),
    ),
    recorded_situation(
        "slow stop",
        "pod/web",
        pod(image="slow:1", spec="terminationGracePeriodSeconds: 900"),
        act=delete_action("pod/web"),
    ),
    recorded_situation("deadline of a pod", "pod/web", pod(spec="activeDeadlineSeconds: 5")),
    recorded_situation("failed for good", "pod/web", pod(image="fails:1", spec="restartPolicy: Never")),
    recorded_situation("restarts now and then", "pod/web", pod(image="fails-later:1")),
    recorded_situation(
        "missing pull secret", "pod/web", pod(image="private:1", spec="imagePullSecrets: [{name: registry}]")
    ),
    recorded_situation("deleted by its user", "pod/web", pod(), act=delete_action("pod/web")),
    recorded_situation("rollout of a wrong image", "deployment/web", workload(), workload(image="missing:1")),
    recorded_situation("rollout without room", "deployment/web", workload(), workload(container=HUGE_CPU_REQUEST)),
    recorded_situation("ready for a while", "deployment/web", workload(more="minReadySeconds: 300")),
    recorded_situation("unknown priority class", "deployment/web", workload(template="priorityClassName: urgentt")),
    recorded_situation(
        "quota wants limits",
        "deployment/web",
        join_manifests(object_("ResourceQuota", "cpu", "spec: {hard: {limits.cpu: 2}}"), workload()),
    ),
    recorded_situation(
        "claims of a stateful set",
        "statefulset/web",
        workload(
            "StatefulSet",
            more="volumeClaimTemplates: [{metadata: {name: v}, spec: {accessModes: [ReadWriteOnce], "
            "storageClassName: of-nobody, resources: {requests: {storage: 1Gi}}}}]",
            container=MOUNT,
        ),
    ),
    recorded_situation(
        "stateful set without its service", "statefulset/web", workload("StatefulSet", more="serviceName: web")
    ),
    recorded_situation(
        "updated on deletion only",
        "statefulset/web",
        workload("StatefulSet", more="updateStrategy: {type: OnDelete}"),
        workload("StatefulSet", more="updateStrategy: {type: OnDelete}", image="app:2"),
    ),
    recorded_situation(
        "partition",
        "statefulset/web",
        workload("StatefulSet", more="replicas: 2"),
        workload(
            "StatefulSet",
            more="replicas: 2\n  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1}}",
            image="app:2",
        ),
    ),
    recorded_situation("daemon set without room", "daemonset/web", workload("DaemonSet", container=HUGE_CPU_REQUEST)),
    recorded_situation("retries of a job", "job/import", job().replace("app:1", "fails:1")),
    recorded_situation(
        "policy of a job",
        "job/import",
        job("podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {operator: In, values: [4]}}]}, ").replace(
            "app:1", "fails:1"
        ),
    ),
    recorded_situation(
        "indexed job",
        "job/import",
        job("completions: 2, completionMode: Indexed, backoffLimitPerIndex: 0, ").replace("app:1", "fails:1"),
    ),
    recorded_situation("suspended job", "job/import", job("suspend: true, ")),
    recorded_situation(
        "earlier job still runs",
        "cronjob/nightly",
        MINUTELY_CRONJOB.replace("  schedule", "  concurrencyPolicy: Forbid\n  schedule").replace("app:1", "hangs:1"),
    ),
    recorded_situation(
        "quota of jobs",
        "cronjob/nightly",
        join_manifests(object_("ResourceQuota", "none", 'spec: {hard: {count/jobs.batch: "0"}}'), MINUTELY_CRONJOB),
    ),
    recorded_situation(
        "wrong port number",
        "service/web",
        join_manifests(pod(container="ports: [{containerPort: 8080}]"), service(port="port: 80, targetPort: 8081")),
    ),
    recorded_situation("service without a selector", "service/web", service().replace("selector: {app: web}, ", "")),
    recorded_situation("service of no pods", "service/web", join_manifests(workload(more="replicas: 0"), service())),
    recorded_situation(
        "wrong port of an ingress", "ingress/web", join_manifests(pod(), service(), WEB_INGRESS.replace("80", "81"))
    ),
    recorded_situation(
        "unknown ingress class",
        "ingress/web",
        join_manifests(pod(), service(), WEB_INGRESS.replace("spec: {", "spec: {ingressClassName: nginx, ")),
    ),
    recorded_situation(
        "missing certificate",
        "ingress/web",
        join_manifests(pod(), service(), WEB_INGRESS.replace("spec: {", "spec: {tls: [{secretName: cert}], ")),
    ),
    recorded_situation(
        "claim in use",
        "persistentvolumeclaim/data",
        join_manifests(claim(""), USES_CLAIM),
        act=delete_action("persistentvolumeclaim/data"),
    ),
    recorded_situation(
        "claim that is too large",
        "pod/web",
        join_manifests(volume("small", "500Mi"), claim("storageClassName: of-small, "), USES_CLAIM),
    ),
    recorded_situation(
        "wrong access mode",
        "persistentvolumeclaim/data",
        join_manifests(volume("read", "5Gi", "ReadOnlyMany"), claim("storageClassName: of-read, ")),
    ),
    recorded_situation(
        "released volume",
        "persistentvolume/old",
        join_manifests(volume("old", "5Gi"), claim("storageClassName: of-old, ")),
        act=delete_action("persistentvolumeclaim/data"),
    ),
    recorded_situation(
        "missing provisioner",
        "pod/web",
        join_manifests(
            storage_class("ebs", "volumeBindingMode: WaitForFirstConsumer"),
            claim("storageClassName: ebs, "),
            USES_CLAIM,
        ),
    ),
    recorded_situation(
        "claim without a pod",
        "persistentvolumeclaim/data",
        join_manifests(storage_class("late", LATE_BINDING), claim("storageClassName: late, ")),
    ),
    recorded_situation("autoscaler without requests", "hpa/web", join_manifests(workload(), autoscaler_manifest())),
    recorded_situation(
        "autoscaler of nothing", "hpa/web", join_manifests(workload(more="replicas: 0"), autoscaler_manifest())
    ),
    recorded_situation(
        "autoscaler of broken pods", "hpa/web", join_manifests(workload(image="missing:1"), autoscaler_manifest())
    ),
    recorded_situation(
        "unknown metric",
        "hpa/web",
        join_manifests(
            workload(),
            autoscaler_manifest(
                f"metrics: [{{type: Pods, pods: {{metric: {{name: requests}}, target: {AVERAGE_OF_FIVE}}}}}]"
            ),
        ),
    ),
    recorded_situation("budget of nothing", "poddisruptionbudget/web", BUDGET),
    recorded_situation(
        "budget of zero",
        "poddisruptionbudget/web",
        join_manifests(workload(), BUDGET.replace("minAvailable: 2", "maxUnavailable: 0")),
    ),
    recorded_situation(
        "budget of broken pods", "poddisruptionbudget/web", join_manifests(workload(image="fails:1"), BUDGET)
    ),
    recorded_situation("full quota", "resourcequota/small", join_manifests(pod(), QUOTA)),
    recorded_situation(
        "owner gone",
        "configmap/child",
        object_("ConfigMap", "child").replace("name: child", f"name: child, {MISSING_OWNER}"),
    ),
    recorded_situation(
        "deleted in the foreground",
        "deployment/web",
        workload().replace("metadata: {labels", f"metadata: {{{HOLD_FINALIZER}, labels"),
        act=delete_action("deployment/web", propagation="Foreground"),
    ),
    recorded_situation(
        "names of a custom kind", "crd/gadgets.example.com", definition("widgets"), definition("gadgets")
    ),
    *further.TOGETHER,
]
ALONE = [
    recorded_situation("condition of a custom object", "widget/w", definition("widgets"), WIDGET),
    recorded_situation("tainted node", "node/node-1", act=taint_action("gpu", "NoSchedule")),
    recorded_situation(
        "daemon set without a toleration", "daemonset/web", workload("DaemonSet"), act=taint_action("gpu", "NoExecute")
    ),
    recorded_situation(
        "only one node will do, and it is lost",
        "deployment/web",
        workload(template="nodeSelector: {kubernetes.io/hostname: node-1}, tolerations: []"),
        act=lambda cluster, namespace: cluster.faults.power_off("node-1"),
    ),
    *further.ALONE,
]


async def collect_first_lines() -> str:
    async with Cluster(nodes=4, clock="virtual", begin=BEGIN) as cluster:
        lines = [line async for line in _diagnose_situations(cluster, TOGETHER)]
    for situation in ALONE:
        async with Cluster(nodes=2, clock="virtual", begin=BEGIN) as cluster:
            lines += [line async for line in _diagnose_situations(cluster, [situation])]
    return "\n".join(lines) + "\n"


async def prepare_situations(cluster: Cluster, situations: list[RecordedSituation]) -> dict[str, str]:
    """Returns the namespace of each situation, by its name."""
    cluster.behave(*RULES)
    names = {situation.name: situation.name.replace(" ", "-").replace(",", "") for situation in situations}
    for situation in situations:
        await cluster.apply(object_("Namespace", names[situation.name]))
    await cluster.advance(seconds=1)
    for step in range(max(len(situation.manifests) for situation in situations)):
        for situation in situations:
            if step < len(situation.manifests):
                await cluster.apply(situation.manifests[step], namespace=names[situation.name])
        await cluster.advance(seconds=STEP_SECONDS)
    for situation in situations:
        if situation.act is not None:
            await situation.act(cluster, names[situation.name])
    await cluster.advance(seconds=LAST_SECONDS)
    return names


async def _diagnose_situations(cluster: Cluster, situations: list[RecordedSituation]) -> AsyncIterator[str]:
    names = await prepare_situations(cluster, situations)
    for situation in situations:
        diagnosis = await cluster.why(situation.about, namespace=names[situation.name])
        for pattern, text in GENERATED_PATTERNS:
            diagnosis = pattern.sub(text, diagnosis)
        yield f"{situation.name}\n  $ podium why {situation.about}\n  {diagnosis}"


if __name__ == "__main__":
    first_lines = asyncio.run(collect_first_lines())
    if "--write" in sys.argv:
        FIRST_LINES_PATH.write_text(first_lines)
    else:
        print(first_lines, end="")

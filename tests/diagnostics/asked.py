"""Situations whose whole first line is recorded in ``first_lines.txt``.

Those of ``TOGETHER`` share a cluster, each in a namespace of its own; each of ``ALONE`` changes what all share.
``python -m tests.diagnostics.asked --write`` records the lines again; review the difference.
"""

from __future__ import annotations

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
    CACHE,
    FIVE,
    HELD,
    INTO_WEB,
    LATE,
    MOUNT,
    OFTEN,
    ORPHAN,
    REQUIRED,
    SETTINGS,
    SPREAD,
    USES_CLAIM,
    WIDGET,
    ZONES,
    Asked,
    all_of,
    asked,
    definition,
    deletes,
    object_,
    probe,
    scaler,
    storage_class,
    taints,
    volume,
)
from tests.diagnostics.situations import BUDGET, HUNGRY, QUOTA, claim, job, pod, service, workload

RECORD = Path(__file__).with_name("first_lines.txt")
BEGIN = "2026-01-01T00:00:00Z"
STEP_SECONDS = 30
"""Between two manifests, and before the act."""
LAST_SECONDS = 150
GENERATED = (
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
    Rule(Behaviour(commands=lambda words: (1, "no such table")), image="fussy:*"),
    Rule(Behaviour(stop_seconds=900), image="slow:*"),
    Rule(Behaviour(http={"/up": (503, "no database")}), image="broken:*"),
    Rule(Behaviour(memory_bytes=200 * 1024 * 1024), image="greedy:*"),
    Rule(Behaviour(pull_error="manifest unknown"), image="missing:*"),
    Rule(Behaviour(pull_error="unauthorized: authentication required"), image="private:*"),
)
"""The images of the situations, by what they do."""

TOGETHER = [
    asked("startup probe", "pod/web", pod(image="broken:1", container=probe("startupProbe"))),
    asked("out of memory", "pod/web", pod(image="greedy:1", container="resources: {limits: {memory: 64Mi}}")),
    asked("init container hangs", "pod/web", pod(spec='initContainers: [{name: prepare, image: "hangs:1"}]')),
    asked(
        "sidecar has not started",
        "pod/web",
        pod(
            spec=f'initContainers: [{{name: proxy, image: "broken:1", restartPolicy: Always, '
            f"{probe('startupProbe', 900)}}}]"
        ),
    ),
    asked("node affinity", "pod/web", pod(spec=f"affinity: {{nodeAffinity: {{{REQUIRED}: {ZONES}}}}}")),
    asked("pod affinity", "pod/web", pod(spec=f"affinity: {{podAffinity: {{{REQUIRED}: {CACHE}}}}}")),
    asked("spread over zones", "deployment/web", workload(template=f"topologySpreadConstraints: [{SPREAD}]")),
    asked("memory", "pod/web", pod(container="resources: {requests: {memory: 9000Gi}}")),
    asked("cpu and memory", "pod/web", pod(container="resources: {requests: {memory: 9000Gi, cpu: 9000}}")),
    asked("unknown node", "pod/web", pod(spec="nodeName: node-77")),
    asked(
        "missing key in a volume",
        "pod/web",
        SETTINGS,
        pod(
            container=MOUNT,
            spec="volumes: [{name: v, configMap: {name: settings, items: [{key: colour, path: c}]}}]",
        ),
    ),
    asked(
        "pod with a finalizer", "pod/web", pod().replace("{name: web,", f"{{name: web, {HELD},"), act=deletes("pod/web")
    ),
    asked(
        "slow stop",
        "pod/web",
        pod(image="slow:1", spec="terminationGracePeriodSeconds: 900"),
        act=deletes("pod/web"),
    ),
    asked("deadline of a pod", "pod/web", pod(spec="activeDeadlineSeconds: 5")),
    asked("failed for good", "pod/web", pod(image="fails:1", spec="restartPolicy: Never")),
    asked("restarts now and then", "pod/web", pod(image="fails-later:1")),
    asked("missing pull secret", "pod/web", pod(image="private:1", spec="imagePullSecrets: [{name: registry}]")),
    asked("deleted by its user", "pod/web", pod(), act=deletes("pod/web")),
    asked("rollout of a wrong image", "deployment/web", workload(), workload(image="missing:1")),
    asked("rollout without room", "deployment/web", workload(), workload(container=HUNGRY)),
    asked("ready for a while", "deployment/web", workload(more="minReadySeconds: 300")),
    asked("unknown priority class", "deployment/web", workload(template="priorityClassName: urgentt")),
    asked(
        "quota wants limits",
        "deployment/web",
        all_of(object_("ResourceQuota", "cpu", "spec: {hard: {limits.cpu: 2}}"), workload()),
    ),
    asked(
        "claims of a stateful set",
        "statefulset/web",
        workload(
            "StatefulSet",
            more="volumeClaimTemplates: [{metadata: {name: v}, spec: {accessModes: [ReadWriteOnce], "
            "storageClassName: of-nobody, resources: {requests: {storage: 1Gi}}}}]",
            container=MOUNT,
        ),
    ),
    asked("stateful set without its service", "statefulset/web", workload("StatefulSet", more="serviceName: web")),
    asked(
        "updated on deletion only",
        "statefulset/web",
        workload("StatefulSet", more="updateStrategy: {type: OnDelete}"),
        workload("StatefulSet", more="updateStrategy: {type: OnDelete}", image="app:2"),
    ),
    asked(
        "partition",
        "statefulset/web",
        workload("StatefulSet", more="replicas: 2"),
        workload(
            "StatefulSet",
            more="replicas: 2\n  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1}}",
            image="app:2",
        ),
    ),
    asked("daemon set without room", "daemonset/web", workload("DaemonSet", container=HUNGRY)),
    asked("retries of a job", "job/import", job().replace("app:1", "fails:1")),
    asked(
        "policy of a job",
        "job/import",
        job("podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {operator: In, values: [4]}}]}, ").replace(
            "app:1", "fails:1"
        ),
    ),
    asked(
        "indexed job",
        "job/import",
        job("completions: 2, completionMode: Indexed, backoffLimitPerIndex: 0, ").replace("app:1", "fails:1"),
    ),
    asked("suspended job", "job/import", job("suspend: true, ")),
    asked(
        "earlier job still runs",
        "cronjob/nightly",
        OFTEN.replace("  schedule", "  concurrencyPolicy: Forbid\n  schedule").replace("app:1", "hangs:1"),
    ),
    asked(
        "quota of jobs",
        "cronjob/nightly",
        all_of(object_("ResourceQuota", "none", 'spec: {hard: {count/jobs.batch: "0"}}'), OFTEN),
    ),
    asked(
        "wrong port number",
        "service/web",
        all_of(pod(container="ports: [{containerPort: 8080}]"), service(port="port: 80, targetPort: 8081")),
    ),
    asked("service without a selector", "service/web", service().replace("selector: {app: web}, ", "")),
    asked("service of no pods", "service/web", all_of(workload(more="replicas: 0"), service())),
    asked("wrong port of an ingress", "ingress/web", all_of(pod(), service(), INTO_WEB.replace("80", "81"))),
    asked(
        "unknown ingress class",
        "ingress/web",
        all_of(pod(), service(), INTO_WEB.replace("spec: {", "spec: {ingressClassName: nginx, ")),
    ),
    asked(
        "missing certificate",
        "ingress/web",
        all_of(pod(), service(), INTO_WEB.replace("spec: {", "spec: {tls: [{secretName: cert}], ")),
    ),
    asked(
        "claim in use",
        "persistentvolumeclaim/data",
        all_of(claim(""), USES_CLAIM),
        act=deletes("persistentvolumeclaim/data"),
    ),
    asked(
        "claim that is too large",
        "pod/web",
        all_of(volume("small", "500Mi"), claim("storageClassName: of-small, "), USES_CLAIM),
    ),
    asked(
        "wrong access mode",
        "persistentvolumeclaim/data",
        all_of(volume("read", "5Gi", "ReadOnlyMany"), claim("storageClassName: of-read, ")),
    ),
    asked(
        "released volume",
        "persistentvolume/old",
        all_of(volume("old", "5Gi"), claim("storageClassName: of-old, ")),
        act=deletes("persistentvolumeclaim/data"),
    ),
    asked(
        "missing provisioner",
        "pod/web",
        all_of(
            storage_class("ebs", "volumeBindingMode: WaitForFirstConsumer"),
            claim("storageClassName: ebs, "),
            USES_CLAIM,
        ),
    ),
    asked(
        "claim without a pod",
        "persistentvolumeclaim/data",
        all_of(storage_class("late", LATE), claim("storageClassName: late, ")),
    ),
    asked("autoscaler without requests", "hpa/web", all_of(workload(), scaler())),
    asked("autoscaler of nothing", "hpa/web", all_of(workload(more="replicas: 0"), scaler())),
    asked("autoscaler of broken pods", "hpa/web", all_of(workload(image="missing:1"), scaler())),
    asked(
        "unknown metric",
        "hpa/web",
        all_of(
            workload(),
            scaler(f"metrics: [{{type: Pods, pods: {{metric: {{name: requests}}, target: {FIVE}}}}}]"),
        ),
    ),
    asked("budget of nothing", "poddisruptionbudget/web", BUDGET),
    asked(
        "budget of zero",
        "poddisruptionbudget/web",
        all_of(workload(), BUDGET.replace("minAvailable: 2", "maxUnavailable: 0")),
    ),
    asked("budget of broken pods", "poddisruptionbudget/web", all_of(workload(image="fails:1"), BUDGET)),
    asked("full quota", "resourcequota/small", all_of(pod(), QUOTA)),
    asked(
        "owner gone", "configmap/child", object_("ConfigMap", "child").replace("name: child", f"name: child, {ORPHAN}")
    ),
    asked(
        "deleted in the foreground",
        "deployment/web",
        workload().replace("metadata: {labels", f"metadata: {{{HELD}, labels"),
        act=deletes("deployment/web", propagation="Foreground"),
    ),
    asked("names of a custom kind", "crd/gadgets.example.com", definition("widgets"), definition("gadgets")),
    *further.TOGETHER,
]
ALONE = [
    asked("condition of a custom object", "widget/w", definition("widgets"), WIDGET),
    asked("tainted node", "node/node-1", act=taints("gpu", "NoSchedule")),
    asked("daemon set without a toleration", "daemonset/web", workload("DaemonSet"), act=taints("gpu", "NoExecute")),
    asked(
        "only one node will do, and it is lost",
        "deployment/web",
        workload(template="nodeSelector: {kubernetes.io/hostname: node-1}, tolerations: []"),
        act=lambda cluster, namespace: cluster.faults.power_off("node-1"),
    ),
    *further.ALONE,
]


async def lines() -> str:
    async with Cluster(nodes=4, clock="virtual", begin=BEGIN) as cluster:
        found = [line async for line in _answers(cluster, TOGETHER)]
    for one in ALONE:
        async with Cluster(nodes=2, clock="virtual", begin=BEGIN) as cluster:
            found += [line async for line in _answers(cluster, [one])]
    return "\n".join(found) + "\n"


async def _answers(cluster: Cluster, situations: list[Asked]) -> AsyncIterator[str]:
    cluster.behave(*RULES)
    names = {one.name: one.name.replace(" ", "-").replace(",", "") for one in situations}
    for one in situations:
        await cluster.apply(object_("Namespace", names[one.name]))
    await cluster.advance(seconds=1)
    for step in range(max(len(one.manifests) for one in situations)):
        for one in situations:
            if step < len(one.manifests):
                await cluster.apply(one.manifests[step], namespace=names[one.name])
        await cluster.advance(seconds=STEP_SECONDS)
    for one in situations:
        if one.act is not None:
            await one.act(cluster, names[one.name])
    await cluster.advance(seconds=LAST_SECONDS)
    for one in situations:
        found = await cluster.why(one.about, namespace=names[one.name])
        for pattern, text in GENERATED:
            found = pattern.sub(text, found)
        yield f"{one.name}\n  $ podium why {one.about}\n  {found}"


if __name__ == "__main__":
    answer = asyncio.run(lines())
    if "--write" in sys.argv:
        RECORD.write_text(answer)
    else:
        print(answer, end="")

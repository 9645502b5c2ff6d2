"""Measures the time from a client's request to the watch event that reports its effect."""

import json
import random
import statistics
import time
from collections import defaultdict
from collections.abc import Callable
from functools import partial
from urllib.request import Request, urlopen

from bench.api.servers import ApiServerUnderLoad
from bench.growth.objects import Object, build_object, build_template, build_workload
from bench.memory import read_memory_bytes
from orchestrator.bench.burner.readiness import list_stages
from orchestrator.bench.failure import BenchmarkError
from tests.e2e.images import IMAGE

PODS = "/api/v1/namespaces/default/pods"
JOBS = "/apis/batch/v1/namespaces/default/jobs"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
SERVE = "trap 'exit 0' TERM; sleep 86400 & wait"
TIMEOUT_SECONDS = 300


def measure_cluster(server: ApiServerUnderLoad, samples: int, pods: int) -> dict[str, float]:
    """Return the figures by the titles of their rows."""
    figures: defaultdict[str, list[float]] = defaultdict(list)
    create, delete = partial(time_creation, server), partial(time_deletion, server)
    for number in range(samples):
        name = f"single-{number}"
        pod = build_object("v1", "Pod", name, **build_shell_template(number, SERVE))
        figures["pod ready, s"].append(create(PODS, pod, lambda item: "Ready" in list_stages(item)))
        figures["pod deleted, s"].append(delete(f"{PODS}/{name}", 1))
        job = build_object("batch/v1", "Job", name, spec={"template": build_shell_template(number, "true", "Never")})
        figures["Job complete, s"].append(create(JOBS, job, lambda item: "completionTime" in item["status"]))
    deployment = build_workload("Deployment", samples, replicas=pods, template=build_shell_template(samples, SERVE))
    ready = create(DEPLOYMENTS, deployment, lambda item: item["status"].get("readyReplicas") == pods)
    memory_bytes = sum(map(read_memory_bytes, server.pids))
    return {
        **{title: statistics.median(values) for title, values in figures.items()},
        f"{pods} pods ready, s": ready,
        f"{pods} pods deleted, s": delete(f"{DEPLOYMENTS}/{deployment['metadata']['name']}", pods),
        f"memory with {pods} pods, MiB": memory_bytes / 2**20,
    }


def build_shell_template(number: int, script: str, restart_policy: str = "Always") -> Object:
    """The pods mount no token, because the compared kube-apiserver runs without the plugin that adds the token."""
    container = {"image": IMAGE, "imagePullPolicy": "Never", "command": ["sh", "-c", script]}
    return build_template(number, container, restartPolicy=restart_policy, automountServiceAccountToken=False)


def time_creation(server: ApiServerUnderLoad, path: str, manifest: Object, is_done: Callable[[Object], bool]) -> float:
    headers = {**server.headers, "Content-Type": "application/json"}
    request = Request(server.url + path, json.dumps(manifest).encode(), headers)
    watch_path = f"{path}?watch=1&fieldSelector=metadata.name={manifest['metadata']['name']}"
    return time_request(server, request, watch_path, lambda event: is_done(event["object"]))


def time_deletion(server: ApiServerUnderLoad, path: str, pods: int) -> float:
    def is_last_deletion(event: Object) -> bool:
        nonlocal pods
        pods -= event["type"] == "DELETED"
        return pods == 0

    request = Request(server.url + path, headers=server.headers, method="DELETE")
    return time_request(server, request, f"{PODS}?watch=1", is_last_deletion)


def time_request(
    server: ApiServerUnderLoad, request: Request, watch_path: str, is_last: Callable[[Object], bool]
) -> float:
    send = partial(urlopen, context=server.context, timeout=TIMEOUT_SECONDS)
    with send(Request(server.url + watch_path, headers=server.headers)) as events:
        time.sleep(random.uniform(0.2, 1.2))  # The kubelet polls each second; a fixed pause would follow that rhythm.
        start = time.perf_counter()
        send(request).close()
        if not any(is_last(json.loads(line)) for line in events):
            raise BenchmarkError(f"the watch {watch_path} ended early")
        return time.perf_counter() - start

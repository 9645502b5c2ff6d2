"""Sends each verb generated combinations of all options, in the query and the body, and notes what became of a pod.

To record kube-apiserver: ``python -m tests.oracle.generated.options KUBE_APISERVER ETCD``.
"""

import json
import sys
from pathlib import Path
from random import Random

from tests.oracle.cases import Case
from tests.oracle.record import run_kubernetes

RECORDING = Path(__file__).with_name("options.json")
REQUESTS = 300
NAMESPACE = "/api/v1/namespaces/default"
PROTECTING = ["dryRun=All", "dryRun=All&dryRun=x", "propagationPolicy=Orphan", "propagationPolicy=x"]
PROTECTING += ["orphanDependents=f", "orphanDependents=", "uid=x", "resourceVersion=1", "gracePeriodSeconds=x"]
"""Podium honours these parameters of a DELETE with a body on purpose, so that combination is not generated."""
DELETE = [*PROTECTING, "propagationPolicy=Foreground", "propagationPolicy=Background", "uid="]
DELETE += ["gracePeriodSeconds=0", "gracePeriodSeconds=7&gracePeriodSeconds=9"]
WRITE = ["dryRun=All", "dryRun=", "fieldManager=a", "fieldValidation=Strict", "fieldValidation=x", "force=0", "force="]
LIST = ["labelSelector=a", "labelSelector=!a&labelSelector=a", "limit=x", "limit=", "timeoutSeconds=x"]
LIST += ["sendInitialEvents=false", "resourceVersionMatch=NotOlderThan", "allowWatchBookmarks=0"]
LIST += [f"sendInitialEvents={value}&resourceVersionMatch=NotOlderThan" for value in ("fAlse", "", "true")]
BODIES = [None] * 4 + [{}, {}, {"dryRun": ["All"]}, {"gracePeriodSeconds": 3}, {"propagationPolicy": "Foreground"}]
BODIES += [{"orphanDependents": True}, {"preconditions": {"uid": "x"}}]


def draw_request(random, pod):
    name = pod["metadata"]["name"]
    item, selection = f"/{name}?", f"?fieldSelector=metadata.name={name}&"
    requests = [
        ("GET", item, None, []),
        ("GET", selection, None, LIST),
        ("GET", f"{selection}watch=1&timeoutSeconds=1&", None, LIST),
        ("POST", "?", pod, WRITE),
        ("PUT", f"/{name}/status?", pod | {"status": {"reason": "Changed"}}, WRITE),
        ("PATCH", f"/{name}/status?", {"status": {"reason": "Changed"}}, WRITE),
        *[("DELETE", item, random.choice(BODIES), DELETE)] * 3,
        *[("DELETE", selection, random.choice(BODIES), DELETE)] * 2,
    ]
    method, path, body, own = random.choice(requests)
    query = [*random.sample(own, min(len(own), random.randint(1, 2))), random.choice(DELETE + WRITE + LIST)]
    if method == "DELETE" and body is not None:
        query = [parameter for parameter in query if parameter not in (*PROTECTING, "dryRun=")]
    if path != item or method == "GET":  # Such a read depends on the server's history.
        query = [parameter for parameter in query if parameter != "resourceVersion=1"]
    path += "&".join(query)
    title = f"{name}: {method} {path}" + (f" {body}" if method == "DELETE" else "")
    headers = {"Content-Type": "application/merge-patch+json"} if method == "PATCH" else {}
    return Case(title, method, f"{NAMESPACE}/pods{path}", body, headers, watch="watch=" in path)


def collect_outcomes(server):
    random, outcomes = Random(1), {}
    server.send(Case("", "POST", f"{NAMESPACE}/serviceaccounts", {"metadata": {"name": "default"}}))
    for number in range(REQUESTS):
        spec = {"nodeName": "a", "containers": [{"name": "a", "image": "a"}]}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": f"p{number}"}, "spec": spec}
        case = draw_request(random, pod)
        if case.method != "POST":
            assert server.send(Case("", "POST", f"{NAMESPACE}/pods", pod))["code"] == 201
        if case.watch:  # A consistent list waits for kube-apiserver's watch cache.
            server.send(Case("", "GET", f"{NAMESPACE}/pods?labelSelector=a"))
        response = server.send(case)
        objects = response.get("events") or response.get("body", {}).get("items") or ()
        after = server.send(Case("", "GET", f"{NAMESPACE}/pods/p{number}"))["body"]
        state = ["absent"] if after["kind"] == "Status" else [after["status"].get("reason")]
        state += map(after["metadata"].get, ("deletionGracePeriodSeconds", "finalizers"))
        outcomes[case.name] = " ".join(
            str(part) for part in (response["code"], len(objects), *state) if part is not None
        )
    return outcomes


if __name__ == "__main__":
    with run_kubernetes(*sys.argv[1:]) as kubernetes:
        version = json.loads(kubernetes.exchange("GET", "/version", None, {})[2])["gitVersion"]
        RECORDING.write_text(
            json.dumps({"version": version, "outcomes": collect_outcomes(kubernetes)}, indent=0) + "\n"
        )

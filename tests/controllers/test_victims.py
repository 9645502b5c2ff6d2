"""The pods that a scale-down deletes, compared with a plain sort in kube-controller-manager's order."""

import math
from collections import Counter
from random import Random
from typing import Any

from orchestrator.apimachinery.selectors import Selector
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.view import View
from orchestrator.controllers.framework.pods import DELETION_COST_ANNOTATION, get_creation_time, get_pod_info
from orchestrator.controllers.workloads.victims import VictimQueue
from tests.controllers.views import view as view_of

NOW = 1_700_000_000.5


def random_pod(random: Random, number: int) -> View:
    since = rfc3339(NOW - 2 ** random.uniform(-2, 9))
    metadata: dict[str, Any] = {
        "name": f"pod-{number}",
        "namespace": "default",
        "uid": f"{number}",
        "ownerReferences": [{"uid": random.choice(["own", "own", "sibling"]), "controller": True}],
        "creationTimestamp": rfc3339(NOW - 2 ** random.uniform(-2, 12)),
    }
    if random.random() < 0.3:
        metadata["annotations"] = {DELETION_COST_ANNOTATION: random.choice(["5", "-3", "much"])}
    status = {
        "phase": random.choice(["Pending", "Running", "Running", "Running", "Unknown"]),
        "conditions": [{"type": "Ready", "status": random.choice(["True", "False"]), "lastTransitionTime": since}],
        "containerStatuses": [{"restartCount": random.choice([0, 0, 1])}],
    }
    spec = {"nodeName": random.choice(["", "a", "b", "c"])}
    body = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec, "status": status}
    return view_of(body, number + 1)


def age_bucket(timestamp: float, now: float) -> int:
    return math.floor(math.log2(now - timestamp)) if now - timestamp >= 1 else 0


def deletion_cost(view: View) -> int:
    return {"5": 5, "-3": -3}.get(view.annotations.get(DELETION_COST_ANNOTATION, ""), 0)


def sort_by_deletion_key(views: list[View], now: float) -> list[View]:
    pods_per_node = Counter(get_pod_info(view).node for view in views)

    def deletion_key(view: View) -> tuple[Any, ...]:
        info = get_pod_info(view)
        return (
            info.node != "",
            ["Pending", "Unknown", "Running"].index(info.phase),
            info.ready,
            deletion_cost(view),
            -pods_per_node[info.node],
            age_bucket(info.ready_since, now) if info.ready else 0,
            -info.restarts,
            age_bucket(get_creation_time(view), now),
            view.name,
        )

    return sorted(views, key=deletion_key)


def test_the_order_of_deletion_equals_a_sort_by_one_key_while_pods_change_and_age() -> None:
    random, queue, pods, now = Random(1), VictimQueue("own", Selector(), ranks_nodes=True), {}, NOW
    for _ in range(200):
        pod = random_pod(random, random.randrange(50))
        pods[pod.key] = pod if random.random() < 0.8 else None
        now += random.choice([0, 0.5, 5])
        queue.update({pod.key: pods[pod.key]}, now)
        ordered = sort_by_deletion_key(list(filter(None, pods.values())), now)
        count = random.choice([1, 2, 50])
        assert queue.choose_pods(count) == [view for view in ordered if view.owner.uid == "own"][:count]

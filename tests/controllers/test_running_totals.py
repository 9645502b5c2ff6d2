"""Budgets, quotas and the pool of load balancers follow single changes, and agree with a count of all objects."""

import random
from contextlib import suppress

from orchestrator.apimachinery.addresses import parse_address_pool
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import PODDISRUPTIONBUDGETS, PODS, RESOURCEQUOTAS, SERVICES
from tests.controllers.control_plane import start_control_plane
from tests.controllers.harness import bare_pod, ready_status, service


async def make_random_change(client, rng):
    name, labels = rng.choice("abcde"), {"app": rng.choice("xy")}
    kind, spec = rng.choice(
        (
            (PODDISRUPTIONBUDGETS, {"minAvailable": 1, "selector": {"matchLabels": labels}}),
            (RESOURCEQUOTAS, {"hard": {"pods": rng.choice(("8", "9"))}}),
        )
    )
    status = rng.choice((ready_status(1), ready_status(1), {"conditions": None}, {"phase": "Failed"}))
    changes = (
        lambda: client.create(PODS, bare_pod(name, labels)),
        lambda: client.delete(PODS, name, "default"),
        lambda: client.patch(PODS, name, "default", {"metadata": {"labels": labels}}),
        lambda: client.patch(PODS, name, "default", {"status": status}, subresource="status"),
        lambda: client.create(kind, {"metadata": {"name": "all"}, "spec": spec}, "default"),
        lambda: client.patch(kind, "all", "default", {"spec": spec}),
        lambda: client.delete(kind, "all", "default"),
    )
    with suppress(StatusError):
        await rng.choices(changes, (4, 2, 3, 4, 3, 1, 1))[0]()


async def test_budgets_and_quotas_agree_with_the_stored_pods():
    rng, seen_counts = random.Random(1), set()
    async with start_control_plane("disruption", "resourcequota", "serviceaccount") as harness:
        for _ in range(80):
            for _ in range(3):
                await make_random_change(harness.client, rng)
            await harness.settle(1)
            pods = (await harness.client.list(PODS)).objects()
            for quota in (await harness.client.list(RESOURCEQUOTAS)).objects():
                assert int(quota["status"]["used"]["pods"]) == sum(pod["status"]["phase"] != "Failed" for pod in pods)
            for budget in (await harness.client.list(PODDISRUPTIONBUDGETS)).objects():
                labels = budget["spec"]["selector"]["matchLabels"]
                ready = [bool(pod["status"].get("conditions")) for pod in pods if pod["metadata"]["labels"] == labels]
                counts = budget["status"]["expectedPods"], budget["status"]["currentHealthy"]
                assert counts == (len(ready), sum(ready))
                seen_counts.add(counts)
    assert len(seen_counts) > 5


async def test_a_new_load_balancer_gets_the_first_free_address():
    rng, addresses = random.Random(1), {}
    pool = {f"192.0.2.{number}" for number in range(1, 9)}
    async with start_control_plane("load-balancer", pool=parse_address_pool("192.0.2.1-192.0.2.8")) as harness:
        for name in rng.choices("abcdefgh", k=40):
            if addresses.pop(name, None):
                await harness.client.delete(SERVICES, name, "default")
                continue
            await harness.client.create(SERVICES, service(name, type="LoadBalancer"))
            await harness.settle(1)
            addresses[name] = min(pool - set(addresses.values()))
            [ingress] = (await harness.client.get(SERVICES, name, "default"))["status"]["loadBalancer"]["ingress"]
            assert ingress["ip"] == addresses[name]

"""Random edits of referring and referenced objects, under faults. Afterwards each plan has seen the final objects."""

from collections import Counter
from random import Random

from orchestrator.client.kinds import CONFIGMAPS, SECRETS
from orchestrator.embedding.faults import Lag
from orchestrator.testing import run
from orchestrator.testing.swarm.exploring import prepare_process as prepare_process
from podium import Apply, Cluster, Controller, Reference

NAMES, NAMESPACES, TIERS = ("a", "b", "c"), ("default", "kube-public"), ("web", "db")
REQUIRED_EVENTS = ("named object found", "selected object found")


class Reporter(Controller, kind="serviceaccounts"):
    """Writes the objects to which a ServiceAccount's annotations refer into a Lease."""

    named = Reference("secrets", name=lambda account: account.annotations.get("name"))
    selected = Reference("configmaps", selector=lambda account: account.annotations.get("selector"))

    def plan(self, obj, observed, now):
        views = (*self.named.list(observed), *self.selected.list(observed))
        metadata = {"name": obj.name, "annotations": {"seen": " ".join(str(view.revision) for view in views)}}
        return Apply({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata})


async def edit_object(cluster, random, step):
    kind = random.choice(("ServiceAccount", "Secret", "ConfigMap"))
    name, namespace = random.choice(NAMES), random.choice(NAMESPACES)
    if random.random() < 0.25 and await cluster.find(f"{kind}/{name}", namespace=namespace):
        await cluster.delete(f"{kind}/{name}", namespace=namespace)
        return
    annotations = {"name": random.choice(NAMES), "selector": f"tier{random.choice(('=', '!='))}{random.choice(TIERS)}"}
    labels = {"tier": random.choice(TIERS), "step": str(step)}
    metadata = {"name": name, "namespace": namespace, "labels": labels, "annotations": annotations}
    await cluster.apply({"apiVersion": "v1", "kind": kind, "metadata": metadata})


async def check_reports(cluster, events):
    for namespace in NAMESPACES:
        for account in await cluster.list("serviceaccounts", namespace=namespace, selector="step"):
            name, wanted = account["metadata"]["name"], account["metadata"]["annotations"]
            named = (await cluster.client.list(SECRETS, namespace, fields=f"metadata.name={wanted['name']}")).items
            selected = (await cluster.client.list(CONFIGMAPS, namespace, labels=wanted["selector"])).items
            events.update({"named object found": len(named), "selected object found": len(selected)})
            seen = (await cluster.get(f"lease/{name}", namespace=namespace))["metadata"]["annotations"]["seen"]
            expected = " ".join(str(item.revision) for item in (*named, *selected))
            assert seen == expected, f"{namespace}/{name} has seen the revisions {seen!r} instead of {expected!r}"


async def play(seed, controller):
    random, events = Random(seed), Counter()
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.run(controller, "reporter")
        await cluster.faults.do(Lag(random.choice((0.01, 1.0, 5.0)), "*"))
        for step in range(60):
            await edit_object(cluster, random, step)
            await cluster.advance(random.choice((0, 0, 0.5, 3)))
            if (chance := random.random()) < 0.03:
                await cluster.faults.kill("reporter")
            elif chance < 0.08:
                await cluster.faults.cut_watches(random.choice(("secrets", "configmaps")))
            elif chance < 0.2:
                await cluster.advance(60)
                await check_reports(cluster, events)
        await cluster.advance(60)
        await check_reports(cluster, events)
    return events


def run_seed(seed, controller=Reporter):
    return run(play(seed, controller), seed=seed)

"""Built-in controllers delay their work only under load."""

from orchestrator import Cluster
from orchestrator.controllers.framework.pace import Pace


def run_as_soon_as_allowed(pace, count, now=0.0, is_busy=False):
    times = []
    for _ in range(count):
        now = max(now, pace.get_due_time("key", is_busy=is_busy))
        pace.record_run("key", now)
        times.append(now)
    return times


def test_a_key_is_paced_after_its_burst_and_saves_it_up_again():
    pace = Pace(1.0, 2)
    assert run_as_soon_as_allowed(pace, 5) == [0, 0, 0, 1, 2]
    assert run_as_soon_as_allowed(pace, 4, now=100) == [100, 100, 100, 101]


def test_a_busy_controller_grants_no_burst():
    assert run_as_soon_as_allowed(Pace(1.0, 2), 3, is_busy=True) == [0, 1, 2]


async def test_endpoints_list_each_pod_when_its_deployment_is_available():
    labels = {"app": "web"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "web", "image": "web:1"}]}}
    service = {"apiVersion": "v1", "kind": "Service", "spec": {"selector": labels, "ports": [{"port": 80}]}}
    async with Cluster(nodes=1, clock="virtual") as cluster:
        await cluster.apply(service | {"metadata": {"name": "web"}})
        for replicas in (1, 2, 5):
            spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
            await cluster.apply(
                {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": spec}
            )
            await cluster.wait(
                "deployment/web", lambda found, count=replicas: found.status.get("availableReplicas") == count
            )
            [endpoint_slice] = await cluster.list("endpointslices", selector="kubernetes.io/service-name=web")
            assert sum(endpoint.conditions.ready for endpoint in endpoint_slice.endpoints) == replicas
            assert len((await cluster.get("endpoints/web")).subsets[0].addresses) == replicas

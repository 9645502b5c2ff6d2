"""A status whose request or response is lost is sent again, although nothing else happens to its pod."""

from itertools import count

from tests.diagnostics.situations import pod


async def test_a_pod_becomes_ready_after_a_lost_write(cluster):
    names = (f"web-{number}" for number in count())
    # Whether a loss hits the request or the answer is random.
    while not (cluster.faults.counts["request lost"] and cluster.faults.counts["answer lost"]):
        name = next(names)
        await cluster.faults.drop(1, "system:node:*", verb="patch", path="pods", times=1)
        await cluster.apply(pod(name))
        await cluster.wait(f"pod/{name}", "Ready", timeout=5)

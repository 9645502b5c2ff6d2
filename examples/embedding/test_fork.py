"""What would happen if a node were lost, tried on a copy of the cluster."""


async def test_a_lost_node_is_tried_on_a_copy(cluster, capsys):
    await cluster.apply("web.yaml")
    await cluster.wait("deployment/web", "Available")
    async with cluster.fork() as copy:  # or fork(at=revision); with a blocking cluster, without async
        await copy.faults.power_off("node-1")
        print(await copy.changes())  # ["deployment default/web: 3 ready; left node-1 (1); now on node-2 (1); ..."]
    assert "deployment default/web: 3 ready; left node-1 (1)" in capsys.readouterr().out
    assert "node-1" in {pod.spec.nodeName for pod in await cluster.list("pods")}

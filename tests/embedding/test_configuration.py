"""What a new pod finds of its configuration."""

import pytest

from orchestrator import Behaviour, Cluster, Rule


@pytest.mark.parametrize(
    ("kind", "field", "reference"), [("ConfigMap", "data", "configMapRef"), ("Secret", "stringData", "secretRef")]
)
async def test_a_pod_sees_the_changes_from_before_its_creation(kind, field, reference):
    colours = []

    async def play(stage):
        colours.append(stage.env["COLOUR"])
        return 0

    container = {"name": "main", "image": "paint", "envFrom": [{reference: {"name": "settings"}}]}
    spec = {"restartPolicy": "Never", "containers": [container]}
    async with Cluster(nodes=1, clock="virtual") as cluster:
        cluster.behave(Rule(Behaviour(play=play), image="paint*"))
        for colour in ("red", "blue"):
            await cluster.apply(
                {"apiVersion": "v1", "kind": kind, "metadata": {"name": "settings"}, field: {"COLOUR": colour}}
            )
            await cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": colour}, "spec": spec})
            await cluster.wait(f"pod/{colour}", "phase=Succeeded")
    assert colours == ["red", "blue"]

"""How the verbs of an embedded cluster find new custom kinds and particular API versions."""

import pytest

from orchestrator import Cluster
from orchestrator.apimachinery.errors import StatusError
from tests.embedding.manifests import define_kind_with_object

WIDGETS = define_kind_with_object("Widget", "widgets")


@pytest.mark.real_loop
@pytest.mark.parametrize(("clock", "serve"), [("real", False), ("virtual", False), ("virtual", True)])
async def test_a_definition_and_an_object_of_its_kind_are_applied_together(clock, serve) -> None:
    async with Cluster(nodes=0, clock=clock, serve=serve) as cluster:
        _, widget = await cluster.apply(WIDGETS)
        assert (await cluster.get("widget/first")).metadata.uid == widget.metadata.uid


async def test_a_kind_can_be_listed_right_after_its_definition_is_applied() -> None:
    async with Cluster(nodes=0) as cluster:
        await cluster.apply(WIDGETS.partition("---")[0])
        assert await cluster.list("widgets") == []


async def test_a_definition_that_is_not_accepted_is_named_as_the_cause() -> None:
    async with Cluster(nodes=0) as cluster:
        await cluster.apply(WIDGETS)
        await cluster.apply(define_kind_with_object("Widget", "gadgets").partition("---")[0])
        with pytest.raises(StatusError, match=r"gadgets\.example\.com Established") as caught:
            await cluster.list("gadgets")
        assert caught.value.code == 404


async def test_a_name_can_select_an_api_version() -> None:
    autoscaler = """
        apiVersion: autoscaling/v2
        kind: HorizontalPodAutoscaler
        metadata: {name: web}
        spec: {maxReplicas: 3, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}
    """
    async with Cluster(nodes=0) as cluster:
        await cluster.apply(autoscaler)
        await cluster.apply(WIDGETS)
        assert (await cluster.get("hpa.v2.autoscaling/web")).spec.metrics[0].resource.name == "cpu"
        assert (await cluster.get("hpa.v1.autoscaling/web")).apiVersion == "autoscaling/v1"
        assert (await cluster.get("widgets.v2.example.com/first")).apiVersion == "example.com/v2"

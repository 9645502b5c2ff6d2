"""The controllers of KWOK's Stages, for simulated clusters in which the Stage CRD is installed."""

from collections.abc import Sequence

from actors import ChildSpec
from orchestrator.client.client import Client
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import Kind
from orchestrator.client.recorder import EventRecorder
from orchestrator.cluster.nodes.factory import NodeFactory
from orchestrator.cluster.specs import build_component_spec

STAGE_RESOURCE = "stages.kwok.x-k8s.io"


def build_stage_controller_specs(
    client: Client, informers: Informers, recorder: EventRecorder, nodes: NodeFactory, kinds: Sequence[Kind]
) -> list[ChildSpec]:
    """The specs of the actors that apply KWOK Stages; an empty list while the kind Stage is not defined."""
    if not any(kind.label == STAGE_RESOURCE for kind in kinds):
        return []
    from orchestrator.controllers.stages.controllers import NodeStageController, PodStageController

    claims, address = nodes.simulation.claims, nodes.simulation.world.allocate_address
    return [
        build_component_spec(
            lambda: PodStageController(client, informers, recorder, claims=claims, address=address), "pod-stages"
        ),
        build_component_spec(
            lambda: NodeStageController(client, informers, recorder, claims=claims, address=address), "node-stages"
        ),
    ]

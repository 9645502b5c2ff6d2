"""Defaults of HorizontalPodAutoscaler in ``autoscaling/v1``."""

from orchestrator.api.groups.autoscaling import METRICS
from tests.api.create_steps import simulate_create

TARGET = "targetCPUUtilizationPercentage"
SPEC = {"maxReplicas": 3, "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}}
KIND = ("autoscaling/v1", "HorizontalPodAutoscaler")


def test_the_creator_manages_the_default_target() -> None:
    obj, _ = simulate_create({"metadata": {"name": "a"}, "spec": {**SPEC, TARGET: None}}, *KIND)
    assert obj["spec"][TARGET] == 80
    assert f"f:{TARGET}" in obj["metadata"]["managedFields"][0]["fieldsV1"]["f:spec"]


def test_an_autoscaler_with_other_metrics_gets_no_default_target() -> None:
    annotations = {METRICS: '[{"type":"Resource","resource":{"name":"memory"}}]'}
    obj, _ = simulate_create({"metadata": {"name": "a", "annotations": annotations}, "spec": SPEC}, *KIND)
    assert TARGET not in obj["spec"]

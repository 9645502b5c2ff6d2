"""A controller with ``triggers`` has no work while those kinds are empty, whatever else a restored store holds."""

from typing import get_type_hints

import pytest
import yaml

from orchestrator.client import kinds
from orchestrator.client.messages import Enqueue
from orchestrator.client.metrics.components import list_components
from orchestrator.controllers.registry import CONTROLLERS
from tests.controllers.control_plane import start_control_plane

TRIGGERED = {entry.name: entry for entry in CONTROLLERS if entry.triggers}
LEFTOVERS = yaml.safe_load("""
serviceaccounts: {}
nodes:
  spec: {taints: [{key: broken, effect: NoExecute}]}
  status: {volumesAttached: [{name: gone, devicePath: ""}]}
pods:
  metadata: {finalizers: [batch.kubernetes.io/job-tracking]}
  spec:
    nodeName: left
    containers: &containers [{name: main, image: app}]
    resourceClaims: [{name: device, resourceClaimTemplateName: left}]
    volumes:
    - {name: data, persistentVolumeClaim: {claimName: left}}
    - name: scratch
      ephemeral:
        volumeClaimTemplate:
          spec: &claim {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
persistentvolumeclaims: {spec: *claim}
persistentvolumes:
  spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, csi: {driver: left, volumeHandle: left}}
storageclasses: {provisioner: example.com/left}
replicasets: &workload
  spec:
    selector: {matchLabels: {app: left}}
    template: &pod {metadata: {labels: {app: left}}, spec: {containers: *containers}}
deployments: *workload
statefulsets: *workload
replicationcontrollers: {spec: {template: *pod}}
controllerrevisions: {revision: 1, data: {}}
jobs: {spec: {template: {spec: {containers: *containers, restartPolicy: Never}}}}
services: {spec: {ports: [{port: 80}]}}
configmaps: {}
secrets: {}
resourceclaims: {spec: &devices {devices: {requests: [{name: device, exactly: {deviceClassName: left}}]}}}
resourceclaimtemplates: {spec: {spec: *devices}}
resourceslices: {spec: {driver: example.com, nodeName: left, pool: {name: left, resourceSliceCount: 1}}}
customresourcedefinitions:
  metadata: {name: sites.example.com}
  spec:
    group: example.com
    scope: Namespaced
    names: {plural: sites, kind: Site}
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
""")
"""An object of each kind that a controller watches besides its triggers."""


async def list_requests_without(name, empty_kinds):
    """Run a controller with objects of its other watched kinds, whose owner of the controller's kind is gone."""
    async with start_control_plane(name, tokens=False, measure=None, base_path="/claims", ask_node=None) as harness:
        [controller] = list_components(harness.system)
        owner = {"apiVersion": controller.kind.api_version, "kind": controller.kind.kind, "name": "gone", "uid": "gone"}
        await harness.client.create(kinds.SERVICEACCOUNTS, {"metadata": {"name": "default", "namespace": "default"}})
        for kind in dict.fromkeys(watch.kind for watch in controller.watches() if watch.kind not in empty_kinds):
            fields = LEFTOVERS[kind.resource]
            metadata = {
                "name": "left",
                "ownerReferences": [{**owner, "controller": True}],
                **fields.get("metadata", {}),
            }
            metadata |= {"namespace": "default"} if kind.namespaced else {}
            await harness.client.create(kind, {**fields, "metadata": metadata})
        await harness.system.clock.sleep(120)
        assert not controller.statistics().crashed
        return [*harness.requests, *(event["reason"] for event in (await harness.client.list(kinds.EVENTS)).objects())]


@pytest.mark.parametrize("name", TRIGGERED)
async def test_a_controller_writes_nothing_while_its_triggers_are_empty(name):
    assert TRIGGERED[name].controller.kind in TRIGGERED[name].triggers
    assert await list_requests_without(name, TRIGGERED[name].triggers) == []


@pytest.mark.parametrize("name", ["job", "resource-claim", "volume-binder"])
async def test_a_missing_trigger_is_noticed(name):
    assert await list_requests_without(name, [TRIGGERED[name].controller.kind])


def test_a_controller_with_triggers_needs_only_the_message_that_its_actor_passes_on():
    assert {get_type_hints(entry.controller.receive)["message"] for entry in TRIGGERED.values()} == {Enqueue}

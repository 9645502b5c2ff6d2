"""Follows the consequences of one apply by the causes that the store keeps with each revision."""

import pytest

from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.embedding import Cluster
from orchestrator.kubelet.runtime.behaviour import Behaviour, Rule
from orchestrator.store.mvcc.history import ChangeRecord
from tests.cluster.objects import deployment, is_rolled_out, service
from tests.cluster.witness import decode_cause, read_change_records, trace_cause_chain

pytestmark = pytest.mark.slow

ADMIN = ADMIN_IDENTITY.user
REPLICAS = 3
READY_SECONDS = 3.0
"""Late enough that the kubelet reports readiness in a separate status write."""


async def _record_rollout_changes() -> list[ChangeRecord]:
    async with Cluster(nodes=3, seed=1) as cluster:
        await cluster.settle()
        cluster.behave(Rule(Behaviour(ready_after_seconds=READY_SECONDS)))
        await cluster.apply(service())
        probe = {"httpGet": {"port": 80}, "periodSeconds": 1}
        await cluster.apply(deployment(replicas=REPLICAS, readinessProbe=probe))
        await cluster.wait("deployment/web", is_rolled_out)
        await cluster.settle()
        return await read_change_records(cluster)


def _filter_by_key_prefix(changes: list[ChangeRecord], prefix: str) -> list[ChangeRecord]:
    return [record for record in changes if record.value.key.startswith(prefix)]


async def test_each_hop_of_an_apply_leads_back_to_the_request() -> None:
    changes = await _record_rollout_changes()
    by_revision = {record.revision: record for record in changes}
    applied = _filter_by_key_prefix(changes, "apps/deployments/default/web")[0]
    assert (decode_cause(applied).actor, decode_cause(applied).revision) == (ADMIN, 0)
    replica_set = _filter_by_key_prefix(changes, "apps/replicasets/default/web-")[0]
    assert decode_cause(replica_set).actor == "control-plane/controllers/deployment"
    assert decode_cause(replica_set).revision == applied.revision
    pods = [record for record in _filter_by_key_prefix(changes, "core/pods/default/web-") if record.value.version == 1]
    assert len(pods) == REPLICAS
    for pod in pods:
        assert decode_cause(pod).actor == "control-plane/controllers/replicaset"
        assert decode_cause(pod).revision == replica_set.revision
        steps = [record for record in _filter_by_key_prefix(changes, pod.value.key) if record is not pod]
        bound = steps[0]
        assert (decode_cause(bound).actor, decode_cause(bound).revision) == ("system:kube-scheduler", pod.revision)
        node = bound.value.fields["spec.nodeName"]
        running = steps[1]
        assert (decode_cause(running).actor, decode_cause(running).revision) == (f"system:node:{node}", bound.revision)
    slices = _filter_by_key_prefix(changes, "discovery.k8s.io/endpointslices/default/web-")
    ready = by_revision[decode_cause(slices[-1]).revision]
    node = ready.value.fields["spec.nodeName"]
    hops = [(key.split("/")[1], cause.actor) for key, cause in trace_cause_chain(by_revision, slices[-1].revision)]
    assert hops == [
        ("endpointslices", "control-plane/controllers/endpointslice"),
        ("pods", f"system:node:{node}"),
        ("pods", f"system:node:{node}"),
        ("pods", "system:kube-scheduler"),
        ("pods", "control-plane/controllers/replicaset"),
        ("replicasets", "control-plane/controllers/deployment"),
        ("deployments", ADMIN),
    ]


async def test_every_revision_has_a_cause_that_leads_to_a_user_or_a_timer() -> None:
    changes = await _record_rollout_changes()
    by_revision = {record.revision: record for record in changes}
    assert len(changes) > REPLICAS * 3
    for record in changes:
        root_cause = trace_cause_chain(by_revision, record.revision)[-1][1]
        assert root_cause.actor
        assert root_cause.revision == 0


async def test_an_event_is_caused_by_the_object_that_it_is_about() -> None:
    changes = await _record_rollout_changes()
    by_revision = {record.revision: record for record in changes}
    events = _filter_by_key_prefix(changes, "core/events/default/web-")
    assert events
    for event in events:
        assert decode_cause(event).actor.startswith("events/")
        parent = by_revision[decode_cause(event).revision].value.key
        assert parent.endswith(decode_cause(event).key)

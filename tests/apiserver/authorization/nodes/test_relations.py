import pickle

import pytest

from orchestrator.apimachinery.meta import MIRROR
from orchestrator.apiserver.authorization.nodes.references import find_api_reference
from orchestrator.apiserver.authorization.nodes.relations import PODS, REMOVALS, VOLUMES, NodeRelations
from tests.apiserver.authorization.nodes.stored import put_object

POD, VOLUME = PODS + "a/web", VOLUMES + "pv"
NAMED = {"name": "web-x"}
SECRET = "secrets", "a", "web-x"
USES_SECRET = {"nodeName": "n1", "imagePullSecrets": [NAMED]}


@pytest.fixture
def relations():
    return NodeRelations()


def list_nodes(relations, object_id=SECRET):
    return [node for node in ("n1", "n2") if relations.is_needed_by(node, object_id)]


def with_volume(**source):
    return {"volumes": [{"name": "x", **source}]}


@pytest.mark.parametrize(
    ("resource", "spec"),
    [
        ("secrets", {"initContainers": [{"env": [{"valueFrom": {"secretKeyRef": NAMED}}]}]}),
        ("secrets", with_volume(azureFile={"secretName": "web-x"})),
        ("secrets", with_volume(csi={"nodePublishSecretRef": NAMED})),
        ("secrets", with_volume(iscsi={"secretRef": NAMED})),
        ("configmaps", with_volume(configMap=NAMED)),
        ("persistentvolumeclaims", with_volume(ephemeral={"volumeClaimTemplate": {}})),
        ("resourceclaims", {"resourceClaims": [{"resourceClaimName": "web-x"}]}),
    ],
)
def test_a_reference_counts_once_the_pod_is_bound(relations, resource, spec):
    put_object(relations, POD, spec=spec)
    assert list_nodes(relations, (resource, "a", "web-x")) == []
    put_object(relations, POD, 2, spec=spec | {"nodeName": "n1"})
    assert list_nodes(relations, (resource, "a", "web-x")) == ["n1"]


def test_a_generated_resource_claim_counts_once_the_status_names_it(relations):
    spec = {"nodeName": "n1", "resourceClaims": [{"name": "gpu"}]}
    status = {"resourceClaimStatuses": [{"name": "gpu", "resourceClaimName": "web-x"}]}
    put_object(relations, POD, spec=spec)
    put_object(relations, POD, 2, spec=spec, status=status)
    assert list_nodes(relations, ("resourceclaims", "a", "web-x")) == ["n1"]


def test_the_references_of_a_mirror_pod_grant_nothing(relations):
    put_object(relations, POD, spec=USES_SECRET, metadata={"annotations": {MIRROR: "x"}})
    assert list_nodes(relations) == []


@pytest.mark.parametrize("source", [{"azureFile": {"secretName": "web-x"}}, {"rbd": {"secretRef": NAMED}}])
def test_the_secret_of_a_volume_is_needed_only_while_the_volume_is_bound(relations, source):
    put_object(relations, POD, spec={"nodeName": "n1"} | with_volume(persistentVolumeClaim={"claimName": "disk"}))
    put_object(relations, VOLUME, spec=source | {"claimRef": {"namespace": "a", "name": "disk"}})
    assert list_nodes(relations) == ["n1"]
    put_object(relations, VOLUME, 2, spec=source)
    assert list_nodes(relations) == list_nodes(relations, ("persistentvolumes", "", "pv")) == []
    relations.drop(POD, 3)
    assert b"web-x" not in pickle.dumps(relations), "the index keeps no trace of the Secret"
    assert b"disk" not in pickle.dumps(relations), "the index keeps no trace of the claim"


def test_a_node_loses_a_shared_secret_with_its_last_pod(relations):
    for name, node in (("1", "n1"), ("2", "n1"), ("3", "n2")):
        put_object(relations, POD + name, spec=USES_SECRET | {"nodeName": node})
    for name, remaining in (("1", ["n1", "n2"]), ("2", ["n2"]), ("3", [])):
        relations.drop(POD + name, 2)
        assert list_nodes(relations) == remaining


def test_only_a_current_list_without_the_pod_removes_its_references(relations):
    put_object(relations, POD, 5, spec=USES_SECRET)
    put_object(relations, POD, 4, spec={"nodeName": "n2"})
    relations.drop_unlisted(PODS, [], 4)
    relations.drop_unlisted(PODS, [POD], 5)
    relations.drop_unlisted(VOLUMES, [], 5)
    assert list_nodes(relations) == ["n1"]
    relations.drop_unlisted(PODS, [], 5)
    assert list_nodes(relations) == []


def test_a_removal_concerns_earlier_certificates_until_its_record_is_deleted(relations):
    put_object(relations, REMOVALS, data={"n1": "5000"})
    assert [relations.was_node_removed("n1", since) for since in (1000, 6000)] == [True, False]
    relations.drop(REMOVALS, 2)
    assert not relations.was_node_removed("n1", 1000)


@pytest.mark.parametrize(
    ("spec", "reference"),
    [
        (with_volume(emptyDir={}, secret=None), ""),
        (with_volume(projected={"sources": [{"downwardAPI": {}}]}), ""),
        (with_volume(projected={"sources": [{"downwardAPI": {}}, {"clusterTrustBundle": {}}]}), "clustertrustbundles"),
        (with_volume(ephemeral={"volumeClaimTemplate": {}}), "persistentvolumeclaims (via ephemeral volumes)"),
        ({"volumes": [{"hostPath": {}}, {"csi": {"driver": "d"}}]}, "csidrivers (via CSI volumes)"),
        ({"resourceClaims": [{"name": "gpu"}]}, "resourceclaims"),
        ({"serviceAccountName": "a"}, "serviceaccounts"),
    ],
)
def test_the_first_api_object_of_a_mirror_pod_is_found(spec, reference):
    assert find_api_reference({"spec": spec}) == reference

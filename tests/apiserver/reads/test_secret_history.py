"""The values of old and deleted Secrets need the permission to get ``secrets/history``."""

import base64
import json

import pytest

from orchestrator import Cluster
from orchestrator.apimachinery.encoded import decode_part
from orchestrator.apiserver.frontend_messages import ReadHistory
from orchestrator.client.kinds import SECRETS
from orchestrator.client.protocol import ApiRequest, Options, Request, Verb
from tests.apiserver.harness import ADMIN
from tests.support.grants import BOB, build_binding

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]
BANK, ALL_SECRETS = SECRETS.target("default", "bank"), SECRETS.target("default")
OLD = base64.b64encode(b"correct-horse").decode()


@pytest.fixture(params=[("edit", True), ("admin", False)], ids=["edit-recorded", "admin-unrecorded"])
async def cluster(request, tmp_path):
    role, history = request.param
    async with Cluster(0, data_dir=tmp_path, history=history) as started:
        await started.apply(build_binding(role, "default"))
        yield started


async def write_secret(cluster, password):
    data = {"password": password, "user": "YW5u"}
    annotations = {
        "kubectl.kubernetes.io/last-applied-configuration": json.dumps(data),
        "a.test/last-applied": password,
    }
    manifest = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "bank", "annotations": annotations}}
    (written,) = await cluster.apply(manifest | {"data": data})
    return int(written.metadata.resourceVersion)


async def read(cluster, identity, target, **options):
    request = Request(Verb.GET if target.name else Verb.LIST, target, options=Options(**options))
    return await cluster._runtime.api.ask(ApiRequest(identity, request))


async def test_a_read_at_an_earlier_time_is_refused_once_the_value_is_gone(cluster):
    old = await write_secret(cluster, OLD)
    assert (await read(cluster, BOB, BANK, at=old)).code == 200
    new = await write_secret(cluster, "bmV3")
    assert (await read(cluster, BOB, ALL_SECRETS, at=new)).code == 200
    exact = {"resource_version": str(old), "resource_version_match": "Exact"}
    assert (await read(cluster, BOB, ALL_SECRETS, at=new, **exact)).code == 403
    assert (await read(cluster, BOB, ALL_SECRETS, **exact)).code == 200
    await cluster.delete("secret/bank")
    for target in (BANK, ALL_SECRETS):
        response = await read(cluster, BOB, target, at=new)
        assert (response.code, "secrets/history" in decode_part(response.body)["message"]) == (403, True)
        assert (await read(cluster, ADMIN, target, at=new)).code == 200


async def test_the_history_shows_which_values_changed_but_not_the_values(cluster):
    old, new = await write_secret(cluster, OLD), await write_secret(cluster, "bmV3")
    await cluster.delete("secret/bank")
    history = await cluster._runtime.api.ask(ReadHistory(BOB, BANK))
    assert "secrets/history" in history.withheld
    assert OLD not in repr(history)
    assert "bmV3" not in repr(history)
    assert history.versions[1].object["data"] == {"password": f"*** (revision {new})", "user": f"*** (revision {old})"}


async def test_a_role_can_grant_the_old_values(cluster):
    old = await write_secret(cluster, OLD)
    await cluster.delete("secret/bank")
    rule = {"apiGroups": [""], "resources": ["secrets/history"], "verbs": ["get"]}
    role = {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": "old-values"}}
    await cluster.apply(role | {"rules": [rule]})
    await cluster.apply(build_binding("old-values", "default") | {"metadata": {"name": "old-values"}})
    history = await cluster._runtime.api.ask(ReadHistory(BOB, BANK))
    assert (history.withheld, history.versions[0].object["data"]["password"]) == ("", OLD)
    assert (await read(cluster, BOB, ALL_SECRETS, at=old)).code == 200

"""After random changes, a long-running API server must answer as a new server on the same store, whose caches are
empty. The changes reach objects, definitions, permissions and FlowSchemas."""

import asyncio
from collections import Counter
from contextlib import asynccontextmanager
from functools import partial
from random import Random

import aiohttp

from orchestrator.apiserver.http.encoding.list_cache import MIN_BYTES
from orchestrator.apiserver.http.encoding.negotiation import JSON, PROTOBUF
from orchestrator.apiserver.http.encoding.responses import FLOW_HEADERS
from orchestrator.apiserver.server import ApiServer
from tests.apiserver.harness import ApiServerHarness, pod
from tests.apiserver.http.secured_server import RBAC, start_secured_server
from tests.http.limits.clients import settle

STEPS = 12
PODS, WIDGETS = "/api/v1/namespaces/default/pods", "/apis/example.com/{}/namespaces/default/widgets"
METADATA, TABLE = (f";as={kind};v=v1;g=meta.k8s.io" for kind in ("PartialObjectMetadataList", "Table"))
READS = [
    *(
        ("GET", path + suffix, accept, None)
        for path in (PODS, WIDGETS.format("v1"), WIDGETS.format("v2"))
        for suffix in ("", "/a", "?labelSelector=tier=a")
        for accept in (JSON, JSON + TABLE, f"{PROTOBUF},{JSON}", PROTOBUF + METADATA)
    ),
    ("GET", "/apis", f"{JSON};as=APIGroupDiscoveryList;v=v2;g=apidiscovery.k8s.io", None),
    ("GET", "/openapi/v3/apis/example.com/v2", JSON, None),
    *(("PATCH", f"{path}/a?dryRun=All", JSON, {"size": 2}) for path in (PODS, WIDGETS.format("v1"))),
]
NAMES = {"plural": "widgets", "singular": "widget", "kind": "Widget", "listKind": "WidgetList"}
REQUIRED_EVENTS = ("200", "403", "404")


def draw_objects(random):
    """A new version of one object of each resource."""
    choose, account = random.choice, {"namespace": "default", "name": "user"}
    annotations = {"text": random.randbytes(MIN_BYTES).hex() + "&"}
    metadata = {"name": choose("aab"), "labels": {"tier": choose("ab")}, "annotations": annotations}
    size = {"type": "integer", "default": choose((1, 2))}
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"size": size, f"count{random.randrange(99)}": size}}}
    versions = [
        {"name": "v1", "served": True, "storage": True, "schema": schema},
        {"name": "v2", "served": random.random() < 0.8, "storage": False, "schema": schema},
    ]
    everything = {name: ["*"] for name in ("verbs", "apiGroups", "resources")}
    subjects = [{"kind": "ServiceAccount", "serviceAccount": account}]
    flow = {"subjects": subjects, "resourceRules": [everything | {"namespaces": [choose(("*", "other"))]}]}
    return {
        "customresourcedefinitions": {
            "metadata": {"name": "widgets.example.com"},
            "spec": {"group": "example.com", "scope": "Namespaced", "names": NAMES, "versions": versions},
        },
        "pods": pod() | {"metadata": metadata},
        "widgets": {"apiVersion": "example.com/v1", "kind": "Widget", "metadata": metadata},
        "roles": {"metadata": {"name": "a"}, "rules": [everything | {"verbs": [choose(["*"] * 7 + ["get"])]}]},
        "rolebindings": {
            "metadata": {"name": "a"},
            "subjects": [account | {"kind": "ServiceAccount"}],
            "roleRef": {"apiGroup": RBAC, "kind": "Role", "name": "a"},
        },
        "flowschemas": {
            "metadata": {"name": "a"},
            "spec": {"priorityLevelConfiguration": {"name": choose(("system", "workload-high"))}, "rules": [flow]},
        },
    }


async def change_object(api, random, resource, obj):
    name, is_definition = obj["metadata"]["name"], resource == "customresourcedefinitions"
    if not is_definition and random.random() < 0.08:
        await api.delete(resource, name)
    elif (await api.patch(resource, name, {"metadata": obj["metadata"]} if resource == "pods" else obj)).code != 200:
        assert (await api.create(resource, obj)).code == 201, resource
        if is_definition:
            conditions = [{"type": kind, "status": "True"} for kind in ("NamesAccepted", "Established")]
            status = {"conditions": conditions, "acceptedNames": NAMES}
            await api.patch(resource, name, {"status": status}, subresource="status")
    await settle()


@asynccontextmanager
async def start_fresh_server(server):
    system = server.api.system
    api = await system.spawn(partial(ApiServer, server.api.store, server.config, tokens=server.signer))
    async with (
        ApiServerHarness(system, api).serve_http(server.config, "fresh") as port,
        aiohttp.ClientSession(f"http://127.0.0.1:{port}") as session,
    ):
        await settle()
        yield session
    await system.stop_actor(api)


async def read_answer(session, token, read):
    method, path, accept, body = read
    headers = {"Authorization": f"Bearer {token}", "Accept": accept, "Content-Type": "application/merge-patch+json"}
    async with session.request(method, path, headers=headers, json=body) as response:
        return response.status, [*map(response.headers.get, ("Warning", *FLOW_HEADERS))], await response.read()


async def simulate(seed):
    random, counts = Random(seed), Counter()
    async with start_secured_server() as server:
        token, reads = await server.create_user("user"), random.sample(READS, len(READS) // 2)
        for step in range(STEPS):
            for resource, obj in draw_objects(random).items():
                if not step or resource.startswith("role") or random.random() < 0.35:
                    await change_object(server.api, random, resource, obj)
            async with start_fresh_server(server) as fresh:
                # A request for a served resource makes flow control write its conditions.
                for session in (server.session, fresh):
                    await read_answer(session, token, ("GET", PODS, JSON, None))
                    await settle()
                for read in reads:
                    expected = await read_answer(fresh, token, read)
                    assert await read_answer(server.session, token, read) == expected, (step, read)
                    assert expected[0] < 500, expected
                    counts[str(expected[0])] += 1
    return counts


def run_seed(seed):
    return asyncio.run(simulate(seed))

"""A table that is updated step by step equals the table of all Ingresses."""

import random

import pytest

from orchestrator.network.ingress.routing import compute_routing
from orchestrator.network.ingress.table import IngressTable
from orchestrator.network.ingress.table_update import TablePlanner

HOSTS, PATHS = ("", "a.test", "www.a.test", "*.test"), ("/", "/a", "/a/", "/a/b", "/b.*", "/(?!c)")
ANNOTATIONS = {
    "use-regex": "true",
    "app-root": "/app",
    "from-to-www-redirect": "true",
    "canary": "true",
    "auth-url": "http://auth.test",
    "auth-tls-secret": "ca",
}


def build_random_ingress(rng, namespace, name):
    backend = {"service": {"name": f"{name}-{rng.randrange(9)}", "port": {"number": 80}}}
    types = ("Exact", "Prefix", "ImplementationSpecific")
    rules = [
        {
            "host": host,
            "http": {"paths": [{"path": rng.choice(PATHS), "pathType": rng.choice(types), "backend": backend}]},
        }
        for host in rng.choices(HOSTS, k=rng.randint(1, 2))
    ]
    extras = {"defaultBackend": backend, "tls": [{"hosts": [rng.choice(HOSTS[1:])]}], "rules": [{"host": "a.test"}]}
    spec = {"rules": rules} | {field: value for field, value in extras.items() if rng.random() < 0.1}
    annotations = {
        f"nginx.ingress.kubernetes.io/{key}": value for key, value in ANNOTATIONS.items() if rng.random() < 0.08
    }
    metadata = {"namespace": namespace, "name": name, "annotations": annotations, "creationTimestamp": rng.randrange(3)}
    return {"metadata": metadata, "spec": spec}


def describe_table(table):
    return table.redirected_hosts, [table.select_rules(host, path) for host in HOSTS for path in PATHS]


@pytest.mark.parametrize("seed", range(2))
def test_updates_give_the_routes_and_warnings_of_a_full_computation(seed):
    rng, planner, table, ingresses, warnings = random.Random(seed), TablePlanner(), IngressTable(), {}, set()
    for _ in range(150):
        names = [("other" if number == 0 else "shop", f"web-{number}") for number in rng.choices(range(10), k=2)]
        changes = {"/".join(name): build_random_ingress(rng, *name) if rng.random() < 0.7 else None for name in names}
        ingresses = {key: ingress for key, ingress in (ingresses | changes).items() if ingress}
        update, expected = planner.plan_update(changes), compute_routing(ingresses)
        update.apply_to(table)
        assert describe_table(table) == describe_table(expected.table)
        assert set(expected.warnings) - warnings <= set(update.routing.warnings) <= set(expected.warnings)
        warnings = set(expected.warnings)

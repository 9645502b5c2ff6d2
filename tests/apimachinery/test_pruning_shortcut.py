"""An apply that skips the search for abandoned fields has the same result as an apply that searches."""

from random import Random

import pytest

from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.managed_fields import apply as server_side

CONTAINER = {
    "image": "web",
    "args": ["a"],
    "resources": {"limits": {"cpu": "1", "memory": "1Mi"}},
    "ports": [{"containerPort": 80, "protocol": "TCP", "hostPort": 80}],
    "env": [{"name": "A", "value": "a"}, {"name": "B", "value": "b"}],
}
DEPLOYMENT = {
    "metadata": {"labels": {"a": "a", "b": "b"}, "finalizers": ["a/a", "a/b"]},
    "spec": {
        "replicas": 1,
        "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1}},
        "template": {"spec": {"containers": [{"name": "a", **CONTAINER}, {"name": "b", **CONTAINER}]}},
    },
}
KEYS = ("name", "containerPort")


def draw_subset(random, value):
    """A part of ``value``, in which some objects and lists are empty or null."""
    if isinstance(value, dict):
        fields = {name: item for name, item in value.items() if name in KEYS or random.random() < 0.8}
        return {name: item if name in KEYS else draw_field(random, item) for name, item in fields.items()}
    return [draw_subset(random, item) for item in value if random.random() < 0.8] if isinstance(value, list) else value


def draw_field(random, value):
    return random.choice([None, type(value)()]) if random.random() < 0.05 else draw_subset(random, value)


def run_generated_applies(seed):
    random, shape, results = Random(seed), load_schema().type("apps", "v1", "Deployment"), []
    configurations = [
        {"apiVersion": "apps/v1", "kind": "Deployment"}
        | {part: draw_subset(random, DEPLOYMENT[part]) for part in DEPLOYMENT}
        for _ in range(2)
    ]
    live = None
    for second in range(8):
        applied, manager = random.choice(configurations), random.choice("aaab")
        try:
            live = server_side.apply(live, applied, shape, manager, force=True, version="apps/v1", now=second)
        except StatusError as error:
            results.append(error.status)
            continue
        results.append(live)
        if random.random() < 0.3:  # Defaults and admission add fields that nobody owns.
            live = live | {"spec": DEPLOYMENT["spec"]}
    return results


@pytest.mark.slow
def test_generated_applies_give_the_same_objects(monkeypatch):
    actual = [run_generated_applies(seed) for seed in range(150)]
    monkeypatch.setattr(server_side, "_keeps_every_field", lambda *sets: False)
    assert actual == [run_generated_applies(seed) for seed in range(150)]

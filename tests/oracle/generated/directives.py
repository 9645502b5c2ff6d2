"""Sends strategic merge patches with generated directives, and notes what became of the patched list.

To record kube-apiserver: ``python -m tests.oracle.generated.directives KUBE_APISERVER ETCD``.
"""

import json
import sys
from pathlib import Path
from random import Random

from tests.oracle.cases import STRATEGIC, Case, typed
from tests.oracle.record import run_kubernetes

RECORDING = Path(__file__).with_name("directives.json")
REQUESTS = 400
TEMPLATES = "/api/v1/namespaces/default/podtemplates"
STORED = {"empty": "", "distinct": "abc", "repeated": "aba"}
"""The keys of the lists in each stored object. Variables may repeat their name, as ports may repeat their number."""
KEYS = "abcde"


def build_template(name, keys):
    variables = [{"name": key, "value": f"old{position}"} for position, key in enumerate(keys)]
    container = {"name": "main", "image": "a", "env": variables, "args": list(keys)}
    metadata = {"name": name, "finalizers": [f"x.io/{key}" for key in dict.fromkeys(keys)]}
    return {"metadata": metadata, "template": {"spec": {"containers": [container]}}}


def draw_keys(random):
    """The keys of an order and of the patch's elements. Most agree, as in the patches of kubectl and Helm."""
    draw = random.choices if random.random() < 0.3 else random.sample
    order = draw(KEYS, k=random.randint(1, 4))
    elements = [key for key in order if random.random() < 0.7] or order[:1]
    match random.randrange(8):
        case 0:
            random.shuffle(elements)
        case 1:
            elements.insert(random.randint(0, len(elements)), random.choice(KEYS))
        case 2:
            elements.sort()
        case 3:
            order = order[1:]
    return order, elements


def draw_variables_patch(random):
    order, keys = draw_keys(random)
    elements = [{"name": key, "value": f"new{position}"} for position, key in enumerate(keys)]
    for directive in ({"$patch": "delete", "name": random.choice(KEYS)}, {"$patch": "replace"}):
        if random.random() < 0.2:
            elements.insert(random.randint(0, len(elements)), directive)
    return {"$setElementOrder/env": [{"name": key} for key in order], "env": elements}


def draw_patch(random):
    """The field that is patched, and the directives with the list."""
    field = random.choice(("env", "env", "env", "finalizers", "args"))
    if field == "env":
        fields = draw_variables_patch(random)
    else:
        prefix = "x.io/" if field == "finalizers" else ""
        order, elements = ([prefix + key for key in keys] for keys in draw_keys(random))
        fields = {f"$setElementOrder/{field}": order, field: elements}
    match random.randrange(20):
        case 0:
            del fields[f"$setElementOrder/{field}"]
        case 1:
            fields[field] = None
        case 2:
            fields[f"$setElementOrder/{field}"] = "a"
    return field, fields


def collect_outcomes(server):
    random, outcomes = Random(1), {}
    for name, keys in STORED.items():
        assert server.send(Case("", "POST", TEMPLATES, build_template(name, keys)))["code"] == 201
    for _ in range(REQUESTS):
        name, (field, fields) = random.choice(list(STORED)), draw_patch(random)
        in_container = {"template": {"spec": {"containers": [{"name": "main", **fields}]}}}
        patch = {"metadata": fields} if field == "finalizers" else in_container
        response = server.send(Case("", "PATCH", f"{TEMPLATES}/{name}?dryRun=All", patch, typed(STRATEGIC)))
        outcome = "refused"
        if response["code"] == 200:
            body = response["body"]
            owner = body["metadata"] if field == "finalizers" else body["template"]["spec"]["containers"][0]
            outcome = " ".join(_format_element(element) for element in owner.get(field, ()))
        order, elements = fields.get(f"$setElementOrder/{field}", "none"), fields[field]
        order, elements = (
            " ".join(map(_format_element, each)) if isinstance(each, list) else each for each in (order, elements)
        )
        outcomes[f"{name} {field}: order {order}; elements {elements}"] = outcome
    return outcomes


def _format_element(element):
    return "=".join(element.values()) if isinstance(element, dict) else element


if __name__ == "__main__":
    with run_kubernetes(*sys.argv[1:]) as kubernetes:
        version = json.loads(kubernetes.exchange("GET", "/version", None, {})[2])["gitVersion"]
        RECORDING.write_text(
            json.dumps({"version": version, "outcomes": collect_outcomes(kubernetes)}, indent=0) + "\n"
        )

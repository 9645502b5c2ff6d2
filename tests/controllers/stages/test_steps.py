"""The requests that the steps of a Stage send."""

import pytest

from orchestrator.apimachinery.encoded import decode_part, encode
from orchestrator.client.cache import MutableCache
from orchestrator.client.kinds import NODES, PODS
from orchestrator.controllers.stages.errors import StageError
from orchestrator.controllers.stages.functions import build_template_functions
from orchestrator.controllers.stages.stage import parse_stage
from orchestrator.controllers.stages.steps import build_step_request
from tests.controllers.reconciles.objects import build_object, build_view


def build_body(**spec):
    pod = build_view("pod a", {"finalizers": ["x"], "status.podIP": "own"})
    addresses = [{"type": "Hostname", "address": "n1"}, {"type": "InternalIP", "address": "host"}]
    nodes, pods = MutableCache(NODES), MutableCache(PODS)
    nodes.put(encode(build_object("node n1", {"status.addresses": addresses})))
    pods.put(pod.encoded)
    functions = build_template_functions(lambda: 0, nodes, pods, lambda: "free", lambda: "n1")
    [step] = parse_stage({"metadata": {"name": "s"}, "spec": {"selector": {}, **spec}}, functions).steps
    request = build_step_request(PODS, pod, pod.object, step)
    return request and decode_part(request.body)


@pytest.mark.parametrize(
    ("step", "body"),
    [
        ({"finalizers": {"add": [{"value": "x"}]}}, None),
        (
            {"finalizers": {"remove": [{"value": "x"}]}},
            {"metadata": {"$deleteFromPrimitiveList/finalizers": ["x"], "uid": "pod-a"}},
        ),
        ({"patch": {"template": ""}}, None),
        ({"patch": {"template": "startTime: 2026-01-01T00:00:00Z"}}, {"startTime": "2026-01-01T00:00:00Z"}),
    ],
)
def test_a_step_sends_only_changes(step, body):
    assert build_body(steps=[step]) == body


@pytest.mark.parametrize(
    ("arguments", "address"),
    [('false "pod-a" "a"', "own"), ('true "pod-a" "a"', "host"), ('false "new" "a"', "free"), ('false "" "b"', "free")],
)
def test_a_pod_keeps_its_address_unless_it_uses_the_host_network(arguments, address):
    template = 'ip: {{ PodIPWith "n1" ' + arguments + ' "default" }}'
    assert build_body(next={"patches": [{"template": template}]}) == {"ip": address}


@pytest.mark.parametrize(
    ("step", "message"),
    [
        ({"patch": "text"}, "patch: expected an object"),
        ({"patch": {"type": "json", "root": "status", "template": "a: b"}}, "expected a list of operations"),
        ({"apply": {"template": "a: b"}}, "an object with metadata"),
        ({"apply": {"template": "{kind: Widget, metadata: {}}"}}, "unknown kind Widget"),
    ],
)
def test_an_invalid_step_is_refused(step, message):
    with pytest.raises(StageError, match=message):
        build_body(steps=[step])

"""The data of a ControllerRevision, whose bytes clients compare with what Go makes of the template."""

from orchestrator.apimachinery.encoded import encode
from orchestrator.apiserver.http.encoding.json_cache import to_json
from orchestrator.controllers.workloads.controller_revisions import plan_history
from tests.controllers.views import view


def test_the_data_is_written_as_by_go() -> None:
    container = {"name": "c", "image": "x", "args": ["a && b > c"]}
    template = {"spec": {"containers": [container]}, "metadata": {"labels": {"b": "2", "a": "1"}}}
    owner = view({"metadata": {"name": "web", "namespace": "default", "uid": "u"}, "spec": {"template": template}})
    revision = plan_history(owner, [], {"kind": "DaemonSet"}, 0).create
    assert revision is not None
    spec = rb'{"containers":[{"args":["a \u0026\u0026 b \u003e c"],"image":"x","name":"c"}]}'
    labels = b'{"labels":{"a":"1","b":"2"}}'
    data = b'{"spec":{"template":{"$patch":"replace","metadata":' + labels + b',"spec":' + spec + b"}}}"
    assert b'"data":' + data + b"," in to_json(encode(revision))

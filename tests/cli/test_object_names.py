"""Commands and routes work with every kind of valid name."""

import argparse
import json
import shlex

import pytest

from orchestrator.cli.remote.session import CommandSession
from tests.support.object_names import PUNCTUATED_NAMES, ROUTE_WORDS, build_role

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]
ADDRESS = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "IPAddress",
    "metadata": {"name": "2001:db8::1"},
    "spec": {"parentRef": {"resource": "services", "name": "web"}},
}
OBJECTS = [
    *map(build_role, (*PUNCTUATED_NAMES, *ROUTE_WORDS)),
    *(build_role(name, "ClusterRole") for name in ("".join(PUNCTUATED_NAMES), "namespaces")),
    *({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}} for name in ROUTE_WORDS[:3]),
    ADDRESS,
]


def format_title(obj):
    return f"{obj['kind'].lower()}/{obj['metadata']['name']}"


@pytest.mark.parametrize("obj", OBJECTS, ids=format_title)
def test_every_feature_finds_the_object(run_podium, tmp_path, obj):
    title, name, manifest = format_title(obj), obj["metadata"]["name"], tmp_path / "object.json"
    manifest.write_text(json.dumps(obj))
    run_podium("apply", "-f", str(manifest))
    run_podium("diff", "-f", str(manifest))
    run_podium("label", title, "team=blue")
    revision = run_podium("get", title, "-o", "jsonpath={.metadata.resourceVersion}").strip()
    run_podium("wait", title, "--for=jsonpath={.metadata.labels.team}=blue")
    run_podium("events", "--for", title)
    assert "warning" not in run_podium("describe", title)
    assert "blue" in run_podium("history", title)
    diagnosis = json.loads(run_podium("why", title, "--json"))
    assert diagnosis["sentence"] == ""
    path = diagnosis["steps"][0]["path"]
    with CommandSession.from_options(argparse.Namespace(kubeconfig=None, context=None, namespace="")) as session:
        assert session.connection.get(path)["metadata"]["name"] == name
        assert session.connection.get("/podium/v1/why", {"path": path})["sentence"] == ""
        assert path in [change["path"] for change in session.connection.get("/podium/v1/timeline")["changes"]]
    run_podium("delete", title)
    assert "blue" in run_podium("get", title, "--at", revision, "-o", "yaml")
    advice = json.loads(run_podium("why", title, "--json"))["next"]
    assert "created again" in run_podium(*shlex.split(advice.removeprefix("Create it again: podium ")))
    assert "blue" in run_podium("get", title, "-o", "yaml")

"""A dry run and ``diff`` show what the real apply does, also to an object that kubectl has applied."""

import json

import pytest

from tests.controllers.manifests import build_object, build_scalable_definition

pytestmark = pytest.mark.slow


def build_deployment(spec=None, **container):
    pod = {"containers": [{"name": "a", "image": "a", **container}], "volumes": [{"name": "v", "emptyDir": {}}]}
    template = {"metadata": {"labels": {"a": "b"}}, "spec": pod}
    fields = {"replicas": 0, "selector": {"matchLabels": {"a": "b"}}, "template": template, **(spec or {})}
    return build_object("apps/v1", "Deployment", "", **fields)


def build_data(kind, **fields):
    return {"apiVersion": "v1", "kind": kind, "metadata": {}, **fields}


MOUNTS = [{"name": "v", "mountPath": "/first"}, {"name": "v", "mountPath": "/second"}]
KEYS = {f"key-{number}": "1" for number in range(30)}
CHANGES = {
    "key": (build_data("ConfigMap", data={"a": "1", "b": "2"}), build_data("ConfigMap", data={"a": "1"}), "data.b"),
    "many": (build_data("ConfigMap", data=KEYS), build_data("ConfigMap"), "data.key-9: 1 -> none"),
    "secret": (
        build_data("Secret", data={"a": "YQ==", "b": "Yg=="}),
        build_data("Secret", stringData={"a": "a"}),
        "data.b",
    ),
    "port": (*(build_object("v1", "Service", "", ports=[{"port": port}]) for port in (80, 81)), "80 -> 81"),
    "mount": (build_deployment(volumeMounts=MOUNTS), build_deployment(volumeMounts=MOUNTS[1:]), "/first"),
    "default": (build_deployment({"revisionHistoryLimit": 3}), build_deployment(), "revisionHistoryLimit: 3 -> 10"),
    "strategy": (build_deployment(), build_deployment({"strategy": {"type": "Recreate"}}), "maxSurge: 25% -> none"),
    "custom": (*(build_object("example.com/v1", "Proxy", "", a=1, **more) for more in ({"b": {}}, {})), "spec.b"),
}


@pytest.mark.parametrize("creator", ["kubectl-client-side-apply", "kubectl", "podium"])
@pytest.mark.parametrize("change", CHANGES)
def test_a_preview_has_the_result_of_the_apply(served_cluster, run_podium, tmp_path, change, creator):
    served_cluster.apply(build_scalable_definition())
    file, (old, new, line) = str(tmp_path / "object.json"), CHANGES[change]

    def write(obj):
        (tmp_path / "object.json").write_text(json.dumps(obj | {"metadata": {"name": f"{change}-{creator}"}}))

    def read(*arguments):
        obj = json.loads(run_podium(*arguments, "-f", file, "-o", "json"))
        return obj.get("spec"), obj.get("data")

    write(old)
    run_podium("apply", "-f", file, f"--field-manager={creator}")
    if creator == "kubectl-client-side-apply":
        patch = [{"op": "replace", "path": "/metadata/managedFields/0/operation", "value": "Update"}]
        run_podium("patch", "-f", file, "--type=json", "-p", json.dumps(patch))
    before = read("get")
    write(new)
    assert line in run_podium("diff", "-f", file, code=1)
    preview = read("apply", "--dry-run=server")
    assert read("get") == before != preview
    assert read("apply") == preview
    assert run_podium("diff", "-f", file) == ""

"""Patches of custom objects: the media type, the shape and the nulls of a configuration."""

from pathlib import Path
from typing import Any

import pytest

from tests.api.custom.definitions import definition
from tests.oracle.cases import Case
from tests.oracle.generated.compare import prepare
from tests.oracle.generated.episodes import establish_definition
from tests.oracle.podium import serve_podium
from tests.support.polling import block_until

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]
PATH = "/apis/example.com/v1/namespaces/oracle/gadgets/g?fieldManager=me"
APPLY, STRATEGIC = "application/apply-patch+yaml", "application/strategic-merge-patch+json"


def patch_case(media: str, **spec: Any) -> Case:
    body = {"apiVersion": "example.com/v1", "kind": "Gadget", "metadata": {"name": "g"}, "spec": {"size": 1, **spec}}
    return Case("patch", "PATCH", PATH, body, {"Content-Type": media})


def test_an_apply_refuses_wrong_shapes_and_nulls_without_a_default(tmp_path: Path) -> None:
    cases = (
        patch_case(STRATEGIC),
        patch_case(APPLY, limits=[]),
        patch_case(APPLY, parts=None),
        patch_case(APPLY, mode=None),
    )
    with serve_podium(tmp_path) as server:
        prepare(server)
        assert [server.send(case)["code"] for case in cases] == [415, 400, 422, 201]


def apply_through_two_versions(server):
    """The codes of applies that change the spec and the status, through the owner's version and through another."""
    crd = definition()
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    shared = {"served": True, "schema": schema, "subresources": {"status": {}}}
    crd["spec"]["versions"] = [{"name": name, "storage": name == "v1", **shared} for name in ("v1", "v1beta1")]
    for case in establish_definition(crd):
        server.send(case)

    def apply(version, suffix, image, replicas):
        api_version = f"{crd['spec']['group']}/{version}"
        body = {
            "apiVersion": api_version,
            "kind": "CronTab",
            "metadata": {"name": "a"},
            "status": {"replicas": replicas},
        }
        body["spec"] = {"image": image}
        path = f"/apis/{api_version}/namespaces/default/crontabs/a{suffix}"
        return server.send(Case("apply", "PATCH", path, body, {"Content-Type": APPLY}))["code"]

    block_until(lambda: apply("v1", "?fieldManager=owner", "old", 1) == 201, timeout_seconds=60)
    apply("v1", "/status?fieldManager=owner", "old", 1)
    attempts = {
        "spec through /status": ("/status?dryRun=All&fieldManager=a", "new", 1),
        "status through /status": ("/status?fieldManager=b", "old", 2),
        "status through the object": ("?fieldManager=c", "old", 2),
    }
    return {name: [apply(version, *attempt) for version in ("v1", "v1beta1")] for name, attempt in attempts.items()}


def test_an_ignored_status_conflicts_only_with_managers_of_another_version(tmp_path: Path) -> None:
    with serve_podium(tmp_path) as server:
        assert apply_through_two_versions(server) == {  # the codes of kube-apiserver 1.37.2
            "spec through /status": [200, 200],
            "status through /status": [409, 409],
            "status through the object": [200, 409],
        }

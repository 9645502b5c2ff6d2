from pathlib import Path
from typing import Any, cast

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import discovery
from orchestrator.cli.remote.connection import ApiConnection
from orchestrator.cli.remote.discovery import Discovery, find_by_name
from tests.cli.resources import DEPLOYMENTS, METRIC_PODS, OLD_DEPLOYMENTS, PODS, SERVED, FakeConnection

DEPLOYMENT = {
    "resource": "deployments",
    "singularResource": "deployment",
    "scope": "Namespaced",
    "shortNames": ["deploy"],
    "verbs": ["get"],
    "responseKind": {"group": "apps", "version": "v1", "kind": "Deployment"},
    "subresources": [{"subresource": "scale"}],
}
AGGREGATED: dict[str, Any] = {
    "kind": "APIGroupDiscoveryList",
    "items": [
        {
            "metadata": {"name": "apps"},
            "versions": [
                {"version": "v1", "resources": [DEPLOYMENT]},
                {"version": "v1beta1", "resources": [DEPLOYMENT]},
            ],
        }
    ],
}
LEGACY: dict[str, dict[str, Any]] = {
    "/api": {"kind": "APIVersions", "versions": ["v1"]},
    "/api/v1": {
        "resources": [
            {"name": "pods", "singularName": "pod", "kind": "Pod", "namespaced": True, "shortNames": ["po"]},
            {"name": "pods/log", "kind": "Pod"},
        ]
    },
    "/apis": {
        "groups": [
            {"name": "down.io", "versions": [{"version": "v1"}]},
            {"name": "x.io", "versions": [{"version": "v1"}, {"version": "v2"}], "preferredVersion": {"version": "v2"}},
        ]
    },
    "/apis/x.io/v1": {"resources": [{"name": "things", "kind": "Thing", "namespaced": False}]},
    "/apis/x.io/v2": {"resources": [{"name": "things", "kind": "Thing", "namespaced": False}]},
}


@pytest.mark.parametrize(
    "word", ["deployments", "deployment", "deploy", "Deployment", "deployments.apps", "deploy.v1.apps"]
)
def test_a_resource_has_many_names(word: str) -> None:
    assert find_by_name(SERVED, word) == DEPLOYMENTS


def test_a_version_that_is_not_preferred_must_be_given() -> None:
    assert find_by_name(SERVED, "deployments.v1beta1.apps") == OLD_DEPLOYMENTS


def test_a_name_means_the_first_group_unless_another_is_given() -> None:
    assert find_by_name(SERVED, "pods") == PODS
    assert find_by_name(SERVED, "pods.metrics.k8s.io") == METRIC_PODS
    assert find_by_name(SERVED, "pods.metrics") == METRIC_PODS


def test_the_first_version_of_aggregated_discovery_is_preferred() -> None:
    first, second = discovery.parse_aggregated(AGGREGATED)
    assert (first.version, first.preferred, first.subresources) == ("v1", True, ("scale",))
    assert (second.version, second.preferred) == ("v1beta1", False)


def test_unaggregated_discovery_gives_the_same_and_omits_unavailable_groups() -> None:
    resources = discovery.fetch_resources(cast(ApiConnection, FakeConnection(LEGACY)))
    assert [(entry.plural_name, entry.version, entry.preferred) for entry in resources] == [
        ("pods", "v1", True),
        ("things.x.io", "v2", True),
        ("things.x.io", "v1", False),
    ]
    assert resources[0].subresources == ("log",)


def test_the_next_run_uses_the_cached_discovery(tmp_path: Path) -> None:
    first, second = FakeConnection(LEGACY), FakeConnection(LEGACY)
    Discovery(cast(ApiConnection, first), tmp_path, now=0.0).find_resource("po")
    assert Discovery(cast(ApiConnection, second), tmp_path, now=1.0).find_resource("po").kind == "Pod"
    assert second.asked == []


def test_an_unknown_name_refreshes_the_cache(tmp_path: Path) -> None:
    Discovery(cast(ApiConnection, FakeConnection(LEGACY)), tmp_path, now=0.0).find_resource("po")
    more = {**LEGACY, "/apis/down.io/v1": {"resources": [{"name": "gadgets", "kind": "Gadget", "namespaced": True}]}}
    assert (
        Discovery(cast(ApiConnection, FakeConnection(more)), tmp_path, now=0.0).find_resource("gadgets").group
        == "down.io"
    )


def test_an_unserved_name_is_refused(tmp_path: Path) -> None:
    with pytest.raises(CommandError, match="no resource type 'nothing'"):
        Discovery(cast(ApiConnection, FakeConnection(LEGACY)), tmp_path, now=0.0).find_resource("nothing")


def test_a_damaged_cache_file_is_ignored(tmp_path: Path) -> None:
    Discovery(cast(ApiConnection, FakeConnection(LEGACY)), tmp_path, now=0.0).find_resource("po")
    next(tmp_path.iterdir()).write_text("no json")
    assert Discovery(cast(ApiConnection, FakeConnection(LEGACY)), tmp_path, now=0.0).find_resource("po").kind == "Pod"

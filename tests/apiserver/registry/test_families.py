"""The IP families of Services in clusters with one family and with both."""

from typing import Any

import pytest

from orchestrator.apiserver.registry.families import resolve_ip_families

BOTH = ("IPv4", "IPv6")
WEB = {"selector": {"app": "web"}}


def resolve_valid_spec(
    spec: dict[str, Any], before: dict[str, Any] | None = None, *configured: str
) -> tuple[str, list[str]]:
    resolved = {**WEB, **spec}
    assert resolve_ip_families(resolved, before or {}, configured or ("IPv4",)) == []
    return resolved["ipFamilyPolicy"], resolved["ipFamilies"]


def resolution_errors(spec: dict[str, Any], before: dict[str, Any] | None = None, *configured: str) -> list[str]:
    return [str(error) for error in resolve_ip_families({**WEB, **spec}, before or {}, configured or ("IPv4",))]


def test_a_service_has_one_family_unless_it_asks_for_both() -> None:
    assert resolve_valid_spec({}) == resolve_valid_spec({}, None, *BOTH) == ("SingleStack", ["IPv4"])
    assert resolve_valid_spec({"ipFamilyPolicy": "PreferDualStack"}) == ("PreferDualStack", ["IPv4"])
    assert resolve_valid_spec({"ipFamilyPolicy": "PreferDualStack"}, None, *BOTH) == (
        "PreferDualStack",
        ["IPv4", "IPv6"],
    )
    requested = {"ipFamilyPolicy": "RequireDualStack", "ipFamilies": ["IPv6"]}
    assert resolve_valid_spec(requested, None, *BOTH) == ("RequireDualStack", ["IPv6", "IPv4"])


def test_a_preference_that_was_stored_without_families_is_completed() -> None:
    stored = {"ipFamilyPolicy": "PreferDualStack", "clusterIP": "10.96.0.9", "clusterIPs": ["10.96.0.9"]}
    assert resolve_valid_spec(stored, {**WEB, **stored}) == ("PreferDualStack", ["IPv4"])


def test_a_headless_service_without_selector_may_have_both_anywhere() -> None:
    assert resolve_valid_spec({"clusterIP": "None", "selector": None}) == ("RequireDualStack", ["IPv4", "IPv6"])


@pytest.mark.parametrize(
    ("spec", "text"),
    [
        (
            {"ipFamilyPolicy": "RequireDualStack"},
            'spec.ipFamilyPolicy: Invalid value: "RequireDualStack": '
            "this cluster is not configured for dual-stack services",
        ),
        ({"ipFamilies": ["IPv6"]}, 'spec.ipFamilies[0]: Invalid value: "IPv6": not configured on this cluster'),
        (
            {"ipFamilyPolicy": "Both"},
            'spec.ipFamilyPolicy: Unsupported value: "Both": supported values: "PreferDualStack", "RequireDualStack", '
            '"SingleStack"',
        ),
        ({"ipFamilies": ["IPv4", "IPv4"]}, 'spec.ipFamilies[1]: Duplicate value: "IPv4"'),
        (
            {"clusterIPs": ["10.96.0.9"], "ipFamilies": ["IPv6"]},
            'spec.clusterIPs[0]: Invalid value: "10.96.0.9": expected an IPv6 value as indicated by `ipFamilies[0]`',
        ),
        (
            {"ipFamilies": ["IPv4", "IPv6"]},
            "spec.ipFamilyPolicy: Invalid value: \"SingleStack\": must be 'RequireDualStack' or 'PreferDualStack' when "
            "multiple IP families are specified",
        ),
        (
            {"clusterIPs": ["fd00::9"]},
            'spec.clusterIPs[0]: Invalid value: ["fd00::9"]: IPv6 is not configured on this cluster',
        ),
    ],
)
def test_wishes_that_the_cluster_cannot_fulfil_are_refused_as_by_kubernetes(spec: dict[str, Any], text: str) -> None:
    assert resolution_errors(spec) == [text]


def test_only_a_change_to_one_family_gives_up_the_second() -> None:
    stored = {
        "clusterIPs": ["10.96.0.9", "fd00::9"],
        "ipFamilies": ["IPv4", "IPv6"],
        "ipFamilyPolicy": "PreferDualStack",
    }
    spec = {**WEB, **stored, "ipFamilyPolicy": "SingleStack"}
    assert resolve_ip_families(spec, stored, BOTH) == []
    assert (spec["clusterIPs"], spec["ipFamilies"]) == (["10.96.0.9"], ["IPv4"])
    assert resolution_errors({**stored, "clusterIPs": ["10.96.0.9"]}, stored, *BOTH) == [
        'spec.ipFamilyPolicy: Invalid value: "PreferDualStack": '
        "must be 'SingleStack' to release the secondary cluster IP"
    ]

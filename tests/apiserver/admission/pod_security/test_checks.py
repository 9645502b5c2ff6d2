"""Each check names what it refuses in the words of Kubernetes, and knows the releases in which it changed."""

from typing import Any

import pytest

from orchestrator.apiserver.admission.pod_security.evaluation import (
    find_violations,
    list_checks,
    warn_of_existing_violations,
)
from orchestrator.apiserver.admission.pod_security.policy import Level, Standard

BASELINE, RESTRICTED = Standard(Level.BASELINE), Standard(Level.RESTRICTED)
SAFE = {
    "runAsNonRoot": True,
    "allowPrivilegeEscalation": False,
    "capabilities": {"drop": ["ALL"]},
    "seccompProfile": {"type": "RuntimeDefault"},
}


def container(name: str = "a", **security: Any) -> dict[str, Any]:
    return {"name": name, "image": "i", "securityContext": security}


def violation_texts(standard: Standard, spec: dict[str, Any], **annotations: str) -> list[str]:
    metadata = {"annotations": {key.replace("__", "."): value for key, value in annotations.items()}}
    return [str(violation) for violation in find_violations(standard, metadata, {"containers": [container()], **spec})]


BASELINE_CASES: dict[str, tuple[dict[str, Any], str]] = {
    "AppArmor": (
        {"containers": [container("a", appArmorProfile={"type": "Unconfined"})]},
        'forbidden AppArmor profile (container "a" must not set AppArmor profile type to "Unconfined")',
    ),
    "capabilities": (
        {
            "containers": [
                container("a", capabilities={"add": ["NET_RAW"]}),
                container("b", capabilities={"add": ["X"]}),
            ]
        },
        'non-default capabilities (containers "a", "b" must not include "NET_RAW", "X" in '
        "securityContext.capabilities.add)",
    ),
    "host namespaces": (
        {"hostNetwork": True, "hostPID": True, "hostIPC": True},
        "host namespaces (hostNetwork=true, hostPID=true, hostIPC=true)",
    ),
    "host paths": (
        {"volumes": [{"name": "a", "hostPath": {"path": "/"}}, {"name": "b", "emptyDir": {}}]},
        'hostPath volumes (volume "a")',
    ),
    "host ports": (
        {"initContainers": [{"name": "a", "ports": [{"hostPort": 20}, {"hostPort": 10}]}]},
        'hostPort (container "a" uses hostPorts 10, 20)',
    ),
    "host of a probe": (
        {"containers": [{"name": "a", "livenessProbe": {"httpGet": {"host": "8.8.8.8"}}}]},
        'probe or lifecycle host (container "a" uses probe or lifecycle host "8.8.8.8")',
    ),
    "host of a hook": (
        {"containers": [{"name": "a", "lifecycle": {"preStop": {"tcpSocket": {"host": "h"}}}}]},
        'probe or lifecycle host (container "a" uses probe or lifecycle host "h")',
    ),
    "privileged": (
        {"ephemeralContainers": [container("e", privileged=True)]},
        'privileged (container "e" must not set securityContext.privileged=true)',
    ),
    "proc mount": (
        {"containers": [container("a", procMount="Unmasked")]},
        'procMount (container "a" must not set securityContext.procMount to "Unmasked")',
    ),
    "SELinux": (
        {"securityContext": {"seLinuxOptions": {"type": "foo", "user": "u", "role": "r"}}},
        'seLinuxOptions (pod set forbidden securityContext.seLinuxOptions: type "foo"; user may not be set; '
        "role may not be set)",
    ),
    "seccomp": (
        {
            "securityContext": {"seccompProfile": {"type": "Unconfined"}},
            "containers": [container("c", seccompProfile={"type": "Unconfined"})],
        },
        'seccompProfile (pod and container "c" must not set securityContext.seccompProfile.type to "Unconfined")',
    ),
    "sysctls": ({"securityContext": {"sysctls": [{"name": "a"}, {"name": "b"}]}}, "forbidden sysctls (a, b)"),
    "Windows": (
        {"securityContext": {"windowsOptions": {"hostProcess": True}}},
        "hostProcess (pod must not set securityContext.windowsOptions.hostProcess=true)",
    ),
}


@pytest.mark.parametrize(("spec", "text"), BASELINE_CASES.values(), ids=BASELINE_CASES)
def test_the_baseline_level_refuses(spec: dict[str, Any], text: str) -> None:
    assert violation_texts(BASELINE, spec) == [text]


RESTRICTED_CASES: dict[str, tuple[dict[str, Any], str]] = {
    "escalation": (
        {"allowPrivilegeEscalation": None},
        'allowPrivilegeEscalation != false (container "a" must set securityContext.allowPrivilegeEscalation=false)',
    ),
    "capabilities": (
        {"capabilities": {"add": ["CHOWN"]}},
        'unrestricted capabilities (container "a" must set securityContext.capabilities.drop=["ALL"]; container "a" '
        'must not include "CHOWN" in securityContext.capabilities.add)',
    ),
    "root by default": (
        {"runAsNonRoot": None},
        'runAsNonRoot != true (pod or container "a" must set securityContext.runAsNonRoot=true)',
    ),
    "root": (
        {"runAsNonRoot": False},
        'runAsNonRoot != true (container "a" must not set securityContext.runAsNonRoot=false)',
    ),
    "user 0": ({"runAsUser": 0}, 'runAsUser=0 (container "a" must not set runAsUser=0)'),
    "seccomp": (
        {"seccompProfile": None},
        'seccompProfile (pod or container "a" must set securityContext.seccompProfile.type to "RuntimeDefault" or '
        '"Localhost")',
    ),
}


@pytest.mark.parametrize(("security", "text"), RESTRICTED_CASES.values(), ids=RESTRICTED_CASES)
def test_the_restricted_level_refuses(security: dict[str, Any], text: str) -> None:
    assert violation_texts(RESTRICTED, {"containers": [container(**SAFE | security)]}) == [text]


def test_the_restricted_level_knows_the_allowed_volumes() -> None:
    volumes = [{"name": "a", "nfs": {}}, {"name": "b", "hostPath": {}}, {"name": "c", "image": {}}, {"name": "d"}]
    assert violation_texts(RESTRICTED, {"containers": [container(**SAFE)], "volumes": volumes}) == [
        'restricted volume types (volumes "a", "b" use restricted volume types "hostPath", "nfs")'
    ]


def test_a_safe_pod_meets_the_restricted_level() -> None:
    assert not violation_texts(RESTRICTED, {"containers": [container(**SAFE)]})


@pytest.mark.parametrize(
    ("last", "level", "spec"),
    [
        (36, Level.BASELINE, {"securityContext": {"sysctls": [{"name": "net.ipv4.tcp_notsent_lowat"}]}}),
        (28, Level.BASELINE, {"securityContext": {"sysctls": [{"name": "net.ipv4.tcp_fin_timeout"}]}}),
        (30, Level.BASELINE, {"securityContext": {"seLinuxOptions": {"type": "container_engine_t"}}}),
        (34, Level.BASELINE, {"hostUsers": False, "containers": [container(procMount="Unmasked")]}),
        (34, Level.RESTRICTED, {"hostUsers": False, "containers": [container(**SAFE, runAsUser=0)]}),
        (24, Level.RESTRICTED, {"os": {"name": "windows"}, "containers": [container(runAsNonRoot=True)]}),
    ],
)
def test_what_a_release_allowed_is_refused_by_the_one_before(last: int, level: Level, spec: dict[str, Any]) -> None:
    assert violation_texts(Standard(level, last), spec)
    assert not violation_texts(Standard(level, last + 1), spec)
    assert not violation_texts(Standard(level), spec)


def test_a_version_of_the_future_is_the_newest_known_one() -> None:
    assert list_checks(Standard(Level.RESTRICTED, 99)) == list_checks(RESTRICTED)


def test_old_releases_looked_at_annotations() -> None:
    metadata = {"annotations": {"seccomp.security.alpha.kubernetes.io/pod": "unconfined"}}
    spec = {"containers": [container()]}
    assert [str(violation) for violation in find_violations(Standard(Level.BASELINE, 18), metadata, spec)] == [
        'seccompProfile (forbidden annotation seccomp.security.alpha.kubernetes.io/pod="unconfined")'
    ]
    assert not find_violations(BASELINE, metadata, spec)


def test_an_annotation_of_app_armor_still_counts() -> None:
    key = "container.apparmor.security.beta.kubernetes.io/a"
    metadata = {"annotations": {key: "unconfined"}}
    assert [str(violation) for violation in find_violations(BASELINE, metadata, {"containers": [container()]})] == [
        f'forbidden AppArmor profile (annotation must not set AppArmor profile type to "{key}="unconfined"")'
    ]


def test_existing_pods_with_equal_violations_share_a_line() -> None:
    strong = [{"metadata": {"name": name}, "spec": {"containers": [container(privileged=True)]}} for name in "cab"]
    host = {"metadata": {"name": "z"}, "spec": {"hostPID": True, "containers": []}}
    assert warn_of_existing_violations("shop", BASELINE, [*strong, host]) == [
        'existing pods in namespace "shop" violate the new PodSecurity enforce level "baseline:latest"',
        "a (and 2 other pods): privileged",
        "z: host namespaces",
    ]

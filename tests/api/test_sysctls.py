"""Validation of the sysctls of pods."""

from __future__ import annotations

from typing import Any

import pytest

from orchestrator.api.pod.validation import validate_pod_spec
from orchestrator.apimachinery.field import Path
from orchestrator.apimachinery.names import normalize_sysctl_name


def problems(*names: str, **spec: Any) -> list[str]:
    security = {"sysctls": [{"name": name, "value": "1"} for name in names]}
    full = {"restartPolicy": "Always", "dnsPolicy": "Default", "securityContext": security, **spec}
    found = validate_pod_spec(full, Path("spec"))
    return [str(one) for one in found if "sysctls" in str(one)]


def test_safe_and_unsafe_names_are_valid() -> None:
    assert problems("net.ipv4.tcp_syncookies", "kernel/msgmax", "vm.swappiness") == []


@pytest.mark.parametrize("name", ["", "A.b", "a..b", "a b", "net." + "a" * 250, "net.ipv4\n"])
def test_other_names_are_refused(name: str) -> None:
    assert len(problems(name)) == 1


def test_a_name_is_set_once() -> None:
    [problem] = problems("kernel.sem", "kernel.sem")
    assert "Duplicate value" in problem


def test_a_pod_cannot_change_the_namespaces_of_the_node() -> None:
    [problem] = problems("net.ipv4.tcp_syncookies", "kernel.sem", hostNetwork=True)
    assert "may not be specified when 'hostNetwork' is true" in problem
    [problem] = problems("net.ipv4.tcp_syncookies", "kernel.sem", hostIPC=True)
    assert "may not be specified when 'hostIPC' is true" in problem


def test_a_name_with_slashes_may_contain_dots() -> None:
    assert normalize_sysctl_name("net/ipv4/conf/eth0.1/forwarding") == "net.ipv4.conf.eth0/1.forwarding"
    assert normalize_sysctl_name("net.ipv4.conf.eth0/1.forwarding") == "net.ipv4.conf.eth0/1.forwarding"

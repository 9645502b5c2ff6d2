"""Validation of the sysctls of pods."""

from typing import Any

import pytest

from orchestrator.api.pod.validation import validate_pod_spec
from orchestrator.apimachinery.field import Path
from orchestrator.apimachinery.names import normalize_sysctl_name


def sysctl_errors(*names: str, **spec: Any) -> list[str]:
    security = {"sysctls": [{"name": name, "value": "1"} for name in names]}
    pod_spec = {"restartPolicy": "Always", "dnsPolicy": "Default", "securityContext": security, **spec}
    errors = validate_pod_spec(pod_spec, Path("spec"))
    return [str(error) for error in errors if "sysctls" in str(error)]


def test_safe_and_unsafe_names_are_valid() -> None:
    assert sysctl_errors("net.ipv4.tcp_syncookies", "kernel/msgmax", "vm.swappiness") == []


@pytest.mark.parametrize("name", ["", "A.b", "a..b", "a b", "net." + "a" * 250, "net.ipv4\n"])
def test_other_names_are_refused(name: str) -> None:
    assert len(sysctl_errors(name)) == 1


def test_a_name_is_set_once() -> None:
    [error] = sysctl_errors("kernel.sem", "kernel.sem")
    assert "Duplicate value" in error


def test_a_pod_cannot_change_the_namespaces_of_the_node() -> None:
    [error] = sysctl_errors("net.ipv4.tcp_syncookies", "kernel.sem", hostNetwork=True)
    assert "may not be specified when 'hostNetwork' is true" in error
    [error] = sysctl_errors("net.ipv4.tcp_syncookies", "kernel.sem", hostIPC=True)
    assert "may not be specified when 'hostIPC' is true" in error


def test_a_name_with_slashes_may_contain_dots() -> None:
    assert normalize_sysctl_name("net/ipv4/conf/eth0.1/forwarding") == "net.ipv4.conf.eth0/1.forwarding"
    assert normalize_sysctl_name("net.ipv4.conf.eth0/1.forwarding") == "net.ipv4.conf.eth0/1.forwarding"

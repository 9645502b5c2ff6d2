"""The security profiles of containers."""

from pathlib import Path

import pytest

from orchestrator.kubelet.container_config.confinement import read_confinement
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Confinement


def read_seccomp(kind: str, name: str = "", *, folder: Path = Path("/missing")) -> str:
    return read_confinement({"seccompProfile": {"type": kind, "localhostProfile": name}}, folder).seccomp


def test_without_fields_the_defaults_of_the_runtime_apply(tmp_path: Path) -> None:
    assert read_confinement({}, tmp_path) == Confinement()
    assert read_seccomp("RuntimeDefault") == ""


def test_profiles_may_be_switched_off(tmp_path: Path) -> None:
    assert read_seccomp("Unconfined") == "unconfined"
    assert read_confinement({"appArmorProfile": {"type": "Unconfined"}}, tmp_path).apparmor == "unconfined"
    assert read_confinement({"procMount": "Unmasked"}, tmp_path).unmasked_proc


def test_a_seccomp_profile_is_read_from_the_node(tmp_path: Path) -> None:
    (tmp_path / "audit.json").write_text('{"defaultAction": "SCMP_ACT_LOG"}')
    assert read_seccomp("Localhost", "audit.json", folder=tmp_path) == '{"defaultAction": "SCMP_ACT_LOG"}'
    with pytest.raises(RuntimeFailure, match="cannot load seccomp profile"):
        read_seccomp("Localhost", "other.json", folder=tmp_path)


def test_a_seccomp_profile_cannot_be_read_from_elsewhere(tmp_path: Path) -> None:
    for name in ("../secret", "/etc/passwd"):
        with pytest.raises(RuntimeFailure, match="expected a seccomp profile below"):
            read_seccomp("Localhost", name, folder=tmp_path)


def test_selinux_options_and_an_apparmor_profile_are_passed_on(tmp_path: Path) -> None:
    security = {
        "seLinuxOptions": {"level": "s0:c1", "type": "spc_t"},
        "appArmorProfile": {"type": "Localhost", "localhostProfile": "mine"},
    }
    confinement = read_confinement(security, tmp_path)
    assert (confinement.selinux, confinement.apparmor) == (("type:spc_t", "level:s0:c1"), "mine")


def test_without_seccomp_default_only_a_container_that_names_a_profile_is_confined(tmp_path):
    requested = {"seccompProfile": {"type": "RuntimeDefault"}}
    assert read_confinement(requested, tmp_path, seccomp_default=False).seccomp == ""
    assert read_confinement({}, tmp_path, seccomp_default=False).seccomp == "unconfined"

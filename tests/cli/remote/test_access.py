from pathlib import Path

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import access

CONFIG = """
current-context: {name}
clusters: [{{name: {name}, cluster: {{server: "https://{name}:6443"}}}}]
users: [{{name: {name}, user: {{token: secret, tokenFile: ""}}}}]
contexts: [{{name: {name}, context: {{cluster: {name}, user: {name}, namespace: {name}-ns}}}}]
"""


def write_kubeconfig(folder: Path, name: str) -> Path:
    path = folder / name
    path.write_text(CONFIG.format(name=name))
    return path


def test_an_option_wins_over_the_environment(tmp_path: Path) -> None:
    first, second = write_kubeconfig(tmp_path, "one"), write_kubeconfig(tmp_path, "two")
    assert access.load_access(str(first), None, {"KUBECONFIG": str(second)}, tmp_path).server == "https://one:6443"


def test_several_kubeconfigs_are_merged_and_the_first_current_context_wins(tmp_path: Path) -> None:
    first, second = write_kubeconfig(tmp_path, "one"), write_kubeconfig(tmp_path, "two")
    environment = {"KUBECONFIG": f"{first}:{second}:{tmp_path / 'missing'}"}
    assert access.load_access(None, None, environment, tmp_path).namespace == "one-ns"
    assert access.load_access(None, "two", environment, tmp_path).namespace == "two-ns"


def test_the_default_kubeconfig_is_used_without_options(tmp_path: Path) -> None:
    (tmp_path / ".kube").mkdir()
    write_kubeconfig(tmp_path / ".kube", "config")
    assert access.load_access(None, None, {}, tmp_path).server == "https://config:6443"


def test_a_missing_kubeconfig_is_an_error_with_advice(tmp_path: Path) -> None:
    with pytest.raises(CommandError, match="`podium up` makes one"):
        access.load_access(str(tmp_path / "none"), None, {}, tmp_path)


def test_an_unknown_context_is_refused(tmp_path: Path) -> None:
    with pytest.raises(CommandError, match="'three'"):
        access.load_access(str(write_kubeconfig(tmp_path, "one")), "three", {}, tmp_path)

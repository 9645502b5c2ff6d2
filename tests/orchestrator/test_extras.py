"""The command that an error message offers for a missing extra fits the installation."""

import shlex
import sys
from importlib import metadata
from pathlib import Path

from orchestrator import extras

REQUIREMENTS = [
    "anyio>=4.9",
    "grpclib<0.5,>=0.4.9; extra == 'cri'",
    'protobuf<8; extra == "cri"',
    "boto3; extra == 's3'",
]


def read_command(monkeypatch, extra):
    monkeypatch.setattr(metadata, "requires", lambda name: REQUIREMENTS)
    return shlex.split(extras.format_install_command(extra))


def test_pip_installs_only_the_packages_of_the_extra(monkeypatch):
    expected = [sys.executable, "-m", "pip", "install", "grpclib<0.5,>=0.4.9", "protobuf<8"]
    assert read_command(monkeypatch, "cri") == expected


def test_pipx_injects_the_packages(monkeypatch, tmp_path):
    (tmp_path / "pipx_metadata.json").touch()
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    assert read_command(monkeypatch, "s3") == ["pipx", "inject", tmp_path.name, "boto3"]


def test_uv_installs_into_an_environment_without_pip(monkeypatch):
    monkeypatch.setattr(extras, "find_spec", lambda name: None)
    assert read_command(monkeypatch, "s3") == ["uv", "pip", "install", "--python", sys.executable, "boto3"]


def test_a_source_tree_that_is_not_installed_is_named_by_its_path(monkeypatch):
    def raise_not_found(name):
        raise metadata.PackageNotFoundError(name)

    monkeypatch.setattr(metadata, "requires", raise_not_found)
    assert shlex.split(extras.format_install_command("s3"))[-1] == f"{Path(__file__).parents[2]}[s3]"

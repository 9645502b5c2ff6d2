import pytest

from tools import choose_python as module
from tools.choose_python import choose_python


@pytest.fixture
def install(tmp_path, monkeypatch):
    """Empties the PATH, and returns a function that adds a program with an exit status."""

    def install(name, status=0):
        (tmp_path / name).write_text(f"#!/bin/sh\nexit {status}\n")
        (tmp_path / name).chmod(0o755)

    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(module.sysconfig, "get_path", lambda name: str(tmp_path))
    return install


def test_a_python_with_wheels_is_kept_without_a_message(install, capsys):
    install("python3.14")
    assert choose_python((3, 14)) == "python3"
    assert capsys.readouterr().err == ""


@pytest.mark.parametrize("version", [(3, 11), (3, 15)])
def test_the_python_with_wheels_replaces_an_older_or_newer_one(install, capsys, version):
    install("python3.14")
    assert choose_python(version) == "python3.14"
    assert "installed with python3.14" in capsys.readouterr().err


def test_an_old_python_is_refused_if_the_preferred_one_does_not_work(install):
    install("python3.14", status=127)
    with pytest.raises(SystemExit, match=r"3\.13 is too old for Podium.\n.*uv python install 3\.14"):
        choose_python((3, 13))


def test_the_only_python_is_kept_if_it_can_build_the_dependencies(install):
    install("gcc")
    install("Python.h")
    assert choose_python((3, 15)) == "python3"


@pytest.mark.parametrize(("tools", "missing"), [("cc", "Python's headers"), ("", "a C compiler and Python's headers")])
def test_missing_build_tools_are_named_with_a_command_that_installs_another_python(install, tools, missing):
    for tool in tools.split():
        install(tool)
    with pytest.raises(SystemExit, match=f"needs {missing}.\n.*uv python install 3.14"):
        choose_python((3, 15))

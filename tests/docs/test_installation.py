"""An ordinary user installs Podium with the documented commands, outside the checkout, and follows Getting started.

The tests install the last commit and need a package index. They download uv and pipx, and need the tests' Python
in a place that every user can read.
"""

import os
import pwd
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from tests.docs.pages import BLOCK, EXPECTED_OUTPUT, PAGES, ROOT, build_script, check_output, run_script

pytestmark = [pytest.mark.nightly, pytest.mark.e2e, pytest.mark.timeout(1800)]
INSTALLATION = "installation.md"
INSTALLERS = {"pip": "pip install", "pipx": "pipx install", "uv": "uv tool install"}
INDEX_VARIABLES = ("PIP_INDEX", "PIP_CERT", "UV_", "SSL_CERT_", "HTTPS_PROXY", "NO_PROXY")
"""Prefixes of the environment variables that lead pip and uv to the package index."""


class User:
    """The current user, or ``nobody`` if the tests run as root, with a new home directory."""

    def __init__(self, home, python, downloads):
        self.home, self.process_options = home, {}
        if os.geteuid() == 0:
            account = pwd.getpwnam("nobody")
            self.process_options = {"user": account.pw_uid, "group": account.pw_gid, "extra_groups": []}
            os.chown(home, account.pw_uid, account.pw_gid)
        self.environment = {
            **{name: value for name, value in os.environ.items() if name.startswith(INDEX_VARIABLES)},
            "HOME": str(home),
            "PATH": f"{home}/.local/bin:{home}/bin:{downloads}/installers/bin:/usr/bin:/bin",
            "REPOSITORY": f"file://{home}/repository.git",
            "UV_PYTHON": python,
            "PIP_COMPILE": "false",  # Compiling every module would take most of the time of the test.
        }
        self.run(f"mkdir bin; ln -s {python} bin/python3; cp -r {downloads}/dist {downloads}/repository.git .")

    def run(self, script):
        return run_script(script, self.home, self.environment, **self.process_options)


@pytest.fixture(scope="module")
def downloads():
    """A directory that every user can read, with a bare repository, a wheel, uv and pipx."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        folder.chmod(0o755)
        pip = [sys.executable, "-m", "pip", "--quiet"]
        subprocess.run(["git", "clone", "--quiet", "--bare", "--no-local", ROOT, folder / "repository.git"], check=True)
        subprocess.run([*pip, "wheel", "--no-deps", "--wheel-dir", folder / "dist", ROOT], check=True)
        subprocess.run([*pip, "install", "--target", folder / "installers", "uv", "pipx"], check=True)
        pipx = folder / "installers/bin/pipx"
        pipx.write_text(f'#!/bin/sh\nPYTHONPATH={folder}/installers exec python3 -m pipx "$@"\n')
        yield folder


@pytest.fixture
def user(downloads):
    with tempfile.TemporaryDirectory() as home:
        yield User(Path(home), os.path.realpath(sys.executable), downloads)


def find_install_command(source, tool):
    """The installation page's command for ``source``, with ``pip install`` replaced as the page says for ``tool``."""
    introduction, _, section = (PAGES / INSTALLATION).read_text().partition(f"## Install from a {source}\n")
    assert f"`{INSTALLERS[tool]}`" in introduction
    (pip_command,) = BLOCK.search(section)["code"].splitlines()
    assert pip_command.startswith(INSTALLERS["pip"])
    command = pip_command.replace(INSTALLERS["pip"], INSTALLERS[tool])
    return f"git clone -q $REPOSITORY checkout; (cd checkout; {command})" if source == "checkout" else command


@pytest.mark.parametrize("source", ["wheel", "Git URL"])
def test_all_pages_work_after_pip_install(user, source):
    create_environment = BLOCK.search((PAGES / INSTALLATION).read_text())["code"]
    user.run(create_environment + find_install_command(source, "pip"))
    user.run("git --git-dir repository.git archive HEAD examples | tar x")
    for page in EXPECTED_OUTPUT:
        check_output(page, user.run(f". .venv/bin/activate\n{build_script(page, install=page != INSTALLATION)}"))


@pytest.mark.parametrize("source", ["checkout", "wheel", "Git URL"])
@pytest.mark.parametrize("tool", ["uv", "pipx"])
def test_the_command_works_after_a_tool_install(user, tool, source):
    user.run(find_install_command(source, tool))
    check_output(INSTALLATION, user.run(build_script(INSTALLATION, install=False)))
